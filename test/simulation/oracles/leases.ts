/**
 * While a leader may act on its lease, nobody leads a later term and nothing of one is decided. A node that leads and
 * says that it is current says that its lease holds. It rests on a majority that has heard this leader in this term for
 * less than an election timeout: only they refuse everybody else for so long.
 */
import type { NodeName } from '../../../src/core/primitives/identifiers.ts';
import type { SimulatedNode } from '../world/simulated-node.ts';
import { demand } from '../world/violation.ts';
import { nameOf } from './entries.ts';
import { meetsEveryMajority } from './members.ts';
import { BEFORE_ANYTHING, type Oracle } from './oracle.ts';

const holdsLease = (node: SimulatedNode): boolean => node.loop().isCurrent(node.clock.now());

export function leases(electionTimeoutMs: number): Oracle {
  /** When each follower last heard a leader in the term that this one leads, by the leader's clock. */
  const heard = new Map<NodeName, Map<NodeName, number>>();
  let { nodes, members } = BEFORE_ANYTHING;
  let latestTerm = 0;
  const counts = { leadersOutlived: 0, answersOfAnEarlierTerm: 0 };

  const demandNone = (node: SimulatedNode, what: () => string): void =>
    demand(!holdsLease(node), 'leases never overlap', () => `${what()} under the lease of ${node.name}`);

  const nobodyBelow = (term: number, what: () => string): void => {
    for (const node of nodes) {
      if (!node.leads || node.status().term >= term) continue;
      counts.leadersOutlived += 1;
      demandNone(node, what);
    }
  };

  return {
    counts,
    begin(overview) {
      ({ nodes, members } = overview);
    },
    started({ name }) {
      heard.delete(name);
    },
    received(node, from, message) {
      if (message.kind !== 'raft') return;
      const { type, term } = message.message;
      if (type === 'appendReply' || type === 'snapshotReply') {
        if (node.leads && term < node.status().term) counts.answersOfAnEarlierTerm += 1;
        return;
      }
      if ((type !== 'append' && type !== 'snapshotChunk') || term < node.status().term) return;
      const leader = nodes.find(({ name }) => name === from);
      if (leader?.leads === true && leader.status().term === term)
        heard.get(from)?.set(node.name, leader.clock.monotonicMs());
    },
    stepped(node, input) {
      if (!node.leads) return;
      const { term } = node.status();
      if (term < latestTerm) demandNone(node, () => `a leader of ${latestTerm} was elected`);
      // Before it has looked at the time it may still speak as the follower that it was.
      if (input.kind !== 'tick' || node.awaitsDisk || !holdsLease(node)) return;
      const nowMs = node.clock.monotonicMs();
      const followers = [...(heard.get(node.name) ?? [])].flatMap(([name, atMs]) =>
        nowMs - atMs < electionTimeoutMs ? name : [],
      );
      demand(
        meetsEveryMajority([node.name, ...followers], members.votersOn(node.disk)),
        'a lease rests on those who follow its leader',
        () => `${node.name} says that it is current in ${term}, heard by ${followers.length} others`,
      );
    },
    elected(node, term) {
      latestTerm = Math.max(latestTerm, term);
      heard.set(node.name, new Map());
      nobodyBelow(term, () => `${node.name} was elected in ${term}`);
    },
    decided(_node, entry) {
      nobodyBelow(entry.term, () => `${nameOf(entry)} was decided`);
    },
  };
}
