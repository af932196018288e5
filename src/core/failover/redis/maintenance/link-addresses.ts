/**
 * Keeps DNS out of the failovers of a group whose servers are declared by host name. Each round reads the addresses of
 * the running replication links. It then commits the addresses that have changed, or else moves one slave from its
 * master's name to its master's IP address. That move cannot wait for the failover, because a slave resolves the name
 * again as soon as its master has died.
 */

import { isReceiving } from '../../../detection/suspicion.ts';
import type { Context } from '../../../leader/context.ts';
import { featureState } from '../../../leader/feature-state.ts';
import type { GroupRun } from '../../../leader/group-run.ts';
import { isHostName, splitAddress } from '../../../primitives/address.ts';
import type { ReplicaId } from '../../../primitives/identifiers.ts';
import { type Instant, pauseMs } from '../../../primitives/instant.ts';
import { nameHash } from '../../../primitives/name-hash.ts';
import type { ControlOutcome } from '../../../promotion/control.ts';
import type { AddressReading } from '../../../promotion/maintenance.ts';
import { currentIpOf } from '../../../state/groups/resolved-addresses.ts';
import { masterOf } from '../../../state/queries.ts';
import type { BrokerGroup, Replica } from '../../../state/state.ts';
import { absencesOf } from './absence-state.ts';
import { addressChanges } from './address-agreement.ts';
import { hasMaintenance, issueMaintenance, pacedMs } from './tasks.ts';

/**
 * The replication links must be unchanged for this long before their addresses are first read, so that the reads do not
 * compete with a failover.
 */
const FIRST_ROUND_AFTER_MS = 1_000;
/** The pause between two rounds of reading the links' addresses. It doubles for as long as the links stay the same. */
const NEXT_ROUND_MS = { first: 1_000, longest: 600_000 } as const;

type Rounds = {
  /** The run ids of the master and its linked slaves. The rounds start anew when they change. */
  links: string;
  count: number;
  dueMs: number;
  readings: Map<ReplicaId, AddressReading>;
};

const roundsOf = featureState<Rounds>({
  create: () => ({ links: '', count: 0, dueMs: 0, readings: new Map() }),
});

/**
 * Whether the group has host names that the nodes can replace by IP addresses. Nodes connect only to client addresses,
 * so they do not know the IP address of a separate host name for replication.
 */
const hasResolvableNames = ({ replicas }: BrokerGroup): boolean =>
  replicas.some(({ endpoints }) => isHostName(endpoints.replication)) &&
  replicas.every(
    ({ endpoints }) => splitAddress(endpoints.replication).host === splitAddress(endpoints.client).host,
  );

export function driveLinkAddresses(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  if (!hasMaintenance(group)) return;
  const master = masterOf(group);
  if (master === null || !hasResolvableNames(group) || context.awaitsProposal(run, now)) return;
  const slaves = group.replicas.filter(({ id }) => {
    const report = context.freshReport(group, id, now);
    return report !== null && isReceiving(report) && report.follows?.address === master.endpoints.replication;
  });
  const servers = [master, ...slaves];
  const rounds = roundsOf(run);
  const links = servers.map(({ incarnation }) => incarnation).join();
  if (links !== rounds.links) {
    // The hash spreads the groups over time, because a new leader begins with all of them at once.
    const spreadMs = nameHash(group.key) % pacedMs(context, 1);
    rounds.links = links;
    rounds.count = 0;
    rounds.dueMs = now.monotonicMs + FIRST_ROUND_AFTER_MS + spreadMs;
    rounds.readings = new Map();
  }
  if (slaves.length === 0) return;
  if (rounds.readings.size === servers.length) finishRound(context, group, run, master, now);
  else if (now.monotonicMs >= rounds.dueMs) beginRound(context, group, rounds, servers, now);
}

function beginRound(
  context: Context,
  group: BrokerGroup,
  rounds: Rounds,
  servers: readonly Replica[],
  now: Instant,
): void {
  const readings = new Map<ReplicaId, AddressReading>();
  rounds.readings = readings;
  rounds.count += 1;
  rounds.dueMs = now.monotonicMs + pacedMs(context, pauseMs(NEXT_ROUND_MS, rounds.count));
  for (const server of servers) {
    const onOutcome = (outcome: ControlOutcome): void => {
      if (outcome.kind === 'addressesRead') readings.set(server.id, outcome.reading);
    };
    issueMaintenance(context, group, { server, task: { kind: 'readAddresses' }, onOutcome }, now);
  }
}

/**
 * Whether the master can be expected to accept a new replication link. A slave has to drop its working link to follow
 * the IP address.
 */
function takesNewLinks(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  master: Replica,
  now: Instant,
): boolean {
  const probed = context.evidenceStore.of({ group: group.key, replica: master.id })?.newest.outcome;
  if (probed?.kind !== 'answered' || probed.obstacle !== undefined) return false;
  // If a running slave has no link, whatever keeps it from the master could also keep the next slave from reconnecting.
  return [...absencesOf(run).keys()].every((id) => {
    const report = context.freshReport(group, id, now);
    return report === null || isReceiving(report);
  });
}

function finishRound(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  master: Replica,
  now: Instant,
): void {
  const rounds = roundsOf(run);
  const { readings } = rounds;
  rounds.readings = new Map();
  const servers = addressChanges(group, readings);
  if (servers === null) return;
  if (servers.length > 0) {
    context.propose(run, { type: 'group.noteAddresses', key: group.key, servers }, now);
    return;
  }
  const slave = group.replicas.find(({ id }) => readings.get(id)?.followsName === true);
  const expectedIncarnation = slave?.incarnation ?? null;
  if (slave === undefined || expectedIncarnation === null || currentIpOf(master) === null) return;
  if (!takesNewLinks(context, group, run, master, now)) return;
  const task = {
    kind: 'followIp',
    expectedIncarnation,
    upstreamAddress: master.endpoints.replication,
  } as const;
  const onFollowed = ({ kind }: ControlOutcome): void => {
    if (kind === 'done') rounds.count = 0;
  };
  const onHeld = ({ kind }: ControlOutcome): void => {
    if (kind === 'done')
      issueMaintenance(context, group, { server: slave, task, onOutcome: onFollowed }, now);
  };
  if (
    issueMaintenance(context, group, { server: master, task: { kind: 'holdWrites' }, onOutcome: onHeld }, now)
  )
    context.log('info', 'link.followIp', { group: group.key, replica: slave.id, ip: currentIpOf(master) });
}
