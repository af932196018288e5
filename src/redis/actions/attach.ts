/**
 * Makes a replica follow a master, logging in there as its own replication user. The action is done when the
 * server has accepted `REPLICAOF`. Probes show whether the link comes up, which may take a full resync.
 */

import type { ControlAction, ControlOutcome, TimeFence } from '../../core/promotion/control.ts';
import { type ControlConnection, upstreamLogin } from '../control-connection.ts';
import { PING_PERIOD, setCommand, timeFenceSettings } from '../managed-settings.ts';
import { done, failed, stop, taken } from '../outcome.ts';
import { upstreamEndpoint } from '../upstream-addresses.ts';
import { renewUsersIfBehind } from '../users/renewal.ts';
import {
  type ActionContext,
  expectIncarnation,
  grantChange,
  killUnknownClients,
  ofIncarnation,
  transactAndReport,
  verifyGrants,
} from './context.ts';
import { type ReadAhead, readsAhead } from './read-ahead.ts';

type Attach = Extract<ControlAction, { kind: 'attach' }>;

export async function attach(
  context: ActionContext,
  action: Attach,
  ahead: ReadAhead | null,
): Promise<ControlOutcome> {
  const master = upstreamEndpoint(context.target, action.masterAddress);
  if (master === null)
    return failed(stop('refused', 'badAddress', `${action.masterAddress} is not host:port`));
  const opened = await context.session();
  if (!opened.ok) return failed(opened);
  const session = opened.value;
  const reads = await readsAhead(ahead, session);
  const before = ofIncarnation(
    reads === null ? await session.report() : taken(reads.report),
    action.expectedIncarnation,
  );
  if (!before.ok) return failed(before);
  // A master may hold the only copy of acknowledged writes. So it must be fenced, and its offset read, before it
  // follows another server. One that was promoted by hand after a read ahead holds none: its fence refuses writes.
  if (before.value.role === 'master')
    return failed(stop('mismatch', 'isMaster', 'it is a master and not revoked'));
  const renewed = await renewUsersIfBehind(context, session, action.expectedIncarnation);
  if (!renewed.ok) return failed(renewed);
  const report = await transactAndReport(session, [
    upstreamLogin(context.settings, context.target, action.masterAddress),
    ['REPLICAOF', master.host, String(master.port)],
  ]);
  return report.ok ? done(report.value) : failed(report);
}

/** Sets who may replicate from a running master, and which producers' user may write to it. */
type Grant = Extract<ControlAction, { kind: 'grant' }>;

export async function grant(context: ActionContext, action: Grant): Promise<ControlOutcome> {
  const opened = await context.session();
  if (!opened.ok) return failed(opened);
  const session = opened.value;
  // Writers may be waiting for this grant, so it takes two round trips.
  const [expected, users, unknownPeers] = await Promise.all([
    expectIncarnation(session, action.expectedIncarnation),
    session.listUsers(),
    killUnknownClients(session, action.members),
  ]);
  if (!expected.ok) return failed(expected);
  if (!users.ok) return failed(users);
  if (!unknownPeers.ok) return failed(unknownPeers);
  const { removals, additions } = grantChange(context, users.value, action.members, action.producer);
  // Reset the ping period: a leader that died during a switchover may have left the master's pings suspended.
  const settings: (readonly [string, string])[] = [['repl-ping-replica-period', PING_PERIOD.running]];
  const laterFence = action.awaitsJoiner === true ? (action.producer?.timeFence ?? null) : null;
  if (action.producer !== null && laterFence === null)
    settings.push(...timeFenceSettings(action.producer.timeFence));
  const answers = Promise.all([
    session.transact([...removals, ...unknownPeers.value, ...additions, setCommand(settings)]),
    verifyGrants(session, action.members, action.producer),
    session.report(),
  ]);
  if (laterFence !== null) raiseFenceAfterJoin(session, laterFence);
  const [changed, granted, report] = await answers;
  // The joining slave got no replication user, so `min-replicas-to-write` must not be raised. Closing the connection
  // cancels the queued commands.
  if (!changed.ok && laterFence !== null) session.close();
  if (!changed.ok) return failed(changed);
  if (!granted.ok) return failed(granted);
  // Redis closes the links of deleted users only after answering the whole pipeline, so read again.
  const after =
    report.ok && report.value.connectedSlaves > action.members.length ? await session.report() : report;
  return after.ok ? done(after.value) : failed(after);
}

/** How long the master waits for a joining slave to attach. That is enough for a slave that has caught up. */
const JOINS_WITHIN_MS = 300;

/**
 * Sends WAIT followed by the new `min-replicas-to-write`, so that the master applies the setting even if it loses
 * contact with this node now. Later actions queue behind the two commands. Their answers are not awaited, because
 * the joining slave is attached only after this action returns. The next `grant` action confirms the setting.
 */
function raiseFenceAfterJoin(session: ControlConnection, fence: TimeFence): void {
  void session.ask(['WAIT', String(fence.minimumSlaves), String(JOINS_WITHIN_MS)]);
  void session.ask(setCommand(timeFenceSettings(fence)));
}
