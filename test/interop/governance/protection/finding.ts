/** Searches with the command line, and compares the answers with what is expected. */
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { messageEndpoints } from '../../../../src/contract/messages.ts';
import type { MessageLife } from '../../../../src/core/primitives/message-life.ts';
import { runLine } from '../../../cli/run-against.ts';
import type { Ground } from '../ground.ts';

const foundSchema = z.object({ messages: messageEndpoints.messageSearch.answer.shape.messages.default([]) });

/** Runs `pollux message find` in this process, because a check repeats it until the brokers have caught up. */
export async function find({ tier }: Ground, ...words: readonly string[]): Promise<MessageLife[]> {
  const env = { POLLUX_NODES: tier.urls.join(), POLLUX_TOKEN: tier.token };
  const { stdout, stderr } = await runLine(['message', 'find', ...words, '--json'], { env });
  const { messages } = foundSchema.parse(JSON.parse(stdout || stderr));
  if (messages.length === 0) throw new Error(`'message find ${words.join(' ')}' says: ${stdout}${stderr}`);
  return messages;
}

export const unless = (what: string, found: unknown, wanted: unknown): string[] =>
  isDeepStrictEqual(found, wanted)
    ? []
    : [`${what}: ${JSON.stringify(found)}, not ${JSON.stringify(wanted)}`];
