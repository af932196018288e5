/**
 * Decides which nodes vote. Once the tier (the Raft group) has been bootstrapped, or founded, the members in the
 * replicated state vote, and the configuration file only gives their addresses. Before that, the nodes in the file
 * vote. This module is pure: `taking-part.ts` starts the loop with its result.
 */
import type { NodeName, SiteName } from '../core/primitives/identifiers.ts';
import { finish } from '../core/primitives/steps.ts';
import type { RestoredLog } from '../core/raft/types.ts';
import { decodeCommand } from '../core/state/command-codec.ts';
import { readSnapshot } from '../core/state/snapshot.ts';

/** A node of a tier, and the site where it stands. */
export type Voter = { readonly node: NodeName; readonly site: SiteName };

/** The nodes that a configuration file names, and which of them this one is. */
export type ConfiguredNodes = { readonly self: NodeName; readonly nodes: readonly Voter[] };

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
  /** Where the voters come from: the configuration `file`, until the data directory holds the bootstrap command. */
  readonly decidedBy: 'tier' | 'file';
  /** The voting nodes, this one included. */
  readonly voters: readonly Voter[];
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
 * Returns the voters with which a node starts. `restored` is the content of its data directory. One command
 * founds the tier and names all its nodes, so a directory holds either all names or none. That command counts
 * even if it is not known to be committed, because this node may have acknowledged it.
 */
export function membershipOf(restored: RestoredLog, configured: ConfiguredNodes): MembershipResult {
  const { self, nodes } = configured;
  const members = membersHeldBy(restored);
  if (members === null) {
    const others = othersHeardBy(restored, configured);
    if (others !== null) return { ok: false, refusal: { code: 'tierOfOtherNodes', members: others } };
    return { ok: true, value: { decidedBy: 'file', voters: nodes, differences: [] } };
  }
  const sites = new Map(members.map(({ node, site }) => [node, site]));
  const unknownPeers = nodes.filter(({ node }) => !sites.has(node));
  if (unknownPeers.length * 2 > nodes.length || !sites.has(self))
    return { ok: false, refusal: { code: 'tierOfOtherNodes', members: [...sites.keys()] } };
  const value = { decidedBy: 'tier', voters: members, differences: differencesOf(members, nodes) } as const;
  return { ok: true, value };
}

function differencesOf(members: readonly Voter[], nodes: readonly Voter[]): MembershipDifference[] {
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

/** The members in the data directory's snapshot, or else in the log's first `tier.bootstrap`. Null without either. */
function membersHeldBy({ snapshot, entries }: RestoredLog): readonly Voter[] | null {
  if (snapshot !== null) {
    // Only two fields are read here. The node's loop later restores the whole snapshot, and checks it.
    const { tierId, members } = finish(readSnapshot(snapshot.data, ['tierId', 'members']));
    if (tierId !== null) return [...members.values()].map(({ name, site }) => ({ node: name, site }));
  }
  for (const { kind, data, index } of entries) {
    const command = kind === 'command' ? decodeCommand(data, index) : null;
    if (command?.type === 'tier.bootstrap')
      return command.members.map(({ name, site }) => ({ node: name, site }));
  }
  return null;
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
        `cannot reach it. What to do: put ${node} back into \`nodes\`, and restart this node.`
      );
    case 'noMember':
      return (
        `nodes: the file names ${node}, but ${node} is no node of this tier, and does not vote. What to do: take ${node} ` +
        'out of `nodes`, or correct its name. The nodes of a tier that runs cannot be exchanged.'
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
