/**
 * Serves the readers of an active group: outside replicas, backups and exporters that are not members. Their ACL users
 * exist only in a server's memory, so a restarted server needs them again. Readers replicate from slaves in the sync
 * set and never from the master, where `WAIT` would count them as copies. pollux points each outside replica to such a
 * slave.
 */

import { aboutServer } from '../../../alerts/subject.ts';
import { isReceiving } from '../../../detection/suspicion.ts';
import type { Context } from '../../../leader/context.ts';
import { featureState, statePerReplica } from '../../../leader/feature-state.ts';
import type { GroupRun } from '../../../leader/group-run.ts';
import { commandFor } from '../../../primitives/command-line.ts';
import type { ReplicaId } from '../../../primitives/identifiers.ts';
import type { Instant } from '../../../primitives/instant.ts';
import { isMember } from '../../../promotion/change-view.ts';
import type { ControlOutcome } from '../../../promotion/control.ts';
import type { MaintenanceTask } from '../../../promotion/maintenance.ts';
import { readerUser } from '../../../state/groups/readers.ts';
import { masterOf } from '../../../state/queries.ts';
import type { BrokerGroup, DeclaredReader, Replica } from '../../../state/state.ts';
import { readerAddCommand } from './reader-plan.ts';
import { hasMaintenance, issueMaintenance, pacedMs } from './tasks.ts';

/**
 * The readers' ACL users are set again at this interval, because `ACL LOAD` and a rewrite of the configuration file
 * delete them. Outside replicas are checked at the same interval.
 */
const REPEAT_MS = 5_000;
const RETRY_MS = 1_000;
/** A reader's problem raises an alert after this time. It is longer than a failover, so a failover raises none. */
const ALERT_AFTER_MS = 5_000;
/** A replica that gets no link to one slave within this time is pointed to another. */
const NEXT_SOURCE_AFTER_MS = 15_000;

/** The last attempt to set the readers' ACL users on one server. */
type Admission = {
  /** The epoch, the server's run id, and whether the server was in the sync set, at the time of the attempt. */
  readonly key: string;
  readonly readers: readonly DeclaredReader[];
  dueMs: number;
  refusal: string | null;
};

type ReaderWatch = {
  readonly reader: DeclaredReader;
  /** When the reader was last seen without any problem. */
  wellMs: number;
  /** When an outside replica is next checked. It is checked at once if the slaves that can feed it change. */
  dueMs: number;
  sourcesKey: string;
  outcome: ControlOutcome | null;
  /** The upstream to which the reader fails to connect, and since when. */
  stuck: { readonly address: string; readonly sinceMs: number } | null;
};

const admissionsOf = statePerReplica<Admission>();

/** The state of each reader's supervision, by the name of the reader's ACL user. */
const readerWatchesOf = featureState({ create: () => new Map<ReplicaId, ReaderWatch>() });

export function driveReaders(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  const { readers } = group;
  if (readers === undefined || !hasMaintenance(group)) return;
  for (const server of group.replicas) admitReaders(context, group, run, server, now);
  const watches = readerWatchesOf(run);
  for (const [user, { reader }] of watches) {
    if (readers.includes(reader)) continue;
    context.alerts.clear('readerCutOff', aboutServer(group.key, user));
    watches.delete(user);
  }
  const sources = group.replicas.filter(({ id }) => {
    const report = context.freshReport(group, id, now);
    return (
      report !== null &&
      isReceiving(report) &&
      isMember(group, { replica: id, incarnation: report.incarnation })
    );
  });
  for (const reader of readers) {
    const user = readerUser(reader);
    const watch = watches.get(user) ?? {
      reader,
      dueMs: 0,
      sourcesKey: '',
      outcome: null,
      stuck: null,
      wellMs: now.monotonicMs,
    };
    watches.set(user, watch);
    pointReader(context, group, watch, sources, now);
    const trouble = troubleOf(group, run, watch, sources);
    if (trouble === null) watch.wellMs = now.monotonicMs;
    const hasLasted = now.monotonicMs - Math.max(watch.wellMs, run.phaseSinceMs) >= ALERT_AFTER_MS;
    const name = reader.address === null ? reader.name : `${reader.name} (${reader.address})`;
    context.alerts.set(
      'readerCutOff',
      aboutServer(group.key, user),
      hasLasted ? `Reader ${name} ${trouble}` : null,
      now,
    );
  }
}

