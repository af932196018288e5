/**
 * The rules of membership changes: one configuration for each index, one voter at a time, and no change before the
 * previous one and an entry of the leader's own term are decided. Only voters elect a leader, and a node that joined
 * with an empty disk supports no log that lacks its admission.
 */
import type { NodeName } from '../../../src/core/primitives/identifiers.ts';
import type { RaftEntry, RaftMessage } from '../../../src/core/raft/types.ts';
import type { SimulatedNode } from '../world/simulated-node.ts';
import { demand } from '../world/violation.ts';
import { membersOf, nameOf } from './entries.ts';
import { votersIn } from './members.ts';
import { BEFORE_ANYTHING, type Oracle, type Overview } from './oracle.ts';

const differing = (one: readonly NodeName[], other: readonly NodeName[]): NodeName[] =>
  [...one, ...other].filter((node) => !(one.includes(node) && other.includes(node)));

/** Judges a change when its leader first sends or writes it. */
function judgeChange({ decided, members }: Overview, node: SimulatedNode, entry: RaftEntry): void {
  const voters = votersIn(membersOf(entry) ?? []);
  const before = votersIn(members.at(entry.index - 1));
  const what = `${node.name} changes ${before.join(' ')} to ${voters.join(' ')} in ${nameOf(entry)}`;
  demand(differing(before, voters).length <= 1, 'one voter changes at a time', () => what);
  demand(
    decided.some(({ term }) => term === entry.term),
    'a leader changes members only after it has committed in its term',
    () => what,
  );
}

export function memberChanges(): Oracle {
  let overview = BEFORE_ANYTHING;
  const counts = { changesDecided: 0, promotions: 0, electedAfterChange: 0, staleCandidatesMet: 0 };
  /** The newest change that was seen in each term. */
  const newestChange = new Map<number, number>();
  /** Who voted for each candidate, by candidate and term. */
  const electors = new Map<string, NodeName[]>();
  /** Whether a candidate's log had the admission of the node that it asked, by directory, candidate and term. */
  const asked = new Map<string, boolean>();

  const met = (node: SimulatedNode, entries: readonly RaftEntry[]): void => {
    for (const entry of entries) {
      const previous = newestChange.get(entry.term) ?? 0;
      if (entry.index <= previous || membersOf(entry) === null) continue;
      newestChange.set(entry.term, entry.index);
      demand(
        previous <= overview.decided.length,
        'one voter changes at a time',
        () => `${node.name} appends ${nameOf(entry)} before entry ${previous} is decided`,
      );
      judgeChange(overview, node, entry);
    }
  };

  const onSent = (node: SimulatedNode, to: NodeName, message: RaftMessage): void => {
    if (message.type === 'append') met(node, message.entries);
    // While a write is under way, the disk may still lack the entry that has promoted the node.
    if ((message.type === 'preVote' || message.type === 'vote') && !node.awaitsDisk)
      demand(
        overview.members.votersOn(node.disk).includes(node.name),
        'only a voter campaigns',
        () => `${node.name} asks ${to} for its vote in ${message.term}`,
      );
    if ((message.type !== 'voteReply' && message.type !== 'preVoteReply') || !message.granted) return;
    const key = `${to} ${message.term}`;
    if (message.type === 'voteReply') electors.set(key, [...(electors.get(key) ?? []), node.name]);
    demand(
      asked.get(`${node.directory.id} ${key}`) !== false,
      'an admitted node supports no log without its admission',
      () => `${node.name} supports ${to} in ${message.term}`,
    );
  };

  return {
    counts,
    begin(everything) {
      overview = everything;
    },
    sent(node, to, message) {
      if (message.kind === 'raft') onSent(node, to, message.message);
    },
    received({ directory: { id, admission } }, from, peerMessage) {
      if (peerMessage.kind !== 'raft' || admission === undefined) return;
      const { message } = peerMessage;
      if (message.type !== 'vote' && message.type !== 'preVote') return;
      const { lastTerm, lastIndex, term } = message;
      const hasIt =
        lastTerm > admission.term || (lastTerm === admission.term && lastIndex >= admission.index);
      if (!hasIt) counts.staleCandidatesMet += 1;
      const key = `${id} ${from} ${term}`;
      asked.set(key, hasIt || asked.get(key) === true);
    },
    persisted: (node, { entries }) => met(node, entries),
    elected({ name, disk }, term) {
      const voters = overview.members.votersOn(disk);
      const votes = [name, ...(electors.get(`${name} ${term}`) ?? [])];
      demand(
        voters.includes(name) && voters.filter((voter) => votes.includes(voter)).length * 2 > voters.length,
        'no vote of a removed member or a learner counts',
        () => `${name} leads ${term} by ${votes.join(' ')}, and the voters are ${voters.join(' ')}`,
      );
      if (counts.changesDecided > 0) counts.electedAfterChange += 1;
    },
    decided(_node, entry) {
      const members = membersOf(entry);
      if (members === null) return;
      counts.changesDecided += 1;
      if (votersIn(members).length > votersIn(overview.members.at(entry.index - 1)).length)
        counts.promotions += 1;
    },
    stepped(node, input) {
      const { appliedIndex, members } = node.loop().state();
      if (input.kind !== 'persisted' || members.size === 0) return;
      const held = votersIn([...members.values()]);
      const decided = votersIn(overview.members.at(appliedIndex));
      demand(
        differing(held, decided).length === 0,
        'one configuration for each index',
        () => `${node.name} has the voters ${held.join(' ')} at ${appliedIndex}, not ${decided.join(' ')}`,
      );
    },
  };
}
