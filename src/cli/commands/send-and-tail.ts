/** `pollux topic send` and `pollux topic tail`. Both go through a node, so they need no broker's password or client. */
import { isUtf8 } from 'node:buffer';
import { setTimeout as sleep } from 'node:timers/promises';
import type { AnswerOf, BodyInputOf } from '../../contract/endpoints.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { SEARCH_LIMITS } from '../../core/primitives/message-life.ts';
import type { AdminFailure } from '../../sdk/admin-client.ts';
import { follow, isRefusedWith, orFail } from '../ask.ts';
import { usage } from '../connection.ts';
import { bodySection } from '../message-body.ts';
import { readCount } from '../option-values.ts';
import { done, EXIT, failureOutcome, failureText } from '../outcome.ts';
import type { Complete, Invocation } from '../register.ts';
import { oneLine, type Paint } from '../terminal.ts';
import { timeText } from '../words.ts';
import { doneAsFarAsRead } from './backlog.ts';

const RETRY = { everyMs: 250, forMs: 15_000 } as const;
const TAIL_POLL_MS = { busy: 50, quiet: 500 } as const;
const LINE_BYTES = 128 * 1024;

/**
 * Whether a retry is safe and may succeed: the node wrote nothing, and the cause is temporary, such as a
 * failover, an election or a rate limit.
 */
const isTransient = (failure: AdminFailure): boolean =>
  isRefusedWith(
    failure,
    'noLeader',
    'notActive',
    'noWritableGroup',
    'brokerUnreachable',
    'overloaded',
    'rateLimited',
  );

/**
 * Yields the lines of standard input in the batches in which they arrive. A piped file is therefore sent in
 * batches, and a typed line is sent at once.
 */
async function* linesOfInput(sentSoFar: () => string): AsyncGenerator<string[]> {
  const linesOf = (bytes: Buffer): string[] => {
    if (!isUtf8(bytes)) throw usage(`standard input is not UTF-8; convert it with iconv. ${sentSoFar()}`);
    return new TextDecoder()
      .decode(bytes)
      .split(/\r?\n/)
      .filter((line) => line !== '');
  };
  let rest = Buffer.alloc(0);
  for await (const chunk of process.stdin) {
    const bytes = Buffer.concat([rest, chunk]);
    const end = bytes.lastIndexOf('\n') + 1;
    rest = bytes.subarray(end);
    yield linesOf(bytes.subarray(0, end));
    if (rest.length > LINE_BYTES)
      throw usage(`a line has more than ${LINE_BYTES} bytes; send it through a gateway. ${sentSoFar()}`);
  }
  yield linesOf(rest);
}

async function sendPatiently(
  { client, cluster }: Invocation,
  topic: string,
  body: BodyInputOf<'messageSend'>,
) {
  const attempt = () => client.call('messageSend', { parameters: { topic }, query: { cluster }, body });
  for await (const answer of follow(attempt, RETRY))
    if (answer.ok || !isTransient(answer.failure)) return answer;
  return attempt();
}

export const send: Complete = (command, register) =>
  register(
    command
      .argument('<topic>', 'the name of the topic')
      .argument(
        '[words...]',
        "the message's body; if you omit it, each line of standard input is sent as a message",
      )
      .option('--key <key>', "the message's key; messages with the same key go to the same queue")
      .option('--tag <tag>', "the message's tag, by which consumers can filter their subscription"),
    async (invocation, { positionals: [topic, words], options }) => {
      const { progress, interruption } = invocation;
      const ids: string[] = [];
      const sentSoFar = (): string =>
        `${counted(ids.length, 'message was', 'messages were')} acknowledged before that`;
      if (words.length === 0 && process.stdin.isTTY) progress.note('each line is a message; Ctrl-D ends');
      for await (const lines of words.length > 0 ? [[words.join(' ')]] : linesOfInput(sentSoFar))
        while (lines.length > 0) {
          const bodies = lines.slice(0, SEARCH_LIMITS.sentPerRequest);
          const answer = await progress.during(
            `sending message ${ids.length + 1}`,
            sendPatiently(invocation, topic, { ...options, bodies }),
          );
          if (!answer.ok && ids.length > 0) {
            const { json, text } = failureOutcome(answer.failure);
            return {
              exit: EXIT.outcomeUnknown,
              json: { ...Object(json), ids },
              text: `${text}\n${sentSoFar()}`,
            };
          }
          const sent = orFail(answer).ids;
          ids.push(...sent);
          lines.splice(0, sent.length);
          interruption.say(sentSoFar());
        }
      return done(
        { ids },
        ids.length === 1 ? `acknowledged as ${ids[0]}` : `${counted(ids.length, 'message')} acknowledged`,
      );
    },
  );

function lineOf(
  paint: Paint,
  { wallMs, group, queue, key, bodyBase64, bodyBytes }: AnswerOf<'messageTail'>['messages'][number],
): string {
  const body = Buffer.from(bodyBase64, 'base64');
  const [heading, text] = bodySection(body, bodyBytes);
  const shown =
    text === body.toString() && body.length === bodyBytes
      ? text
      : `${paint.quiet(`(${heading.toLowerCase()})`)} ${text.replaceAll('\n', ' ')}`;
  return oneLine(`${paint.quiet(`${timeText(wallMs)}  ${group}/${queue}  ${key ?? '-'}`)}  ${shown}`);
}

export const tail: Complete = (command, register) =>
  register(
    command
      .argument('<topic>', 'the name of the topic')
      .option(
        '--last <count>',
        `the number of stored messages to print first, at most ${SEARCH_LIMITS.messagesPerAnswer}`,
        readCount(0),
        10,
      )
      .option(
        '--no-follow',
        'exit after printing the newest messages, instead of waiting for more; --json implies this option',
      ),
    async (
      { ask, client, cluster, paint, progress, printLine },
      { positionals: [topic], options: { last, follow: follows } },
    ) => {
      const names = { parameters: { topic }, query: { cluster } };
      let page = await ask('reading the newest messages', 'messageTail', { ...names, body: { last } });
      if (!follows || printLine === null)
        return doneAsFarAsRead(
          page,
          page.messages.map((one) => lineOf(paint, one)).join('\n') || `${topic} holds no message`,
        );
      progress.note(`following ${topic}; Ctrl-C ends`);
      for (let told: readonly string[] = []; ; ) {
        for (const one of page.messages) if (!printLine(lineOf(paint, one))) return done(null, '');
        const problems = page.problems.map(({ message }) => message);
        for (const problem of problems) if (!told.includes(problem)) progress.note(problem);
        told = problems;
        await sleep(TAIL_POLL_MS[page.messages.length > 0 ? 'busy' : 'quiet']);
        const answer = await client.call('messageTail', { ...names, body: { last, after: page.next } });
        page =
          answer.ok || (answer.failure.kind === 'refused' && !isTransient(answer.failure))
            ? orFail(answer)
            : {
                ...page,
                messages: [],
                problems: [{ code: 'noLeader', message: failureText(answer.failure) }],
              };
      }
    },
  );
