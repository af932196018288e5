/**
 * Decides whether the server at a declared address belongs to the group. Addresses get reused and files get restored, so
 * an address proves nothing. A proof of identity only allows pollux to fence and attach the server. It never makes the
 * server count in a promotion.
 */
import { z } from 'zod';
import { serverReportSchema } from '../detection/evidence.ts';
import type { Message } from '../detection/message-parts.ts';
import type { GroupKey, Lineage } from '../primitives/identifiers.ts';
import type { BrokerGroup } from '../state/state.ts';
import { countSchema } from '../state/state-parts.ts';
import { tierRankSchema } from '../state/tier/succession-state.ts';

/** The facts that a driver has read from the server at one address. */
export const serverIdentitySchema = z.object({
  report: serverReportSchema,
  keys: countSchema,
  /** The number of changes to the server's data since it started, or last saved. */
  unsavedChanges: countSchema,
  /**
   * The keeper is pollux's ACL admin user. `own`: the server has this replica's keeper. `none`: it has no keeper.
   * `other`: it has a different keeper, or does not list its users.
   */
  keeper: z.enum(['own', 'none', 'other']),
  /**
   * The id of another pollux installation, found on the server. `hasSteered`: that installation has controlled this
   * process; otherwise the id came from the configuration file. `rank` is set if the server has a signed one. A
   * predecessor from which this tier may take the server is not listed. `probedWithinMs`: the tier with that rank has
   * probed the server less than this long ago. It is set only if the rank was signed for this very server.
   */
  otherTier: z
    .object({
      id: z.string(),
      hasSteered: z.boolean(),
      rank: tierRankSchema.optional(),
      probedWithinMs: countSchema.optional(),
    })
    .nullable(),
  /**
   * The group that the server's data belongs to, according to a marker that this pollux installation wrote into the
   * data.
   */
  dataOf: z.string().nullable(),
  isFenced: z.boolean(),
  /** This process has received `REPLICAOF`, so its role does not come from its configuration file. */
  wasSteered: z.boolean(),
  /** The server just started without data, from the same configuration path as the replica's previous process. */
  hasJustStartedEmpty: z.boolean(),
  /** Connections to the address reach different processes. */
  isOneOfSeveral: z.boolean(),
});
export type ServerIdentity = Message<typeof serverIdentitySchema>;

/** The reason why pollux does not take control of a server. `cause` is also the cause of the alert that is raised. */
export type UnknownServer =
  | { readonly cause: 'otherGroup'; readonly group: GroupKey }
  | { readonly cause: 'otherTier'; readonly tier: string }
  | { readonly cause: 'otherReplica' | 'otherLogin' | 'unknownData' | 'steeredByHand' | 'severalServers' };

export type IdentityVerdict =
  /** The server is already under pollux's control, so the ordinary rules apply. */
  | { readonly kind: 'managed' }
  /** The server is loading, so its data cannot be checked yet. It takes no writes meanwhile. */
  | { readonly kind: 'loading' }
  | { readonly kind: 'proven'; readonly proof: string }
  /** An unknown server, which pollux leaves alone. */
  | ({ readonly kind: 'stranger' } & UnknownServer);

type GroupHistory = Pick<BrokerGroup, 'key' | 'reigns' | 'givenUp' | 'restored'>;

const knows = ({ reigns, givenUp, restored }: GroupHistory, lineage: Lineage | null): boolean =>
  lineage !== null &&
  ([...reigns, ...givenUp].some((one) => one.lineage === lineage) ||
    restored?.lineages.includes(lineage) === true);

/**
 * Why the server's data is proven to be this group's; null if it is not. A server that boots as a master from a
 * snapshot has the snapshot's replication id as its second one. An AOF holds no id.
 */
function proofByData(group: GroupHistory, { report, dataOf }: ServerIdentity): string | null {
  if (dataOf !== null) return dataOf === group.key ? "its data carries the group's mark" : null;
  return knows(group, report.lineage) || knows(group, report.secondLineage)
    ? "its replication id is in the group's history"
    : null;
}

/**
 * Why the server counts as empty; null if it does not. One that just started empty counts even if a client wrote before
 * the first probe, because it would otherwise never be fenced.
 */
function proofByEmptiness({ keys, hasJustStartedEmpty }: ServerIdentity): string | null {
  if (keys === 0) return 'it is empty';
  return hasJustStartedEmpty ? 'it has just started empty' : null;
}

const unknownServer = (why: UnknownServer): IdentityVerdict => ({ kind: 'stranger', ...why });

/**
 * Decides whether the server belongs to `group`. `groups` are all groups that pollux knows, any of which may own it
 * instead.
 */
export function judgeIdentity(
  group: GroupHistory,
  identity: ServerIdentity,
  groups: Iterable<GroupHistory>,
): IdentityVerdict {
  const { report, keeper, otherTier, wasSteered } = identity;
  if (identity.isOneOfSeveral) return unknownServer({ cause: 'severalServers' });
  if (otherTier?.hasSteered === true) return unknownServer({ cause: 'otherTier', tier: otherTier.id });
  if (report.loading) return { kind: 'loading' };
  if (keeper === 'own' && otherTier === null) {
    if (identity.isFenced || wasSteered) return { kind: 'managed' };
    return { kind: 'proven', proof: "it knows this replica's password" };
  }
  const byData = proofByData(group, identity);
  const owner = byData === null ? [...groups].find((one) => proofByData(one, identity) !== null) : undefined;
  if (owner !== undefined) return unknownServer({ cause: 'otherGroup', group: owner.key });
  const proof = byData ?? proofByEmptiness(identity);
  if (proof === null)
    return unknownServer(
      otherTier === null ? { cause: 'unknownData' } : { cause: 'otherTier', tier: otherTier.id },
    );
  // A server that was promoted by hand holds the group's data, but also newer writes that exist nowhere else.
  if (wasSteered && !knows(group, report.lineage)) return unknownServer({ cause: 'steeredByHand' });
  if (keeper === 'other') return unknownServer({ cause: byData === null ? 'otherLogin' : 'otherReplica' });
  return { kind: 'proven', proof };
}
