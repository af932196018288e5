/**
 * Fetches the status, which matters most when nodes are failing. Requests are hedged: a frozen node delays the answer
 * only briefly, and a partitioned node's stale answer is used only if no node has a current one.
 */

import type { StatusAnswer } from '../contract/status.ts';
import { sortedBy } from '../core/primitives/lists.ts';
import { type AdminAnswer, AdminClient, type AdminClientOptions } from '../sdk/admin-client.ts';

/** After this time without an answer the next node is asked as well. */
const NEXT_NODE_AFTER_MS = 200;
/** How long to keep waiting for an up-to-date answer once all nodes are asked and only stale answers have come. */
const STALE_WAITS_MS = 400;

type Answer = AdminAnswer<StatusAnswer>;

const isCurrent = (answer: Answer): boolean => answer.ok && !answer.value.stale;

const nodesUp = (answer: Answer): number =>
  answer.ok ? answer.value.nodes.filter(({ health }) => health?.state === 'up').length : 0;

/** Picks the best answer: an up-to-date one, else that of the node that sees the most nodes up, else a failure. */
function bestOf(answers: readonly Answer[]): Answer {
  const details = answers.flatMap((one) =>
    !one.ok && one.failure.kind === 'unreachable' ? one.failure.details : [],
  );
  return (
    answers.find(isCurrent) ??
    sortedBy(answers, (one) => -nodesUp(one)).find(({ ok }) => ok) ??
    answers.find((one) => !one.ok && one.failure.kind !== 'unreachable') ?? {
      ok: false,
      failure: { kind: 'unreachable', details },
    }
  );
}

async function waitAtMost(limitMs: number, ...events: readonly Promise<unknown>[]): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const limit = new Promise((over) => {
    timer = setTimeout(over, limitMs);
  });
  await Promise.race([limit, ...events]);
  clearTimeout(timer);
}

/** Resolves with the first answer that is wanted, or once all have come. */
const untilFirst = (
  asked: readonly Promise<Answer>[],
  isWanted: (answer: Answer) => boolean,
): Promise<unknown> => Promise.race(asked.map(async (one) => isWanted(await one) || Promise.all(asked)));

/** Requests that are still pending at the end are not cancelled. `src/main/pollux.ts` exits without waiting for them. */
export async function askForStatus(connection: AdminClientOptions): Promise<Answer> {
  const answers: Answer[] = [];
  const asked: Promise<Answer>[] = [];
  for (const node of connection.nodes) {
    const question = new AdminClient({ ...connection, nodes: [node] }).call('status', {}).then((answer) => {
      answers.push(answer);
      return answer;
    });
    asked.push(question);
    await waitAtMost(NEXT_NODE_AFTER_MS, question, untilFirst(asked, isCurrent));
    if (answers.some(isCurrent)) break;
  }
  await untilFirst(asked, ({ ok }) => ok);
  await waitAtMost(STALE_WAITS_MS, untilFirst(asked, isCurrent));
  return bestOf(answers);
}
