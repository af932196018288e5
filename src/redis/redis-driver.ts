/**
 * Watches and controls Redis servers without an agent beside them. One queue for each server keeps actions in
 * order. Once a newer Raft term is known, the actions of all older terms stop, including running ones.
 */

import type { ConnectionOptions } from 'node:tls';
import type { BackgroundTimerPort, ClockPort, DriverPort, TailPort, TimerPort } from '../core/node/ports.ts';
import { unreachable } from '../core/primitives/assert.ts';
import type { ReplicaId } from '../core/primitives/identifiers.ts';
import {
  BLACKHOLE,
  type ControlAction,
  type ControlOutcome,
  type ControlRequest,
  type ControlResult,
} from '../core/promotion/control.ts';
import { restoreUsers, withMarksSaved, withUsersRestored } from './actions/after-restart.ts';
import { align } from './actions/align.ts';
import { attach, grant } from './actions/attach.ts';
import { check } from './actions/check.ts';
import type { ActionContext, Blackhole, DriverSettings } from './actions/context.ts';
import { endingLeftoverHold, evenIfFull, pauseWrites, resumeWrites, revoke } from './actions/fence.ts';
import { checkWithAddress, identify, vetAddress } from './actions/identify.ts';
import { inspect, readGrant } from './actions/inspect.ts';
import { keepTail } from './actions/keep-tail.ts';
import { maintenance } from './actions/maintenance.ts';
import { promote } from './actions/promote.ts';
import { type ReadAhead, readServer } from './actions/read-ahead.ts';
import { chooseLogins, release } from './actions/release.ts';
import { withPlacesFreed } from './actions/room.ts';
import { take } from './actions/take.ts';
import { type OpenConnection, openConnection } from './connections.ts';
import { type ControlConnection, openSession, reportFor, type SessionTarget } from './control-connection.ts';
import { markData, unmarkData } from './data-mark.ts';
import { probeGrant } from './grant-probe.ts';
import { loginsOf, settingsFor } from './group-access.ts';
import { REDIS_LIMITS } from './limits.ts';
import { withCommandsTried } from './needed-commands.ts';
import { type ActionStep, failed, stop } from './outcome.ts';
import { Prober } from './prober.ts';
import { type ReadStream, readStream } from './replication-stream.ts';
import { ServerAccess } from './server-access.ts';
import { withChangedLogins } from './users/changed-logins.ts';

export type RedisDriverOptions = {
  /**
   * The shared secret, read from a file. The passwords of all users that pollux creates are derived from it.
   */
  readonly steeringSecret: string;
  /** Used only to inspect and adopt servers that have no pollux users yet. Without this account, `default` is used. */
  readonly admin: { readonly username: string; readonly password: string } | null;
  /** Password of `default` and of the producers' users; null if applications need none. */
  readonly applicationPassword: string | null;
  readonly tls: ConnectionOptions | null;
  /**
   * Allows sending the operator's login to any declared address, without an operator's request and without
   * TLS.
   */
  readonly trustAddresses?: boolean;
  readonly probeIntervalMs?: number;
  readonly probeTimeoutMs?: number;
  /** An address that refuses connections. A fenced server follows it. */
  readonly blackhole?: Blackhole;
};

/** The part of a pino logger that is used here. */
export type DriverLogger = {
  info(fields: Record<string, unknown>, message: string): void;
  warn(fields: Record<string, unknown>, message: string): void;
};

export type RedisDriverPorts = {
  readonly clock: ClockPort;
  readonly timers: TimerPort;
  /** The timers of probes at a slow pace. The default is `timers`. */
  readonly backgroundTimers?: BackgroundTimerPort;
  readonly logger: DriverLogger;
  /** Opens connections to servers. The default uses real sockets; the simulator passes its own. */
  readonly openConnection?: OpenConnection;
  readonly readStream?: ReadStream;
  /** Stores the unreplicated writes (tails) of old masters. By default they are discarded. */
  readonly tails?: TailPort | undefined;
};

const DEFAULTS = {
  probeIntervalMs: 100,
  probeTimeoutMs: 500,
  blackhole: BLACKHOLE,
} as const;

