/**
 * Promotes a fenced member of the sync set to master of a new epoch. Repeating the action on that master changes
 * nothing: its slaves stay connected, and its replication id stays the same.
 */

import type { ServerReport } from '../../core/detection/evidence.ts';
import type { TimerPort } from '../../core/node/ports.ts';
import type { ControlAction, ControlOutcome } from '../../core/promotion/control.ts';
import { derivePassword, replicationRules, replicationUser } from '../access-rules.ts';
import type { RedisCommand } from '../connections.ts';
import { type ControlConnection, openReplica, reportFrom } from '../control-connection.ts';
import { hasBacklog } from '../info-report.ts';
import { REDIS_LIMITS } from '../limits.ts';
import { PING_PERIOD, setCommand, timeFenceSettings } from '../managed-settings.ts';
import { type ActionStep, done, failed, stop, taken } from '../outcome.ts';
import { readSettings } from '../prepare.ts';
import { renewUsersIfBehind } from '../users/renewal.ts';
import { setEach, settingsForPromotion } from './align.ts';
import {
  type ActionContext,
  blackholeAddress,
  grantChange,
  killingUnknown,
  ofIncarnation,
  pause,
  verifyGrants,
} from './context.ts';
import { type ReadAhead, readServer, readsAhead, type ServerReads } from './read-ahead.ts';
import { openWithRoom } from './room.ts';

/**
 * With these settings Redis delays the snapshot, so it does not fork during the brief PSYNC that
 * {@link startBacklog} sends. They are also Redis's defaults, in case the command that restores the old values is
 * lost.
 */
const DELAYED_SYNC = ['repl-diskless-sync', 'yes', 'repl-diskless-sync-delay', '5'] as const;

/**
 * Sends PSYNC as a replica would, and waits until the master has created its replication backlog. It does not wait
 * for the answer to PSYNC, which comes only with a snapshot. A replica that does not announce `capa eof` would make
 * the server write a snapshot file at once.
 */
async function openStream(
  session: ControlConnection,
  replica: ControlConnection,
  timers: TimerPort,
): Promise<ActionStep<null>> {
  const able = await replica.ask(['REPLCONF', 'capa', 'eof', 'capa', 'psync2']);
  if (!able.ok) return able;
  void replica.ask(['PSYNC', '?', '-1']);
  for (let attempt = 0; attempt < REDIS_LIMITS.backlogChecks; attempt += 1) {
    const fields = await session.info(['replication']);
    if (!fields.ok) return fields;
    if (hasBacklog(fields.value)) return taken(null);
    await pause(timers, REDIS_LIMITS.backlogCheckIntervalMs);
  }
  return stop('mismatch', 'notVerified', 'the server did not start a replication stream');
}

const configSet = (settings: ReadonlyMap<string, string>): RedisCommand => [
  'CONFIG',
  'SET',
  ...[...settings].flat(),
];

/**
 * Gives a new master its final replication id, if it has no backlog. A master that never had a replica gets a new
 * replication id when the first one attaches (measured on 7.0.15). The id that is committed to the Raft log has to
 * be the one that the slaves will have, so pollux itself attaches for a moment. It never acknowledges, because its
 * link never gets beyond waiting for a snapshot. It logs in as the server's own replication user, which is free
 * because no server replicates from itself.
 */
async function startBacklog(session: ControlConnection, context: ActionContext): Promise<ActionStep<null>> {
  const fields = await session.info(['replication']);
  if (!fields.ok) return fields;
  if (hasBacklog(fields.value)) return taken(null);
  const before = await readSettings(session, ['repl-diskless-sync', 'repl-diskless-sync-delay']);
  if (!before.ok) return before;
  const username = replicationUser(context.replica);
  const password = derivePassword(context.settings.steeringSecret, context.target, username);
  const opened = await session.transact([
    ['CONFIG', 'SET', ...DELAYED_SYNC],
    ['ACL', 'SETUSER', username, ...replicationRules(password)],
  ]);
  if (!opened.ok) return opened;
  const replica = await openWithRoom(context, session, () =>
    openReplica(context.settings, context.target, username),
  );
  const started = replica.ok ? await openStream(session, replica.value, context.timers) : replica;
  if (replica.ok) replica.value.close();
  const closed = await session.transact([['ACL', 'DELUSER', username], configSet(before.value)]);
  if (!started.ok) return started;
  return closed.ok ? taken(null) : closed;
}

type Promote = Extract<ControlAction, { kind: 'promote' }>;

