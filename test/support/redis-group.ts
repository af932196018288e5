/** Managed Redis servers and a driver that controls them, for tests that need more than one action. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { inspect } from 'node:util';
import type { ServerReport } from '../../src/core/detection/evidence.ts';
import type { DriverPort, TailPort } from '../../src/core/node/ports.ts';
import {
  epoch,
  parseGroupKey,
  type ReplicaId,
  replicaId,
  term,
} from '../../src/core/primitives/identifiers.ts';
import type { ControlAction, ControlOutcome, ControlTarget } from '../../src/core/promotion/control.ts';
import { systemTimers } from '../../src/platform/clock.ts';
import { type OpenConnection, openConnection } from '../../src/redis/connections.ts';
import { createRedisDriver, type RedisDriverOptions } from '../../src/redis/redis-driver.ts';
import { eventually } from './eventually.ts';
import { FIRST_ACCOUNTS } from './first-accounts.ts';
import { type RedisServer, type RedisServerOptions, startRedis } from './redis-server.ts';

export const STEERING_SECRET = 'a steering secret for tests only';
export const GROUP = parseGroupKey('main/orders-a');

export const systemClock = { now: () => ({ monotonicMs: performance.now(), wallMs: Date.now() }) };
const silentLogger = { info: () => undefined, warn: () => undefined };

export function createTestDriver(
  t: TestContext,
  options: Partial<RedisDriverOptions> = {},
  tails?: TailPort,
  open: OpenConnection = openConnection,
): DriverPort {
  const driver = createRedisDriver(
    { steeringSecret: STEERING_SECRET, admin: null, applicationPassword: null, tls: null, ...options },
    {
      clock: systemClock,
      timers: systemTimers,
      logger: silentLogger,
      openConnection: open,
      ...(tails === undefined ? {} : { tails }),
    },
  );
  t.after(() => driver.close());
  return driver;
}

/** A server that stops with the test. */
export async function serverFor(t: TestContext, options: RedisServerOptions = {}): Promise<RedisServer> {
  const server = await startRedis(options);
  t.after(() => server.stop());
  return server;
}

export const targetOf = (server: RedisServer, id: string): ControlTarget => ({
  group: GROUP,
  replica: replicaId(id),
  address: server.address,
});

let lastControlId = 0;
export async function control(
  driver: DriverPort,
  target: ControlTarget,
  action: ControlAction,
  controlTerm = 1,
  path = 0,
): Promise<ControlOutcome> {
  lastControlId += 1;
  const steerId = lastControlId;
  const { accounts = FIRST_ACCOUNTS } = target;
  const request = { steerId, term: term(controlTerm), path, target: { ...target, accounts }, action };
  const result = await driver.control(request);
  assert.equal(result.steerId, steerId);
  return result.outcome;
}

/** The report of an action that has to succeed. */
export async function controlDone(
  driver: DriverPort,
  target: ControlTarget,
  action: ControlAction,
  controlTerm = 1,
): Promise<ServerReport> {
  const outcome = await control(driver, target, action, controlTerm);
  assert.equal(outcome.kind, 'done', inspect(outcome));
  if (outcome.kind !== 'done' || outcome.report === null)
    throw new Error('an action that is done has a report');
  return outcome.report;
}

export type ManagedGroup = {
  readonly driver: DriverPort;
  readonly master: RedisServer;
  readonly slaves: readonly RedisServer[];
  readonly masterTarget: ControlTarget;
  readonly slaveTargets: readonly ControlTarget[];
  readonly memberIds: readonly ReplicaId[];
  /** What the promotion reported, before any slave was attached. */
  readonly promoted: ServerReport;
};

/** One master `m` and slaves `r1`, `r2`, ...: prepared, promoted, attached, links up, producers' user `w-1`. */
export async function managedGroup(
  t: TestContext,
  options: {
    readonly slaves?: number;
    readonly driver?: Partial<RedisDriverOptions>;
    readonly tails?: TailPort;
    /** Further lines of every server's file. */
    readonly config?: readonly string[];
  } = {},
): Promise<ManagedGroup> {
  const driver = createTestDriver(t, options.driver, options.tails);
  const count = options.slaves ?? 2;
  // A replica that syncs at once saves every test the default wait for more replicas.
  const config = ['repl-diskless-sync-delay 0', ...(options.config ?? [])];
  const servers = await Promise.all(Array.from({ length: count + 1 }, () => serverFor(t, { config })));
  const [master, ...slaves] = servers;
  if (master === undefined) throw new Error('a group has a master');
  const masterTarget = targetOf(master, 'm');
  const slaveTargets = slaves.map((server, index) => targetOf(server, `r${index + 1}`));
  const memberIds = slaveTargets.map((target) => target.replica);
  const revoke = { kind: 'revoke', killClients: false, prepare: true } as const;
  const reports = await Promise.all(
    [masterTarget, ...slaveTargets].map((target) => controlDone(driver, target, revoke)),
  );
  const [masterReport, ...slaveReports] = reports;
  if (masterReport === undefined) throw new Error('every server answers with a report');
  const promoted = await controlDone(driver, masterTarget, {
    kind: 'promote',
    epoch: epoch(1),
    expectedIncarnation: masterReport.incarnation,
    minimumOffset: masterReport.offset,
    members: memberIds,
    producer: { syncSetVersion: 1, timeFence: null },
  });
  // One after the other: a replica that asks while another one's snapshot is under way waits a second for its own.
  for (const [index, target] of slaveTargets.entries()) {
    const report = slaveReports[index];
    if (report === undefined) throw new Error('every server answers with a report');
    await controlDone(driver, target, {
      kind: 'attach',
      expectedIncarnation: report.incarnation,
      masterAddress: master.address,
    });
    await reportOf(driver, target, (found) => found.follows?.linkUp === true);
  }
  return { driver, master, slaves, masterTarget, slaveTargets, memberIds, promoted };
}

/** A fresh probe's report, when it is as wanted. */
export async function reportOf(
  driver: DriverPort,
  target: ControlTarget,
  wanted: (report: ServerReport) => boolean = () => true,
): Promise<ServerReport> {
  return eventually('the server reports what is wanted', async () => {
    const { outcome } = await driver.probeFresh(target, 1_000);
    if (outcome.kind === 'answered' && wanted(outcome.report)) return outcome.report;
    throw new Error(inspect(outcome, { depth: 5 }));
  });
}