type HeldSession = {
  readonly identity: string;
  readonly session: ControlConnection;
  /** The target of the newest action. A connection outlives changes of the group's servers and of their IP addresses. */
  target: SessionTarget;
  stopIdling: () => void;
  ahead: ReadAhead | null;
};
type Lane = { waiting: number; tail: Promise<unknown> };

/** What this node knows of the server before the action begins. */
type Known = { readonly prober: Prober; readonly ahead: ReadAhead | null };

function perform(
  context: ActionContext,
  action: ControlAction,
  { prober, ahead }: Known,
): Promise<ControlOutcome> {
  switch (action.kind) {
    case 'identify':
      return identify(context, prober.lastConfigFile(context));
    case 'take':
      return withUsersRestored(context, (restoring) => take(restoring, action));
    case 'revoke':
      return withCommandsTried(context, (trying) =>
        withMarksSaved(trying, () => withUsersRestored(trying, (restoring) => revoke(restoring, action))),
      );
    case 'promote':
      return withPlacesFreed(context, () => promote(context, action, ahead));
    case 'grant':
      return endingLeftoverHold(context, () => grant(context, action));
    case 'attach':
      return attach(context, action, ahead);
    case 'upkeep':
      return maintenance(context, action.task);
    case 'pauseWrites':
      return pauseWrites(context, action.forMs);
    case 'resumeWrites':
      return resumeWrites(context);
    case 'inspect':
      if (action.readGrant === true) return readGrant(context);
      return inspect(context, action.proveWritable ?? false, action.carry, action.servers);
    case 'align':
      return align(context, action);
    case 'check':
      return check(context, action);
    case 'keepTail':
      return keepTail(context, action);
    case 'release':
      return release(withChangedLogins(context), action.order);
    case 'chooseLogins':
      return chooseLogins(withChangedLogins(context), action);
    case 'restoreUsers':
      return restoreUsers(context);
    default:
      return unreachable(action);
  }
}

const isPreflight = (action: ControlAction): boolean =>
  action.kind === 'inspect' && action.readGrant !== true;

/**
 * Performs an action, and where the action calls for it, checks that the address leads to one server and updates
 * the function library that names the data's group (`data-mark.ts`).
 */
async function performWithIdentity(
  context: ActionContext,
  action: ControlAction,
  known: Known,
): Promise<ControlOutcome> {
  const act = () => evenIfFull(context, (acting) => perform(acting, action, known));
  if (isPreflight(action))
    return vetAddress(context, await act(), 'proveWritable' in action && action.proveWritable === true);
  if (action.kind === 'release') await unmarkData(context);
  const outcome = await (action.kind === 'check' ? checkWithAddress(context, act) : act());
  // After a grant that awaits a joining slave, the connection is blocked in WAIT until that slave attaches.
  const isOnMaster =
    (action.kind === 'grant' && action.producer !== null && action.awaitsJoiner !== true) ||
    (action.kind === 'check' && action.master !== null);
  if (isOnMaster && outcome.kind !== 'failed') await markData(context);
  return outcome;
}

/**
 * Runs an action as the temporary user `pollux-visitor`, which leaves any leader's control connection open. The
 * connection is opened on first use and closed with the action.
 */
async function performAsVisitor(
  context: ActionContext,
  action: ControlAction,
  known: Known,
): Promise<ControlOutcome> {
  const visit: { opening?: Promise<ActionStep<ControlConnection>> } = {};
  const session = () => {
    visit.opening ??= openSession(context.settings, context.target);
    return visit.opening;
  };
  const outcome = await performWithIdentity({ ...context, session }, action, known);
  const opened = await visit.opening;
  if (opened?.ok === true) opened.value.close();
  return outcome;
}

/**
 * Caches one open control connection per server. It is reused only for the same term, path, replica, accounts
 * version and tier.
 */
