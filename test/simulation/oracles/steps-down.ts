/**
 * A leader that a majority has not answered for long gives its place up by itself: else its clients would wait for it,
 * and it would call itself leader beside the next one, for as long as it is cut off. Judged when it looks at the time,
 * which a process that stands still, or waits for its disk, does not.
 */
import type { NodeName } from '../../../src/core/primitives/identifiers.ts';
import { demand } from '../world/violation.ts';
import { meetsEveryMajority } from './members.ts';
import { BEFORE_ANYTHING, type Oracle } from './oracle.ts';

/** Answers that a majority must have given within so many election timeouts. */
const TIME_LIMIT = 2;

export function stepsDown(electionTimeoutMs: number): Oracle {
  let { members } = BEFORE_ANYTHING;
  /** When each peer was last heard in the term that a node leads, by that node's clock. */
  const heard = new Map<NodeName, { readonly sinceMs: number; readonly byPeer: Map<NodeName, number> }>();

  return {
    begin(overview) {
      ({ members } = overview);
    },
    started(node) {
      heard.delete(node.name);
    },
    elected(node) {
      heard.set(node.name, { sinceMs: node.clock.monotonicMs(), byPeer: new Map() });
    },
    received(node, from) {
      heard.get(node.name)?.byPeer.set(from, node.clock.monotonicMs());
    },
    stepped(node, input) {
      const known = heard.get(node.name);
      if (known === undefined || input.kind !== 'tick' || !node.leads || node.awaitsDisk) return;
      const nowMs = node.clock.monotonicMs();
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
