/** The dead letters of a consumer group on one master. */
import { z } from 'zod';
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import type { Topic } from '../../../core/state/state.ts';
import {
  NOTE_SETTLED_SCRIPT,
  READ_DEAD_LETTERS_SCRIPT,
  RESEND_SCRIPT,
} from '../../../core/streams/dead-letters.ts';
import {
  DEAD_LETTER_FIELDS,
  deadLettersKey,
  settledLettersKey,
  streamKey,
} from '../../../core/streams/keys.ts';
import type { RedisCommand } from '../../../redis/connections.ts';
import type { DeadLetter } from '../../topics/messages/dead-letters.ts';
import { partsOfId } from '../../topics/messages/dead-letters.ts';
import { STREAM_LIMITS } from './limits.ts';
import {
  bytesReply,
  entryIdReply,
  integerReply,
  type MasterSession,
  script,
  wallMsOf,
} from './master-session.ts';

export type StreamSubscription = { readonly topic: Topic; readonly consumerGroup: string };

const rowReply = z.tuple([entryIdReply, integerReply, z.array(bytesReply)]);
const rowsReply = z.array(rowReply);

const keyOf = ({ topic, consumerGroup }: StreamSubscription): string =>
  deadLettersKey(topic.cluster, topic.name, consumerGroup);

/** Sorts dead letters by entry id, and then by broker group. */
export function inListOrder(one: DeadLetter, other: DeadLetter): number {
  const rank = ({ id }: DeadLetter): string => {
    const { group, entryId } = partsOfId(id);
    return entryId.replace(/\d+/g, (digits) => digits.padStart(20, '0')) + group;
  };
  return rank(one) < rank(other) ? -1 : 1;
}

function deadLetterOf(group: string, [entryId, bodyBytes, flat]: z.infer<typeof rowReply>): DeadLetter {
  const fields = new Map(
    flat.flatMap((name, at) => (at % 2 === 0 ? [[String(name), flat[at + 1]] as const] : [])),
  );
  const text = (name: string): string | null => fields.get(name)?.toString() ?? null;
  const count = (name: string): number => Number(/^\d{1,15}$/.exec(text(name) ?? '')?.[0] ?? 0);
  return {
    id: `${group}:${entryId}`,
    deadWallMs: wallMsOf(entryId),
    queue: count(DEAD_LETTER_FIELDS.queue),
    attempts: count(DEAD_LETTER_FIELDS.attempts),
    reason: text(DEAD_LETTER_FIELDS.reason) ?? '',
    member: text(DEAD_LETTER_FIELDS.member) ?? '',
    messageId: text('id') ?? '',
    key: text('key'),
    properties: text('properties'),
    bodyBytes,
    bodyBase64: fields.get('body')?.toString('base64') ?? '',
  };
}

type Range = {
  readonly from: string;
  readonly to: string;
  readonly count: number;
  readonly isWhole?: boolean;
};

async function read(
  session: MasterSession,
  of: StreamSubscription,
  range: Range,
): Promise<Result<DeadLetter[]>> {
  if (!session.hasKeys) return accepted([]);
  const values = [range.from, range.to, range.count, range.isWhole ? -1 : STREAM_LIMITS.previewBytes];
  const rows = await session.ask(
    script(READ_DEAD_LETTERS_SCRIPT, [keyOf(of)], values.map(String)),
    rowsReply,
  );
  return rows.ok ? accepted(rows.value.map((row) => deadLetterOf(session.group.name, row))) : rows;
}

/**
 * Lists up to `count` dead letters that sort after the id `after`, which may be the id of a dead letter on another
 * broker group.
 */
export async function listDeadLetters(
  session: MasterSession,
  of: StreamSubscription,
  after: string | undefined,
  count: number,
): Promise<Result<DeadLetter[]>> {
  const found: DeadLetter[] = [];
  while (found.length < count) {
    const { group, entryId } = partsOfId(found.at(-1)?.id ?? after ?? ':0-0');
    const from = session.group.name > group ? entryId : `(${entryId}`;
    const page = await read(session, of, { from, to: '+', count: count - found.length });
    if (!page.ok) return page;
    if (page.value.length === 0) break;
    found.push(...page.value);
  }
  return accepted(found);
}

export const refuseUnknownDeadLetter = (
  { topic, consumerGroup }: StreamSubscription,
  id: string,
): Result<never> =>
  refused(
    'unknownDeadLetter',
    `${consumerGroup} has no dead letter ${id} of topic ${topic.name}, so nothing was changed. \`pollux topic dead-letters list\` shows what there is.`,
  );

export async function findDeadLetter(
  session: MasterSession,
  of: StreamSubscription,
  id: string,
  { isWhole }: { readonly isWhole: boolean },
): Promise<Result<DeadLetter>> {
  const { entryId } = partsOfId(id);
  const found = await read(session, of, { from: entryId, to: entryId, count: 1, isWhole });
  if (!found.ok) return found;
  return found.value[0] === undefined ? refuseUnknownDeadLetter(of, id) : accepted(found.value[0]);
}

/**
 * The command that resends or drops a dead letter. It answers 1, or 0 if another request has already done so.
 */
export function settleCommand(
  { group }: MasterSession,
  of: StreamSubscription,
  action: 'resend' | 'drop',
  { id, queue }: DeadLetter,
): RedisCommand {
  const { entryId } = partsOfId(id);
  if (action === 'drop') return ['XDEL', keyOf(of), entryId];
  // The topic may have fewer queues by now.
  const readQueues = of.topic.queues.find((queues) => queues.group === group.key)?.readQueues ?? 1;
  const stream = streamKey(of.topic.cluster, of.topic.name, queue % readQueues);
  return script(RESEND_SCRIPT, [keyOf(of), stream], [entryId, of.consumerGroup]);
}

/** The command that records what became of a dead letter, for searches. It answers 0. */
export const noteSettledCommand = (
  { topic, consumerGroup }: StreamSubscription,
  action: 'resend' | 'drop',
  { messageId }: DeadLetter,
): RedisCommand =>
  script(
    NOTE_SETTLED_SCRIPT,
    [settledLettersKey(topic.cluster, topic.name, consumerGroup)],
    [`${action} ${messageId}`],
  );