function createSessionHolder(timers: TimerPort) {
  const held = new Map<string, HeldSession>();
  const drop = (key: string): void => {
    const entry = held.get(key);
    if (entry === undefined) return;
    entry.stopIdling();
    entry.session.close();
    held.delete(key);
  };
  const startIdling = (key: string): (() => void) => timers.after(REDIS_LIMITS.handIdleMs, () => drop(key));
  return {
    close: () => [...held.keys()].forEach(drop),
    /** Pings the cached connection. One that does not answer closes itself, so the next action does not wait for it. */
    test: (address: string): void => void held.get(address)?.session.ask(['PING']),
    readAhead: (address: string, nowMs: number): void => {
      const entry = held.get(address);
      if (entry === undefined) return;
      entry.ahead = { session: entry.session, sentMs: nowMs, reads: readServer(entry.session) };
    },
    /** Every action calls this, because any of them may outdate the reads. */
    takeReadAhead: (address: string, nowMs: number): ReadAhead | null => {
      const entry = held.get(address);
      if (entry?.ahead == null) return null;
      const { ahead } = entry;
      entry.ahead = null;
      return nowMs - ahead.sentMs <= REDIS_LIMITS.readAheadValidMs ? ahead : null;
    },
    take: async (settings: DriverSettings, target: SessionTarget) => {
      const key = target.address;
      const entry = held.get(key);
      const identity = [
        target.term,
        target.path,
        target.group,
        target.replica,
        target.version,
        target.tier?.id,
      ].join(' ');
      if (entry?.identity === identity && entry.session.isOpen()) {
        entry.stopIdling();
        entry.stopIdling = startIdling(key);
        entry.target = target;
        return { ok: true, value: entry.session } as const;
      }
      drop(key);
      const opened = await openSession(settings, target);
      if (!opened.ok) return opened;
      const session: ControlConnection = {
        ...opened.value,
        report: async () => reportFor(added.target, await session.reportFields()),
      };
      const added: HeldSession = { session, target, identity, stopIdling: startIdling(key), ahead: null };
      held.set(key, added);
      return { ok: true, value: session } as const;
    },
  };
}

export const settingsFrom = (options: RedisDriverOptions): DriverSettings => ({
  steeringSecret: options.steeringSecret,
  tls: options.tls,
  trustAddresses: options.trustAddresses ?? false,
  ...loginsOf(options.admin, options.applicationPassword),
  blackhole: options.blackhole ?? DEFAULTS.blackhole,
});

/** The server that a request targets, with its account settings. */
function serverOf({ target: { accounts, ...server }, action }: ControlRequest, wallMs: number) {
  const { version, fileVersion, upstreams, users, usersIn = 'unknown', marksRoom, access } = accounts;
  const isRequested =
    action.kind === 'inspect' ||
    ('isRequested' in action && action.isRequested) ||
    wallMs < (accounts.requestedUntilWallMs ?? 0);
  const known = {
    ...server,
    version,
    fileVersion,
    upstreams,
    isRequested,
    users,
    usersIn,
    marksRoom,
    access,
  };
  if (accounts.tier === undefined) return { ...known, isVisit: false };
  const tier = action.kind === 'take' ? ({ ...accounts.tier, claim: 'adoption' } as const) : accounts.tier;
  return { ...known, tier, isVisit: action.kind === 'identify' || action.kind === 'inspect' };
}

function logOutcome(
  logger: DriverLogger,
  request: ControlRequest,
  outcome: ControlOutcome,
  tookMs: number,
): void {
  const { group, replica, address } = request.target;
  const fields = { group, replica, address, action: request.action.kind, term: request.term, tookMs };
  // An unknown server is identified repeatedly for as long as it holds the address. Only its alert is logged.
  if (request.action.kind === 'identify') return;
  if (outcome.kind === 'failed')
    logger.warn({ ...fields, reason: outcome.reason, detail: outcome.detail }, 'control action failed');
  else logger.info(fields, 'control action done');
}