function admitReaders(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  server: Replica,
  now: Instant,
): void {
  const { id } = server;
  const admissions = admissionsOf(run);
  const incarnation = context.freshReport(group, id, now)?.incarnation;
  if (incarnation === undefined) return;
  const isSource = isMember(group, { replica: id, incarnation });
  // Skip a process that pollux has neither admitted nor fenced: it may be an unknown server at this address.
  if (!isSource && incarnation !== server.incarnation && incarnation !== run.fenced.get(id)) return;
  const { readers = [] } = group;
  const key = `${group.epoch} ${incarnation} ${isSource}`;
  const last = admissions.get(id);
  if (last?.key === key && last.readers === readers && now.monotonicMs < last.dueMs) return;
  const admission = {
    key,
    readers,
    dueMs: now.monotonicMs + pacedMs(context, RETRY_MS),
    refusal: last?.refusal ?? null,
  };
  const onOutcome = (outcome: ControlOutcome): void => {
    admission.refusal = outcome.kind === 'failed' && outcome.reason === 'refused' ? outcome.detail : null;
    if (outcome.kind === 'done')
      admission.dueMs = readers.length === 0 ? Infinity : now.monotonicMs + pacedMs(context, REPEAT_MS);
  };
  const task = {
    kind: 'admitReaders',
    readers: readers.filter(({ role }) => isSource || role === 'exporter'),
  } as const;
  if (issueMaintenance(context, group, { server, task, onOutcome }, now)) admissions.set(id, admission);
}

function pointingTask(
  context: Context,
  group: BrokerGroup,
  { reader, stuck }: ReaderWatch,
  sources: readonly Replica[],
  now: Instant,
): MaintenanceTask {
  const offered = sources.map(({ id, endpoints }) => ({ replica: id, address: endpoints.replication }));
  const hasWaited = stuck !== null && now.monotonicMs - stuck.sinceMs >= NEXT_SOURCE_AFTER_MS;
  const next = (offered.findIndex(({ address }) => address === stuck?.address) + 1) % offered.length;
  // No epoch records the replication id from before the adoption, so use the master's second replication id.
  const earlier = group.master === null ? null : context.freshReport(group, group.master, now)?.secondLineage;
  return {
    kind: 'pointReader',
    reader,
    sources: hasWaited ? offered.slice(next, next + 1) : offered,
    groupAddresses: group.replicas.flatMap(({ endpoints }) => [endpoints.client, endpoints.replication]),
    lineages: [...group.reigns.map(({ lineage }) => lineage), ...(earlier ? [earlier] : [])],
  };
}

function pointReader(
  context: Context,
  group: BrokerGroup,
  watch: ReaderWatch,
  sources: readonly Replica[],
  now: Instant,
): void {
  const { address } = watch.reader;
  const [server] = sources;
  const sourcesKey = `${group.epoch} ${sources.map(({ id }) => id).join(' ')}`;
  if (address === null || server === undefined) return;
  if (sourcesKey === watch.sourcesKey && now.monotonicMs < watch.dueMs) return;
  const onOutcome = (outcome: ControlOutcome): void => {
    if (outcome.kind === 'originRead') {
      const { sealedOrigin } = outcome;
      context.emit({
        kind: 'propose',
        command: { type: 'reader.noteOrigin', key: group.key, address, sealedOrigin },
        requester: null,
      });
    }
    watch.outcome = outcome;
    const report = outcome.kind === 'done' ? outcome.report : null;
    const follows = report?.follows ?? null;
    if (follows === null || follows.linkUp || follows.syncing) watch.stuck = null;
    else if (watch.stuck?.address !== follows.address)
      watch.stuck = { address: follows.address, sinceMs: now.monotonicMs };
    if (report !== null && isReceiving(report)) watch.dueMs = now.monotonicMs + pacedMs(context, REPEAT_MS);
  };
  const task = pointingTask(context, group, watch, sources, now);
  if (
    !issueMaintenance(
      context,
      group,
      { server, outside: { id: readerUser(watch.reader), address }, task, onOutcome },
      now,
    )
  )
    return;
  watch.sourcesKey = sourcesKey;
  const hasFailedLong = now.monotonicMs - watch.wellMs > NEXT_SOURCE_AFTER_MS;
  watch.dueMs = now.monotonicMs + pacedMs(context, hasFailedLong ? REPEAT_MS : RETRY_MS);
}

