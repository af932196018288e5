/**
 * A collection is one round of probes for the brokers' epochs and offsets. Each broker is probed on all paths at once:
 * directly, and through every reachable node. If a broker refuses the probe or no node reaches it, its next heartbeat
 * is used instead.
 */

import type { RocketmqProbeAnswer } from '../../leader/rocketmq-port.ts';
import type { GroupName } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import type { BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import type { Collection, SetContext } from './set-context.ts';

/** How long a broker may take to answer. */
const ANSWER_MS = 400;
/** After this time a round of probes ends with the answers that it has. */
const COLLECTION_MS = 1_000;

export function startCollection(
  sets: SetContext,
  set: BrokerSet,
  ids: readonly number[],
  now: Instant,
  onAnswer: (name: GroupName, now: Instant) => void,
): Collection {
  const collection: Collection = { startedMs: now.monotonicMs, paths: new Map(), answers: new Map() };
  for (const id of ids) {
    const broker = set.brokers.get(id);
    if (broker === undefined || broker.address === '') continue;
    const ref = sets.refOf(set, broker);
    const question = { address: broker.address, ask: { kind: 'probe' }, timeoutMs: ANSWER_MS } as const;
    const paths = [null, ...sets.pathsTo(ref, now)];
    collection.paths.set(id, paths.length);
    for (const via of paths) {
      const isAsked = sets.asks.ask(question, via, now, (answer, at) => {
        const isIt = answer.kind === 'answered' && (answer.brokerName ?? set.name) === set.name;
        if (via === null && isIt) sets.evidenceStore.answered(ref, at);
        note(collection, id, answer);
        onAnswer(set.name, at);
      });
      if (!isAsked) note(collection, id, { kind: 'silent', waitedMs: 0 });
    }
  }
  return collection;
}

function note({ paths, answers }: Collection, id: number, answer: RocketmqProbeAnswer): void {
  paths.set(id, (paths.get(id) ?? 1) - 1);
  const before = answers.get(id);
  // A failure on one path must not replace an answer from another path.
  if (before?.kind === 'answered') return;
  if (before === undefined || answer.kind === 'answered' || answer.kind === 'answeredError')
    answers.set(id, answer);
}

export function isCollected({ startedMs, paths, answers }: Collection, now: Instant): boolean {
  if (now.monotonicMs - startedMs >= COLLECTION_MS) return true;
  return [...paths].every(([id, out]) => out <= 0 || answers.get(id)?.kind === 'answered');
}