/** Runs the actions on one server in their order. */
function queuedByServer(run: (request: ControlRequest) => Promise<ControlOutcome>): typeof run {
  const lanes = new Map<string, Lane>();
  return (request: ControlRequest): Promise<ControlOutcome> => {
    // The key is the address, because a server may be released from one group while another one declares it.
    const key = request.target.address;
    const lane = lanes.get(key) ?? { waiting: 0, tail: Promise.resolve() };
    if (lane.waiting >= REDIS_LIMITS.controlActionsWaitingPerServer) {
      return Promise.resolve(
        failed(stop('refused', 'overloaded', `${lane.waiting} actions wait for this server`)),
      );
    }
    lane.waiting += 1;
    lanes.set(key, lane);
    const outcome = lane.tail.then(() => run(request));
    const leave = (): void => {
      lane.waiting -= 1;
      if (lane.waiting === 0) lanes.delete(key);
    };
    // A failed action rejects for its own caller only. The actions queued after it still run.
    lane.tail = outcome.then(leave, leave);
    return outcome;
  };
}

/** `control` never rejects. The detail of every outcome starts with a stable code. */
export function createRedisDriver(options: RedisDriverOptions, ports: RedisDriverPorts): DriverPort {
  const settings = settingsFrom(options);
  const { clock, timers } = ports;
  const access = new ServerAccess(settings, { openConnection, ...ports });
  const streams = { tails: ports.tails ?? null, readStream: ports.readStream ?? readStream };
  const sessions = createSessionHolder(timers);
  let newestTerm = 0;
  let closed = false;
  const prober = new Prober(
    {
      ...settings,
      probeIntervalMs: options.probeIntervalMs ?? DEFAULTS.probeIntervalMs,
      probeTimeoutMs: options.probeTimeoutMs ?? DEFAULTS.probeTimeoutMs,
    },
    { ...ports, openConnection: access.openForProbe, onReconnected: sessions.test },
  );

  const run = async (request: ControlRequest): Promise<ControlOutcome> => {
    const target = {
      ...serverOf(request, clock.now().wallMs),
      term: request.term,
      path: request.path,
      openConnection: access.openNew,
      openStanding: access.openForSession,
      isCurrent: () => !closed && request.term >= newestTerm,
    };
    if (!target.isCurrent()) {
      const detail = `term ${newestTerm} has superseded this action's term ${request.term}`;
      return failed(stop('superseded', 'superseded', detail));
    }
    const replica: ReplicaId = request.target.replica;
    const ofGroup = settingsFor(settings, request.target);
    const session = () => sessions.take(ofGroup, target);
    const startedMs = clock.now().monotonicMs;
    const { group } = request.target;
    const { action } = request;
    const context = { settings: ofGroup, target, group, replica, timers, session, ...streams };
    const known = { prober, ahead: sessions.takeReadAhead(target.address, startedMs) };
    const outcome = await (target.isVisit ? performAsVisitor : performWithIdentity)(context, action, known);
    const endedMs = clock.now().monotonicMs;
    logOutcome(ports.logger, request, outcome, endedMs - startedMs);
    if (outcome.kind === 'done' && action.kind === 'revoke' && !action.prepare)
      sessions.readAhead(target.address, endedMs);
    if (outcome.kind === 'done' && action.kind !== 'upkeep')
      prober.changed(request.target, action.kind === 'attach');
    return outcome;
  };

  const enqueue = queuedByServer(run);

  return {
    watch: (targets) => {
      const servers = targets.filter((target) => target.kind === 'redis');
      access.watch(servers);
      prober.watch(servers);
    },
    watchMore: (targets) => {
      access.watchMore(targets);
      prober.watchMore(targets);
    },
    pace: (paces) => prober.pace(paces),
    loseSites: (sites) => prober.loseSites(sites),
    onObservation: (handler) => prober.onObservation((observation) => handler(access.observed(observation))),
    probeFresh: async (target, timeoutMs) =>
      target.readsGrant
        ? probeGrant(settingsFor(settings, target), access.openNew, target, timeoutMs)
        : access.observed(await prober.probeFresh(target, timeoutMs)),
    probeEarly: (ref) => prober.probeEarly(ref),
    control: async (request): Promise<ControlResult> => {
      newestTerm = Math.max(newestTerm, request.term);
      const { group, replica } = request.target;
      const outcome = await enqueue(request);
      return { steerId: request.steerId, term: request.term, ref: { group, replica }, outcome };
    },
    close: async () => {
      closed = true;
      prober.close();
      access.watch([]);
      sessions.close();
    },
  };
}