/**
 * Fails unless the candidate is still as the leader last read it: the same process, fenced, not loading, and at the
 * expected offset or beyond.
 */
function expectCandidate(
  read: ActionStep<ServerReport>,
  action: Promote,
  { settings }: ActionContext,
): ActionStep<null> {
  const same = ofIncarnation(read, action.expectedIncarnation);
  if (!same.ok) return same;
  const report = same.value;
  if (report.loading) return stop('mismatch', 'loading', 'the server is loading its data set');
  if (report.offset < action.minimumOffset) {
    return stop(
      'mismatch',
      'behind',
      `offset is ${report.offset}, at least ${action.minimumOffset} was expected`,
    );
  }
  if (report.follows !== null && report.follows.address !== blackholeAddress(settings.blackhole)) {
    return stop('mismatch', 'notFenced', `it follows ${report.follows.address} and is not fenced`);
  }
  return taken(null);
}

/** Verifies the server's state after the promotion. */
function expectMaster(before: ServerReport, after: ServerReport, action: Promote): ActionStep<null> {
  if (after.role !== 'master')
    return stop('mismatch', 'notVerified', 'it is not a master after its promotion');
  if (after.incarnation !== before.incarnation) return stop('mismatch', 'otherIncarnation', 'it restarted');
  if (after.offset < action.minimumOffset) return stop('mismatch', 'behind', `offset is ${after.offset}`);
  return taken(null);
}

function promotionCommands(
  context: ActionContext,
  action: Promote,
  { users, replicas }: ServerReads,
): readonly RedisCommand[] {
  // A replica that already follows a candidate would acknowledge the first writes of the new epoch.
  const unknownPeers = killingUnknown(replicas, action.members);
  const { removals, additions } = grantChange(context, users, action.members, action.producer);
  return [
    ...removals,
    ...unknownPeers,
    ...additions,
    setCommand([...timeFenceSettings(action.producer.timeFence), ['masteruser', ''], ['masterauth', '']]),
    setCommand([['repl-ping-replica-period', PING_PERIOD.running]]),
    ['CLIENT', 'UNPAUSE'],
    ['REPLICAOF', 'NO', 'ONE'],
  ];
}

/**
 * Runs the promotion's transaction and verifies the result. The verifying reads are pipelined with the transaction,
 * because clients are waiting for a master. Only a server without a backlog is read again, after its backlog was
 * started. `reads` may be as old as a commit, so the candidate is also checked once more, just ahead of the transaction.
 */
async function makeMaster(
  session: ControlConnection,
  context: ActionContext,
  action: Promote,
  reads: ServerReads,
): Promise<ActionStep<ServerReport>> {
  const [justBefore, promoted, granted, fields] = await Promise.all([
    session.report(),
    session.transact(promotionCommands(context, action, reads)),
    verifyGrants(session, action.members, action.producer),
    session.reportFields(),
  ]);
  const wasFit = expectCandidate(justBefore, action, context);
  if (!wasFit.ok) return wasFit;
  if (!promoted.ok) return promoted;
  if (!fields.ok) return fields;
  if (hasBacklog(fields.value)) return granted.ok ? reportFrom(fields.value) : granted;
  const started = await startBacklog(session, context);
  if (!started.ok) return started;
  const grantedStill = await verifyGrants(session, action.members, action.producer);
  return grantedStill.ok ? session.report() : grantedStill;
}

export async function promote(
  context: ActionContext,
  action: Promote,
  ahead: ReadAhead | null,
): Promise<ControlOutcome> {
  const opened = await context.session();
  if (!opened.ok) return failed(opened);
  const session = opened.value;
  const early = await readsAhead(ahead, session);
  const reads = early === null ? await readServer(session) : taken(early);
  if (!reads.ok) return failed(reads);
  const before = reads.value.report;
  const fit = expectCandidate(taken(before), action, context);
  if (!fit.ok) return failed(fit);
  const renewed = await renewUsersIfBehind(context, session, before.incarnation);
  if (!renewed.ok) return failed(renewed);
  const inherited = settingsForPromotion(reads.value.memory, action.inheritance);
  // Commands on one connection run in order, so the settings apply before the promotion without a round trip.
  const [, after] = await Promise.all([
    setEach(session, inherited),
    makeMaster(session, context, action, reads.value),
  ]);
  if (!after.ok) return failed(after);
  const verified = expectMaster(before, after.value, action);
  if (!verified.ok) return failed(verified);
  if (Object.keys(inherited).length === 0) return done(after.value);
  return { kind: 'done', report: after.value, inherited };
}