const removalText = (group: BrokerGroup, { name }: DeclaredReader): string =>
  `If it is no longer needed: ${commandFor(group, 'group reader remove', name)}`;

/** The words that follow the reader's name in its alert; null while nothing is known to be wrong. */
function troubleOf(
  group: BrokerGroup,
  run: GroupRun,
  { reader, outcome }: ReaderWatch,
  sources: readonly Replica[],
): string | null {
  if (reader.role !== 'replica' && reader.sealedPassword === null)
    return `was cut off when the group was adopted. Give it an account: ${readerAddCommand(group, reader)}. ${removalText(group, reader)}`;
  if (reader.role !== 'exporter' && sources.length === 0)
    return 'receives nothing until a slave is in the sync set. It may not replicate from the master, where WAIT would count it as a copy of acknowledged writes';
  for (const [id, { refusal }] of admissionsOf(run))
    if (refusal !== null) return `may lack its user on ${id}: ${refusal}`;
  if (outcome?.kind === 'failed')
    return `${failureText(group, reader, outcome)}. ${removalText(group, reader)}`;
  if (outcome?.kind === 'originRead')
    return 'is not attached, because its former login could not be stored. The tier may be full: see docs/reference/limits.md';
  const report = outcome?.kind === 'done' ? outcome.report : null;
  if (report === null || isReceiving(report)) return null;
  return report.loading || report.follows?.syncing === true
    ? 'is in a full resync. If that does not end, its log has the reason'
    : `has no link to ${report.follows?.address}. Its log has the reason`;
}

function failureText(
  group: BrokerGroup,
  reader: DeclaredReader,
  { reason, detail }: Extract<ControlOutcome, { kind: 'failed' }>,
): string {
  if (reason === 'mismatch')
    return `is left alone (${detail}). If its data may be overwritten, make it a replica of any server of the group`;
  if (reason === 'refused')
    return `cannot be pointed to a slave (${detail}). Give pollux a login there: ${readerAddCommand(group, reader)}`;
  const asStream = readerAddCommand(group, { ...reader, role: 'stream', address: null });
  return `does not answer (${detail}), so it cannot be pointed to a slave. If it is no Redis server: ${asStream}`;
}

/** Releasing a group deletes its readers' users. So each outside replica is told once to follow the master again. */
export function releaseReaders(context: Context, group: BrokerGroup, now: Instant): void {
  const server = masterOf(group);
  if (server === null || !hasMaintenance(group) || !context.leadership.leading) return;
  for (const reader of group.readers ?? []) {
    if (reader.address === null || reader.sealedOrigin === null) continue;
    const fails = (why: string): void =>
      context.log('warn', 'reader.notReleased', { group: group.key, reader: reader.name, why });
    const onOutcome = (outcome: ControlOutcome): void => {
      if (outcome.kind === 'failed') fails(outcome.detail);
    };
    const task = { kind: 'releaseReader', reader, masterAddress: server.endpoints.replication } as const;
    const outside = { id: readerUser(reader), address: reader.address };
    if (!issueMaintenance(context, group, { server, outside, task, onOutcome }, now))
      fails('the order could not be sent');
  }
}
