/**
 * A leader that a majority has not answered for long gives its place up by itself: else its clients would wait for it,
 * and it would call itself leader beside the next one, for as long as it is cut off. Judged when it looks at the time,
 * which a process that stands still, or waits for its disk, does not. The time in which it did not look is not held against
 * it, as it may have left answers unread.
 */
import type { NodeName } from '../../../src/core/primitives/identifiers.ts';
import type { SimulatedNode } from '../world/simulated-node.ts';
import { demand } from '../world/violation.ts';
import { meetsEveryMajority } from './members.ts';
import { BEFORE_ANYTHING, type Oracle } from './oracle.ts';

/** Answers that a majority must have given within so many election timeouts. */
const TIME_LIMIT = 2;
const LONGEST_LOOK_MS = 100;

export function stepsDown(electionTimeoutMs: number): Oracle {
  let { members } = BEFORE_ANYTHING;
  /** When each peer was last heard in the term that a node leads, by that node's clock. */
  const heard = new Map<NodeName, { readonly sinceMs: number; readonly byPeer: Map<NodeName, number> }>();
  /** A clock for each node that runs for at most `LONGEST_LOOK_MS` between two of its ticks. */
  const looks = new Map<NodeName, { readonly atMs: number; readonly countedMs: number }>();
  const countedMs = ({ name, clock }: SimulatedNode): number => {
    const last = looks.get(name);
    return last === undefined
      ? 0
      : last.countedMs + Math.min(LONGEST_LOOK_MS, clock.monotonicMs() - last.atMs);
  };

  return {
    begin(overview) {
      ({ members } = overview);
    },
    started(node) {
      heard.delete(node.name);
      looks.delete(node.name);
    },
    elected(node) {
      heard.set(node.name, { sinceMs: countedMs(node), byPeer: new Map() });
    },
    received(node, from) {
      heard.get(node.name)?.byPeer.set(from, countedMs(node));
    },
    stepped(node, input) {
      if (input.kind === 'tick')
        looks.set(node.name, { countedMs: countedMs(node), atMs: node.clock.monotonicMs() });
      const known = heard.get(node.name);
      if (known === undefined || input.kind !== 'tick' || !node.leads || node.awaitsDisk) return;
      const nowMs = countedMs(node);
      const isRecent = (atMs: number): boolean => nowMs - atMs < TIME_LIMIT * electionTimeoutMs;
      if (isRecent(known.sinceMs)) return;
      const answering = [...known.byPeer].flatMap(([peer, atMs]) => (isRecent(atMs) ? peer : []));
      demand(
        meetsEveryMajority([node.name, ...answering], members.votersOn(node.disk)),
        'a leader without a majority steps down',
        () => `${node.name} leads on, heard by ${answering.length} others`,
      );
    },
  };
}
