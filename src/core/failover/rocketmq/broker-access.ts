/**
 * Finds brokers that send heartbeats but cannot be probed, because they refuse the request or no node reaches them.
 * Their sets still fail over, based on heartbeats, but more slowly. The leader probes every broker periodically, so
 * that an alert reveals the problem before a failover does. No election depends on these checks.
 *
 * Each probe opens a connection. So the checks also find a master that no longer accepts any, which is an outage.
 */

import { aboutBrokerSet } from '../../alerts/subject.ts';
import type { Context } from '../../leader/context.ts';
import { hasAnswered, type RocketmqProbeAnswer } from '../../leader/rocketmq-port.ts';
import { durationText } from '../../primitives/figure-text.ts';
import type { GroupKey, NodeName } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { firstNames } from '../../primitives/lists.ts';
import type { Broker, BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import type { Access, BrokerProbeObstacle, SetContext, SetRun } from './set-context.ts';

/** The probe timeout. It is generous, because nothing waits for the probe and a busy broker should not raise an alert. */
const ANSWER_MS = 2_000;
/** Pauses between two checks of one broker. Each check leaves a line in the broker's log. */
const PAUSE_MS = { answers: 60_000, doubted: 2_000, hindered: 10_000 } as const;
/** The pause after a master's answer. It grows with the number of sets, which bounds the leader's checks a second. */
const MASTER_PAUSE_MS = { least: 5_000, perSet: 30 } as const;
/** Checks in a row that have to fail for an alert. */
const FAILURES_FOR_ALERT = 2;
/** No check starts while this many requests to brokers, of any kind, are in flight. */
const MOST_QUESTIONS_OUT = 32;
/** The maximum number of brokers that one alert names. */
const BROKERS_NAMED = 3;

const ACCESS_CAUSES = ['brokerRefuses', 'brokerUnreachable'] as const;

/**
 * Whether an alert says that pollux cannot probe some broker of this set. Works on every node, because the leader
 * shares its alerts.
 */
export const hasUnaskableBrokers = ({ alerts }: Context, set: GroupKey): boolean =>
  ACCESS_CAUSES.some((cause) => alerts.find(cause, aboutBrokerSet(set)) !== null);

/** Why this broker cannot be probed, once enough checks have failed for an alert; otherwise null. */
export function knownObstacle({ access }: SetRun, id: number): BrokerProbeObstacle | null {
  const { failures = 0, obstacle = null } = access.get(id) ?? {};
  return failures >= FAILURES_FOR_ALERT ? obstacle : null;
}

/**
 * Since when the broker has accepted no connection, although it sends heartbeats. A broker that has never answered may
 * be behind NAT or a firewall that lets its clients pass. So it counts only with `wasReported`, which says that an earlier
 * leader has found this outage.
 */
export function closedToClientsSinceMs(
  { context }: SetContext,
  access: Access | undefined,
  wasReported: boolean,
  now: Instant,
): number | null {
  if (access === undefined || access.failures === 0) return null;
  const { answered, unansweredSinceMs } = access;
  const hasProvenPath = answered !== null && (answered.via === null || context.hears(answered.via, now));
  return hasProvenPath || wasReported ? unansweredSinceMs : null;
}

function nextCheckMs(
  sets: SetContext,
  set: BrokerSet,
  broker: Broker,
  { nextMs, answered, failures }: Access,
): number {
  const isUnderWay = nextMs === Number.POSITIVE_INFINITY;
  if (broker.id !== set.master || answered === null || failures > 0 || isUnderWay) return nextMs;
  const { least, perSet } = MASTER_PAUSE_MS;
  return Math.min(nextMs, answered.atMs + Math.max(least, perSet * sets.context.state().brokerSets.size));
}

/** Why the probe with this answer failed; null if a broker of this set answered. */
function obstacleOf(set: BrokerSet, answer: RocketmqProbeAnswer): BrokerProbeObstacle | null {
  const unreachable = (detail: string): BrokerProbeObstacle => ({ cause: 'brokerUnreachable', detail });
  switch (answer.kind) {
    case 'acknowledged':
      return null;
    case 'answered':
      return (answer.brokerName ?? set.name) === set.name
        ? null
        : unreachable(`a broker of ${answer.brokerName} answers there`);
    case 'answeredError':
      return { cause: 'brokerRefuses', detail: `error ${answer.code}, ${answer.remark}` };
    case 'disconnected':
      return {
        cause: 'brokerRefuses',
        detail: 'it ends the connection, which happens when only one side speaks TLS',
      };
    case 'refused':
      return unreachable('connections are refused');
    case 'silent':
      return unreachable(
        answer.waitedMs > 0
          ? 'no answer'
          : 'the nodes do not dial it, or a certificate is rejected; see their logs',
      );
  }
}

const wasSent = (answer: RocketmqProbeAnswer): boolean => answer.kind !== 'silent' || answer.waitedMs > 0;

/** A broker that has been away may return with other settings, such as TLS. It is checked again at once. */
function forgetAnswer(access: Access): void {
  access.answered = null;
  if (access.nextMs !== Number.POSITIVE_INFINITY) access.nextMs = 0;
}

/** Starts the checks that are due, and raises or clears the set's alerts according to the finished ones. */
export function watchAccess(sets: SetContext, set: BrokerSet, run: SetRun, now: Instant): void {
  for (const [id, { address }] of run.access)
    if (set.brokers.get(id)?.address !== address) run.access.delete(id);
  for (const broker of set.brokers.values()) {
    const access = run.access.get(broker.id);
    if (access?.answered != null && !sets.isHeard(set, sets.refOf(set, broker), now)) forgetAnswer(access);
    const isIdle =
      access === undefined ||
      (access.failed === null && now.monotonicMs >= nextCheckMs(sets, set, broker, access));
    if (access?.failed != null) heedFailure(sets, set, broker, access, now);
    else if (isIdle && sets.asks.size < MOST_QUESTIONS_OUT) beginCheck(sets, set, run, broker, now);
  }
  for (const cause of ACCESS_CAUSES) {
    const hindered = [...run.access]
      .filter(([id]) => knownObstacle(run, id)?.cause === cause)
      .sort(([one], [other]) => one - other);
    const message = hindered.length === 0 ? null : accessMessage(sets, set, cause, hindered);
    sets.context.alerts.set(cause, aboutBrokerSet(set.key), message, now);
  }
}

/**
 * Starts a check of one broker, provided that it keeps sending heartbeats. Anyone can register an arbitrary address
 * once.
 */
function beginCheck(sets: SetContext, set: BrokerSet, run: SetRun, broker: Broker, now: Instant): void {
  const ref = sets.refOf(set, broker);
  if (sets.periodsOf(ref)?.heartbeatMs == null || !sets.isHeard(set, ref, now)) return;
  const before = run.access.get(broker.id);
  const access: Access = before ?? {
    address: broker.address,
    nextMs: 0,
    failed: null,
    failures: 0,
    obstacle: null,
    answered: null,
    unansweredSinceMs: null,
  };
  access.nextMs = Number.POSITIVE_INFINITY;
  run.access.set(broker.id, access);
  const question = { address: broker.address, ask: { kind: 'probe' }, timeoutMs: ANSWER_MS } as const;
  const answers: RocketmqProbeAnswer[] = [];
  const tryPaths = (
    [via = null, ...others]: readonly (NodeName | null)[],
    found: BrokerProbeObstacle | null,
    at: Instant,
  ) => {
    const isAsked = sets.asks.ask(question, via, at, (answer, then) => {
      const obstacle = obstacleOf(set, answer);
      answers.push(answer);
      if (hasAnswered(answer)) {
        access.answered = { atMs: then.monotonicMs, via };
        access.unansweredSinceMs = null;
      }
      if (obstacle === null) {
        Object.assign(access, { failures: 0, obstacle, nextMs: then.monotonicMs + PAUSE_MS.answers });
        return;
      }
      // Prefer a refusal as the reason: it says more than a timeout at a node that has no route to the broker.
      const telling = found === null || obstacle.cause === 'brokerRefuses' ? obstacle : found;
      if (others.length > 0) {
        tryPaths(others, telling, then);
        return;
      }
      access.failed = { obstacle: telling, atMs: then.monotonicMs };
      const isUnanswered = !answers.some(hasAnswered) && answers.some(wasSent);
      access.unansweredSinceMs = isUnanswered ? (access.unansweredSinceMs ?? now.monotonicMs) : null;
    });
    if (!isAsked) access.nextMs = at.monotonicMs + PAUSE_MS.doubted;
  };
  tryPaths([null, ...sets.pathsTo(ref, now)], null, now);
}

/** A failed check counts only once a heartbeat has followed it, because a dead or stalled broker fails the check too. */
function heedFailure(sets: SetContext, set: BrokerSet, broker: Broker, access: Access, now: Instant): void {
  const ref = sets.refOf(set, broker);
  const { failed } = access;
  if (failed === null) return;
  if ((sets.heartbeatOf(ref)?.atMs ?? Number.NEGATIVE_INFINITY) > failed.atMs) {
    access.failures += 1;
    access.obstacle = failed.obstacle;
  } else if (sets.isHeard(set, ref, now)) return;
  access.failed = null;
  // The end of an outage has to be noticed soon.
  const isOutage = broker.id === set.master && access.answered !== null && access.unansweredSinceMs !== null;
  const isDoubted = access.failures < FAILURES_FOR_ALERT || isOutage;
  access.nextMs = now.monotonicMs + (isDoubted ? PAUSE_MS.doubted : PAUSE_MS.hindered);
}

const REMEDIES: Readonly<Record<BrokerProbeObstacle['cause'], string>> = {
  brokerRefuses:
    "Unless the broker has a new store and only lacks its users, give the nodes the brokers' credentials and TLS settings under 'rocketmq' in their configuration.",
  brokerUnreachable:
    'Open brokerIP1:listenPort to the nodes, or set brokerIP1 to an address that they reach. If the nodes have rocketmq.brokerRanges, that list has to include brokerIP1. Until then controllerAddr has to name all nodes.',
};

function accessMessage(
  sets: SetContext,
  set: BrokerSet,
  cause: BrokerProbeObstacle['cause'],
  hindered: readonly (readonly [number, Access])[],
): string {
  const named = hindered.slice(0, BROKERS_NAMED).map(([id, { address }]) => `${id} (${address})`);
  const who = `${hindered.length === 1 ? 'broker' : 'brokers'} ${firstNames(named, BROKERS_NAMED, hindered.length)} of broker set ${set.name}`;
  const what = cause === 'brokerRefuses' ? `The nodes are refused by ${who}` : `No node reaches ${who}`;
  const why = (hindered[0]?.[1].obstacle?.detail ?? '').replace(/\.$/, '');
  const pollMs = Math.max(...hindered.map(([, access]) => sets.rolePollMs(sets.refOf(set, access))));
  return (
    `${what}: ${why}. The set still fails over, by heartbeats and within its sync state set. ` +
    `But a broker learns its role only when it asks, every ${durationText(pollMs)}: failovers take that much longer, ` +
    `a replaced master takes writes that much longer, and drills do not move the set. ${REMEDIES[cause]}`
  );
}
