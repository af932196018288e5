/** Says which nodes are in contact with which servers, in one form for all kinds of server. */
import { type ProbeOutcome, type ReplicaRef, wasNotAsked } from '../detection/evidence.ts';
import { periodsOfRows } from '../failover/rocketmq/evidence.ts';
import { missedHeartbeatsMs } from '../failover/rocketmq/periods.ts';
import type { Context } from '../leader/context.ts';
import type { NodeName, SiteName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import type { BrokerGroup } from '../state/state.ts';
import type { GroupFigures } from './server-health.ts';

export const SERVER_KINDS = ['redis', 'http', 'rocketmq'] as const;
export type ServerKind = (typeof SERVER_KINDS)[number];

/** A contact counts for this time, or longer if the server's heartbeats are far apart. */
const CONTACT_MS = 4_000;
/** A cut line affects all groups alike, so a sample is enough. */
const GROUPS_SAMPLED = 64;

/** `byNode` leaves out the nodes that cannot tell, and those whose reports do not reach this node. */
export type Reach = { readonly site: SiteName | null; readonly byNode: ReadonlyMap<NodeName, boolean> };

function reachOfReplica(context: Context, ref: ReplicaRef, withinMs: number, now: Instant): Reach['byNode'] {
  const { evidenceStore, observerReports, options } = context;
  const byNode = new Map<NodeName, boolean>();
  const note = (node: NodeName, said: ProbeOutcome, atMs: number): void => {
    const hasAnswered = said.kind === 'answered' || said.kind === 'answeredError';
    if (!wasNotAsked(said)) byNode.set(node, hasAnswered && now.monotonicMs - atMs < withinMs);
  };
  const own = evidenceStore.of(ref);
  if (own !== null) note(options.self, own.newest.outcome, own.holds ? now.monotonicMs : own.newest.atMs);
  for (const seen of observerReports.of(ref))
    if (context.hears(seen.node, now)) note(seen.node, seen.said, observerReports.confirmedMs(seen));
  return byNode;
}

function* reachOfBrokers(context: Context, figures: GroupFigures, now: Instant): Generator<Reach> {
  for (const { cluster, name, brokers } of [...context.state().brokerSets.values()].slice(0, GROUPS_SAMPLED))
    for (const { site, address } of brokers.values()) {
      const rows = figures
        .brokerEvidence({ cluster, name, address })
        .filter(({ observer }) => observer === context.options.self || context.hears(observer, now));
      const periods = periodsOfRows(rows);
      const withinMs = Math.max(CONTACT_MS, periods === null ? 0 : missedHeartbeatsMs(periods));
      yield { site, byNode: new Map(rows.map(({ observer, ageMs }) => [observer, ageMs < withinMs])) };
    }
}

function* reachOfReplicas(context: Context, kind: BrokerGroup['kind'], now: Instant): Generator<Reach> {
  const groups = [...context.state().groups.values()].filter((group) => group.kind === kind);
  for (const { key, replicas, detectionMs } of groups.slice(0, GROUPS_SAMPLED)) {
    // A node reports an unanswered probe of a Redis server, so there the last answer counts until then.
    const withinMs = kind === 'redis' ? Infinity : Math.max(CONTACT_MS, detectionMs);
    for (const { id, site } of replicas)
      yield { site, byNode: reachOfReplica(context, { group: key, replica: id }, withinMs, now) };
  }
}

/** A sample of the servers of each kind. Each server is looked at only when the caller asks for it. */
export const serverReach = (
  context: Context,
  figures: GroupFigures,
  now: Instant,
): Record<ServerKind, Iterable<Reach>> => ({
  redis: reachOfReplicas(context, 'redis', now),
  http: reachOfReplicas(context, 'http', now),
  rocketmq: reachOfBrokers(context, figures, now),
});
