/**
 * Whose server answers at a declared address. Addresses are given out again and files are put back, so an address proves
 * nothing. A proof here only allows pollux to fence and attach the server. It never makes the server count in a promotion.
 */
import type { ServerReport } from '../detection/evidence.ts';
import type { GroupKey, Lineage } from '../primitives/identifiers.ts';
import type { BrokerGroup } from '../state/state.ts';

/** What a driver has read at one address. */
export type ServerIdentity = {
  readonly report: ServerReport;
  readonly keys: number;
  /** Changes of its data since it started, or last saved. */
  readonly unsavedChanges: number;
  /**
   * `own`: it knows the keeper of this replica. `none`: it has no keeper. `other`: it has another keeper, or does not show
   * its users.
   */
  readonly keeper: 'own' | 'none' | 'other';
  /** The mark of another tier, and whether that tier has controlled this process. If not, the mark came from the file. */
  readonly otherTier: { readonly id: string; readonly hasSteered: boolean } | null;
  /** The group of this tier that the mark in its data names. */
  readonly dataOf: string | null;
  readonly isFenced: boolean;
  /** Somebody has sent this process `REPLICAOF`, so its role does not come from its file. */
  readonly wasSteered: boolean;
  /** It started a moment ago, without data, from the same path of a file as the replica's last process. */
  readonly hasJustStartedEmpty: boolean;
  /** Connections to the address reach different processes. */
  readonly isOneOfSeveral: boolean;
};

/** Why a server is left alone. It is also the cause of the alert. */
export type ForeignProtocol =
  | { readonly cause: 'otherGroup'; readonly group: GroupKey }
  | { readonly cause: 'otherTier'; readonly tier: string }
  | { readonly cause: 'otherReplica' | 'otherLogin' | 'unknownData' | 'steeredByHand' | 'severalServers' };

export type IdentityVerdict =
  /** The ordinary rules deal with it. */
  | { readonly kind: 'managed' }
  /** It cannot show its data yet, and takes no writes. */
  | { readonly kind: 'loading' }
  | { readonly kind: 'proven'; readonly proof: string }
  | ({ readonly kind: 'stranger' } & ForeignProtocol);

type GroupHistory = Pick<BrokerGroup, 'key' | 'reigns' | 'givenUp' | 'restored'>;

const knows = ({ reigns, givenUp, restored }: GroupHistory, lineage: Lineage | null): boolean =>
  lineage !== null &&
  ([...reigns, ...givenUp].some((one) => one.lineage === lineage) ||
    restored?.lineages.includes(lineage) === true);

/** A server that boots as a master from a snapshot has the snapshot's id as its second one. An AOF holds no id. */
function proofByData(group: GroupHistory, { report, dataOf }: ServerIdentity): string | null {
  if (dataOf !== null) return dataOf === group.key ? "its data carries the group's mark" : null;
  return knows(group, report.lineage) || knows(group, report.secondLineage)
    ? "its replication id is in the group's history"
    : null;
}

/** A client that kept the address writes sooner than any probe arrives. That must not keep the server writable. */
function proofByEmptiness({ keys, hasJustStartedEmpty }: ServerIdentity): string | null {
  if (keys === 0) return 'it is empty';
  return hasJustStartedEmpty ? 'it has just started empty' : null;
}

const stranger = (why: ForeignProtocol): IdentityVerdict => ({ kind: 'stranger', ...why });

/** `groups` are all groups of the tier. */
export function judgeIdentity(
  group: GroupHistory,
  identity: ServerIdentity,
  groups: Iterable<GroupHistory>,
): IdentityVerdict {
  const { report, keeper, otherTier, wasSteered } = identity;
  if (identity.isOneOfSeveral) return stranger({ cause: 'severalServers' });
  if (otherTier?.hasSteered === true) return stranger({ cause: 'otherTier', tier: otherTier.id });
  if (report.loading) return { kind: 'loading' };
  if (keeper === 'own' && otherTier === null) {
    if (identity.isFenced || wasSteered) return { kind: 'managed' };
    return { kind: 'proven', proof: "it knows this replica's password" };
  }
  const byData = proofByData(group, identity);
  const owner = byData === null ? [...groups].find((one) => proofByData(one, identity) !== null) : undefined;
  if (owner !== undefined) return stranger({ cause: 'otherGroup', group: owner.key });
  const proof = byData ?? proofByEmptiness(identity);
  if (proof === null)
    return stranger(
      otherTier === null ? { cause: 'unknownData' } : { cause: 'otherTier', tier: otherTier.id },
    );
  // A master that was made by hand holds the group's data, and newer writes that exist nowhere else.
  if (wasSteered && !knows(group, report.lineage)) return stranger({ cause: 'steeredByHand' });
  if (keeper === 'other') return stranger({ cause: byData === null ? 'otherLogin' : 'otherReplica' });
  return { kind: 'proven', proof };
}
