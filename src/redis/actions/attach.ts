/**
 * Lets a replica follow a master as its own user there. The action is done when the server accepted the order. Probes
 * show whether the link comes up, which may take a full resync.
 */

import type { SteerAction, SteerOutcome } from '../../core/promotion/steering.ts';
import { parseAddress } from '../connections.ts';
import { PING_PERIOD, setCommand, timeFenceSettings } from '../managed-settings.ts';
import { done, failed, stop } from '../outcome.ts';
import { upstreamLogin } from '../steering-session.ts';
import { renewUsersIfBehind } from '../users/renewal.ts';
import {
  type ActionContext,
  expectIncarnation,
  grantChange,
  killStrangers,
  transactAndReport,
  verifyGrants,
} from './context.ts';

type Attach = Extract<SteerAction, { kind: 'attach' }>;

export async function attach(context: ActionContext, action: Attach): Promise<SteerOutcome> {
  const master = parseAddress(action.masterAddress);
  if (master === null)
    return failed(stop('refused', 'badAddress', `${action.masterAddress} is not host:port`));
  const opened = await context.session();
  if (!opened.ok) return failed(opened);
  const session = opened.value;
  const before = await expectIncarnation(session, action.expectedIncarnation);
  if (!before.ok) return failed(before);
  // A master's tail may be the only copy of acknowledged writes. So it is revoked and read before it follows anybody.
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
type Grant = Extract<SteerAction, { kind: 'grant' }>;

export async function grant(context: ActionContext, action: Grant): Promise<SteerOutcome> {
  const opened = await context.session();
  if (!opened.ok) return failed(opened);
  const session = opened.value;
  const expected = await expectIncarnation(session, action.expectedIncarnation);
  if (!expected.ok) return failed(expected);
  const users = await session.askForStrings(['ACL', 'USERS']);
  if (!users.ok) return failed(users);
  const strangers = await killStrangers(session, action.members);
  if (!strangers.ok) return failed(strangers);
  const { removals, additions } = grantChange(context, users.value, action.members, action.producer);
  // A leader that died during a planned move left the master without pings.
  const settings: (readonly [string, string])[] = [['repl-ping-replica-period', PING_PERIOD.running]];
  if (action.producer !== null) settings.push(...timeFenceSettings(action.producer.timeFence));
  const changed = await session.transact([
    ...removals,
    ...strangers.value,
    ...additions,
    setCommand(settings),
  ]);
  if (!changed.ok) return failed(changed);
  const granted = await verifyGrants(session, action.members, action.producer);
  if (!granted.ok) return failed(granted);
  const report = await session.report();
  return report.ok ? done(report.value) : failed(report);
}
