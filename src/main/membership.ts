/**
 * Compares a node's configuration file with the members in its data directory. Once the tier (the Raft group) has been
 * founded, the members in the log vote, whatever the file says. Once they have been changed, the state also has their
 * addresses, and the file only says how to find the tier. This module is pure.
 */

import { membersIn } from '../core/node/member-changes.ts';
import type { NodeName, SiteName } from '../core/primitives/identifiers.ts';
import { finish } from '../core/primitives/steps.ts';
import type { RestoredLog, SnapshotMeta } from '../core/raft/types.ts';
import { readSnapshot } from '../core/state/snapshot.ts';
import type { TierMember } from '../core/state/state.ts';
import { wereChanged } from '../core/state/tier/members.ts';

/** A node of a tier, and the site where it stands. */
export type TierVoter = { readonly node: NodeName; readonly site: SiteName };

/** The nodes that a configuration file names, and which of them this one is. */
export type ConfiguredNodes = { readonly self: NodeName; readonly nodes: readonly TierVoter[] };

/** A difference between the configuration file and the replicated list of members, about one node. */
export type MembershipDifference =
  | { readonly kind: 'noAddress'; readonly node: NodeName }
  | { readonly kind: 'noMember'; readonly node: NodeName }
  | {
      readonly kind: 'otherSite';
      readonly node: NodeName;
      readonly configured: SiteName;
      readonly replicated: SiteName;
    };

export type Membership = {
  /** Where the voters come from: the configuration `file`, until the node has been admitted or holds a list of members. */
  readonly decidedBy: 'tier' | 'file';
  /** The voters until the log names some. An admitted node has none, because a wrong file could make it a second leader. */
  readonly voters: readonly TierVoter[];
  readonly differences: readonly MembershipDifference[];
};

/**
 * The data directory belongs to another tier than the file describes. `members`: that tier's nodes, as far as
 * they are known.
 */
export type MembershipRefusal = {
  readonly code: 'tierOfOtherNodes';
  readonly members: readonly NodeName[];
};

export type MembershipResult =
  | { readonly ok: true; readonly value: Membership }
  | { readonly ok: false; readonly refusal: MembershipRefusal };

/**
 * Returns the voters with which a node starts. `restored` is the content of its data directory, and `admission` the
 * entry that admitted it, if it is no founder. The newest list of members counts even if it is not known to be committed,
 * because this node may have acknowledged it.
 */
export function membershipOf(
  restored: RestoredLog,
  configured: ConfiguredNodes,
  admission?: SnapshotMeta,
): MembershipResult {
  const lastIndex = restored.entries.at(-1)?.index ?? restored.snapshot?.index ?? 0;
  const members = membersHeldBy(restored);
  // A node that has not caught up with its admission knows only earlier members.
  if (admission !== undefined && (members === null || lastIndex < admission.index))
    return { ok: true, value: { decidedBy: 'tier', voters: [], differences: [] } };
  if (members !== null) return compareWithFile(members, configured);
  const others = othersHeardBy(restored, configured);
  if (others !== null) return { ok: false, refusal: { code: 'tierOfOtherNodes', members: others } };
  return { ok: true, value: { decidedBy: 'file', voters: configured.nodes, differences: [] } };
}

export function compareWithFile(
  members: readonly TierMember[],
  { self, nodes }: ConfiguredNodes,
): MembershipResult {
  const voters = members.flatMap(({ name, site, isLearner }) => (isLearner ? [] : { node: name, site }));
  if (wereChanged(members)) return { ok: true, value: { decidedBy: 'tier', voters, differences: [] } };
  const names = members.map(({ name }) => name);
  const unknownPeers = nodes.filter(({ node }) => !names.includes(node));
  if (unknownPeers.length * 2 > nodes.length || !names.includes(self))
    return { ok: false, refusal: { code: 'tierOfOtherNodes', members: names } };
  return { ok: true, value: { decidedBy: 'tier', voters, differences: differencesOf(voters, nodes) } };
}

function differencesOf(members: readonly TierVoter[], nodes: readonly TierVoter[]): MembershipDifference[] {
  const configuredSites = new Map(nodes.map(({ node, site }) => [node, site]));
  const names = new Set(members.map(({ node }) => node));
  const ofMembers = members.flatMap(({ node, site }): MembershipDifference[] => {
    const configured = configuredSites.get(node);
    if (configured === undefined) return [{ kind: 'noAddress', node }];
    return configured === site ? [] : [{ kind: 'otherSite', node, configured, replicated: site }];
  });
  const unknownPeers = nodes.filter(({ node }) => !names.has(node));
  return [...ofMembers, ...unknownPeers.map(({ node }) => ({ kind: 'noMember', node }) as const)];
}

/** The newest members in the data directory's log or snapshot. Null if it names none. */
function membersHeldBy({ snapshot, entries }: RestoredLog): readonly TierMember[] | null {
  // Only one field is read here. The node's loop later restores the whole snapshot, and checks it.
  const inSnapshot =
    snapshot === null ? [] : [...finish(readSnapshot(snapshot.data, ['members'])).members.values()];
  let members: readonly TierMember[] | null = inSnapshot.length === 0 ? null : inSnapshot;
  for (const entry of entries)
    if (entry.kind === 'command') members = membersIn(entry, members === null) ?? members;
  return members;
}

/**
 * A node that stopped while the Raft group was being bootstrapped has a term, but no list of members. Its vote then
 * shows whether it took part with nodes that the file does not name; a single node always votes for itself. Returns
 * those nodes, or null if the directory is consistent with the file.
 */
function othersHeardBy({ hardState }: RestoredLog, { nodes }: ConfiguredNodes): readonly NodeName[] | null {
  const { term, votedFor } = hardState;
  if (votedFor !== null) return nodes.some(({ node }) => node === votedFor) ? null : [votedFor];
  return term > 0 && nodes.length === 1 ? [] : null;
}

const listed = (names: readonly NodeName[]): string => names.join(', ') || 'other nodes';

/** One line for the log: what the file says, what the tier says, and what to do. */
export function differenceMessage(difference: MembershipDifference): string {
  const { node } = difference;
  switch (difference.kind) {
    case 'noAddress':
      return (
        `nodes: the file does not name ${node}, but ${node} is a node of this tier. It still counts as a voter, but this node ` +
        `reaches it only once it has connected by itself. What to do: put ${node} back into \`nodes\`, and restart this node.`
      );
    case 'noMember':
      return (
        `nodes: the file names ${node}, but ${node} is no node of this tier, and does not vote. What to do: take ${node} ` +
        'out of `nodes`, or correct its name. `pollux member add` adds a node to a running tier.'
      );
    case 'otherSite':
      return (
        `nodes: the file says that ${node} is at ${difference.configured}, but the tier was founded with ${node} at ` +
        `${difference.replicated}, which cannot be changed. What to do: name ${difference.replicated} as its site in \`nodes\`.`
      );
  }
}

export const otherNodesMessage = (
  { code, members }: MembershipRefusal,
  { self, nodes }: ConfiguredNodes,
  dataDirectory: string,
): string =>
  `${dataDirectory} belongs to a tier of ${listed(members)}, but \`nodes\` names ${listed(nodes.map(({ node }) => node))} ` +
  `(${code}). ${self} does not start, because it would vote in the wrong tier. What to do: to go on with the tier of ` +
  'the directory, put the names of its nodes back into `nodes`. To join the tier of the nodes that the file names now, ' +
  'move the directory away and start this node again: it then copies their state, and whatever only the directory ' +
  'holds is lost. If that tier says that the node has taken part before, start it once with `pollux serve --rejoin`.';
