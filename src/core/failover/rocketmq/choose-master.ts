/**
 * Chooses a master from the brokers that answered a fresh probe, or sent a fresh heartbeat if they cannot be probed.
 * The highest last epoch wins, then the highest offset. In a tie, a broker that is not ready to be the master comes last, and
 * one with stale consumer offsets before it. Other ties go to the lower RocketMQ election priority, then to the IDC of the old master, because the set's clients are near
 * it, and then to the lower id.
 */

import type { BrokerSetRequest } from '../../leader/requests.ts';
import type { RocketmqProbeAnswer } from '../../leader/rocketmq-port.ts';
import type { BrokerFault } from '../../primitives/broker-fault.ts';
import { MAX_EPOCH, type SiteName } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { sortedBy } from '../../primitives/lists.ts';
import { refused } from '../../primitives/refusal.ts';
import type { Broker, BrokerCandidate, BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import { findingsText, type ReadinessGap, unreadinessOf } from '../../state/rocketmq/readiness.ts';
import { highestPlausibleEpoch, type SetEpochs } from '../../state/rocketmq/restored-epochs.ts';
import type { BrokerHeartbeat, KnownHeartbeat } from './evidence.ts';
import { faultObjection, heardFaultOf } from './objections.ts';
import { closedIdcs } from './records.ts';
import type { SetContext, SetRun } from './set-context.ts';

export type AskedBroker = {
  readonly id: number;
  readonly site: SiteName | null;
  readonly priority: number;
  /** Whether the broker's heartbeats show that it runs as a master or slave, instead of still waiting for a role. */
  readonly serves: boolean;
  readonly answer: RocketmqProbeAnswer | null;
  /** The fault in the broker's newest heartbeat. It counts only for a broker that has not answered. */
  readonly heardFault?: BrokerFault | undefined;
  /** Whether the broker's newest heartbeat announces its stop. */
  readonly isHeardStopping?: boolean;
  /** When the broker last copied its master's consumer offsets, if it reports that. */
  readonly offsetsCopiedAtMs?: number | undefined;
  /** What the broker would lack as the master. */
  readonly gaps?: readonly ReadinessGap[] | undefined;
  /** Set if the broker is known to have every acknowledged message, so that a longer log has only unacknowledged ones more. */
  readonly hasAllAcknowledged?: boolean;
  /**
   * The broker's latest heartbeat, used if it gives no usable answer. `actsAsMaster`: the broker is registered as the master.
   */
  readonly heard?: Pick<KnownHeartbeat, 'epoch' | 'maxOffset' | 'grows'> & {
    readonly ageMs: number;
    readonly actsAsMaster: boolean;
  };
};

export type ProbedBroker = {
  readonly id: number;
  readonly site: SiteName | null;
  readonly priority: number;
  readonly epoch: number;
  readonly maxOffset: bigint;
  /** The broker considers itself the master. */
  readonly actsAsMaster: boolean;
  readonly serves: boolean;
  readonly fault: BrokerFault | null;
  /** The broker has begun an orderly stop. */
  readonly isStopping?: boolean;
  /** Present only if the broker gave no usable answer, and its heartbeat was used instead. */
  readonly byHeartbeat?: { readonly why: string; readonly ageMs: number; readonly grows: boolean };
};

type ChosenSet = Pick<BrokerSet, 'name' | 'master'> &
  SetEpochs & { readonly brokers: ReadonlyMap<number, Pick<Broker, 'site'>> };

/** The largest valid offset. RocketMQ's offsets are signed 64-bit numbers. */
export const MOST_BYTES = 2n ** 63n - 1n;

const isEpoch = (epoch: number): boolean => Number.isInteger(epoch) && epoch >= 0 && epoch < MAX_EPOCH;

/** Whether this epoch is plausible for a broker of the set. */
export const isEpochOf = (set: SetEpochs, epoch: number): boolean =>
  isEpoch(epoch) && epoch <= highestPlausibleEpoch(set);

/** The highest plausible epoch in the heartbeats of the set's brokers, whether they are reachable now or not. */
export const highestHeard = (
  set: SetEpochs,
  heartbeats: readonly (Pick<BrokerHeartbeat, 'epoch'> | null)[],
): number =>
  heartbeats.reduce(
    (highest, said) =>
      said !== null && isEpochOf(set, said.epoch) ? Math.max(highest, said.epoch) : highest,
    0,
  );

/** The epoch and offset in a broker's answer, or the reason why the answer is unusable. */
function readAnswer(
  set: ChosenSet,
  { id, site, priority, serves, answer }: AskedBroker,
): ProbedBroker | string {
  if (answer === null) return 'it was not asked';
  switch (answer.kind) {
    case 'answered': {
      const { epochs, maxOffset, brokerName } = answer;
      if (brokerName !== null && brokerName !== set.name)
        return `a broker of ${brokerName} answered in its place`;
      if (epochs === null || maxOffset === null) return 'its answer has no epochs';
      const epoch = epochs.reduce((highest, line) => Math.max(highest, line.epoch), 0);
      // These values go into a command, so an invalid epoch or offset must be rejected here, before it can crash a node.
      if (!isEpochOf(set, epoch) || maxOffset < 0n || maxOffset > MOST_BYTES)
        return 'its answer has an impossible epoch or offset';
      // A restarted broker that still waits for its role answers with the id from its configuration, which may be 0.
      const actsAsMaster = serves && answer.brokerId === 0;
      const { fault = null, isStopping } = answer;
      return {
        id,
        site,
        priority,
        epoch,
        maxOffset,
        actsAsMaster,
        serves,
        fault,
        ...(isStopping && { isStopping }),
      };
    }
    case 'answeredError':
      return `it answered with error ${answer.code} (${answer.remark})`;
    case 'acknowledged':
      return 'its answer has no epochs';
    case 'refused':
      return `it refuses connections (${answer.error})`;
    case 'disconnected':
      return `it cuts connections (${answer.error})`;
    case 'silent':
      return 'it did not answer';
  }
}

/**
 * A broker's epoch and offset, from its answer or else from its heartbeat; or the reason why neither is usable. The
 * broker may hold more than its heartbeat said, but never less.
 */
function readBroker(set: ChosenSet, asked: AskedBroker): ProbedBroker | string {
  const why = readAnswer(set, asked);
  const { id, site, priority, serves, heard } = asked;
  if (typeof why !== 'string' || heard === undefined) return why;
  const { maxOffset, ageMs, grows } = heard;
  // A broker that has never had a role reports epoch -1.
  const epoch = Math.max(0, heard.epoch);
  if (!isEpochOf(set, epoch) || maxOffset < 0n || maxOffset > MOST_BYTES) return why;
  const actsAsMaster = serves && heard.actsAsMaster;
  const fault = asked.heardFault ?? null;
  return {
    id,
    site,
    priority,
    epoch,
    maxOffset,
    actsAsMaster,
    serves,
    fault,
    ...(asked.isHeardStopping && { isStopping: true }),
    byHeartbeat: { why, ageMs, grows },
  };
}

function detailOf({ actsAsMaster, byHeartbeat }: ProbedBroker): string {
  if (byHeartbeat === undefined) return actsAsMaster ? 'it is the master' : '';
  const role = actsAsMaster ? 'it is registered as the master; ' : '';
  const detail = `${role}by its heartbeat of ${Math.round(byHeartbeat.ageMs)} ms before, because ${byHeartbeat.why}`;
  return detail.slice(0, LIMITS.textCharacters);
}

/** Slaves copy consumer offsets twice a second. One whose last copy is this much older than another's has stale offsets. */
const STALE_OFFSETS_MS = 5_000;

export const offsetsCopiedAtMs = (report: ReturnType<SetContext['plugInReportOf']>): number | undefined =>
  report?.offsetsAgeMs === undefined ? undefined : report.atMs - report.offsetsAgeMs;

/** The ids of the brokers with stale consumer offsets. Their consumers would get more messages a second time. */
export function withStaleOffsets(
  brokers: readonly Pick<AskedBroker, 'id' | 'offsetsCopiedAtMs'>[],
): Set<number> {
  const newestMs = Math.max(...brokers.flatMap((broker) => broker.offsetsCopiedAtMs ?? []));
  const stale = brokers.filter(
    (broker) => newestMs - (broker.offsetsCopiedAtMs ?? newestMs) > STALE_OFFSETS_MS,
  );
  return new Set(stale.map(({ id }) => id));
}

type Order = (one: ProbedBroker, other: ProbedBroker) => number;

/** Sorts the fuller candidate first. With `prefersMaster`, a running master beats the other brokers of its epoch. */
const byWhatTheyHold =
  (prefersMaster: boolean): Order =>
  (one, other) => {
    if (one.epoch !== other.epoch) return other.epoch - one.epoch;
    if (prefersMaster && one.actsAsMaster !== other.actsAsMaster) return one.actsAsMaster ? -1 : 1;
    return Number(other.maxOffset > one.maxOffset) - Number(one.maxOffset > other.maxOffset);
  };

/** Sorts the better of two candidates with the same acknowledged messages first. */
function byFitness(
  set: ChosenSet,
  stale: ReadonlySet<number>,
  unreadiness: (broker: ProbedBroker) => number,
): Order {
  const home = set.master === null ? null : set.brokers.get(set.master)?.site;
  const isHome = ({ site }: ProbedBroker): boolean => site !== null && site === home;
  return (one, other) => {
    if (unreadiness(one) !== unreadiness(other)) return unreadiness(one) - unreadiness(other);
    if (stale.has(one.id) !== stale.has(other.id)) return stale.has(one.id) ? 1 : -1;
    if (one.priority !== other.priority) return one.priority - other.priority;
    if (isHome(one) !== isHome(other)) return isHome(one) ? -1 : 1;
    return one.id - other.id;
  };
}

/** Why the broker would lose a tie. Empty if there is no such reason. */
function weaknessOf({ id, gaps = [] }: AskedBroker, stale: ReadonlySet<number>): string {
  if (gaps.length > 0) return `it ${findingsText(gaps)}`;
  return stale.has(id) ? 'its consumer offsets are stale' : '';
}

export type ElectionChoice = {
  readonly chosen: ProbedBroker | null;
  /** Every broker that was probed, with its result, for the history. */
  readonly candidates: readonly BrokerCandidate[];
  /** The highest epoch among all brokers that were read, eligible or not. */
  readonly highestEpoch: number;
  readonly read: ReadonlyMap<number, ProbedBroker>;
};

/** Chooses the best of the `eligible` brokers. The others were probed only for their epochs and offsets. */
export function chooseMaster(
  set: ChosenSet,
  asked: readonly AskedBroker[],
  eligible: (broker: ProbedBroker) => boolean,
  prefersMaster: boolean,
): ElectionChoice {
  const results = asked.map((broker) => ({ broker, result: readBroker(set, broker) }));
  const read = new Map<number, ProbedBroker>();
  for (const { result } of results) if (typeof result !== 'string') read.set(result.id, result);
  const stale = withStaleOffsets(asked);
  const byId = new Map(asked.map((broker) => [broker.id, broker]));
  const unreadiness = ({ id }: ProbedBroker): number => unreadinessOf(byId.get(id)?.gaps ?? []);
  const fitter = byFitness(set, stale, unreadiness);
  const ranked = [...read.values()].filter(eligible).sort(fitter).sort(byWhatTheyHold(prefersMaster));
  // Under load, two members seldom end at the same offset. Messages that nobody has acknowledged must not decide for
  // a broker that would lock clients out.
  const equals = ranked.filter(
    ({ id, epoch }, index) => index === 0 || (epoch === ranked[0]?.epoch && byId.get(id)?.hasAllAcknowledged),
  );
  // A running master still stores messages of its own, so the member that was probed last would have the longest log.
  const hasRunningMaster = read.get(set.master ?? 0)?.actsAsMaster === true && !prefersMaster;
  const [chosen] = hasRunningMaster ? equals.sort(fitter) : sortedBy(equals, unreadiness);
  const candidates = results.map(({ broker, result }): BrokerCandidate => {
    const { id, site } = broker;
    if (typeof result === 'string')
      return {
        id,
        site,
        epoch: null,
        maxOffset: null,
        chosen: false,
        detail: result.slice(0, LIMITS.textCharacters),
      };
    const { epoch, maxOffset } = result;
    return {
      id,
      site,
      epoch,
      maxOffset,
      chosen: id === chosen?.id,
      detail: (detailOf(result) || weaknessOf(broker, stale)).slice(0, LIMITS.textCharacters),
    };
  });
  const highestEpoch = [...read.values()].reduce((highest, { epoch }) => Math.max(highest, epoch), 0);
  return { chosen: chosen ?? null, candidates, highestEpoch, read };
}

/**
 * Chooses among the members of a set whose master has restarted. Their logs differ only in length, and the master's is
 * the longest unless it has lost unflushed messages. So only a longest log may win, and the master wins a tie.
 * The length of a log with a fault proves nothing.
 */
export function chooseAfterRestart(
  set: ChosenSet,
  asked: readonly AskedBroker[],
  eligible: (broker: ProbedBroker) => boolean,
): ElectionChoice {
  const read = [...chooseMaster(set, asked, eligible, false).read.values()].filter(
    ({ fault }) => fault === null,
  );
  const longest = read.filter((one) => read.every((other) => other.maxOffset <= one.maxOffset));
  const master = longest.find(({ id }) => id === set.master);
  const best = master === undefined ? longest : [master];
  return chooseMaster(
    set,
    asked,
    (broker) => eligible(broker) && best.some(({ id }) => id === broker.id),
    false,
  );
}

type Asked = Pick<
  Extract<BrokerSetRequest, { kind: 'electMaster' }>,
  'brokerId' | 'designated' | 'unsafe' | 'by'
>;

/**
 * Proposes the requesting broker as the first master of a set that never had one, and returns null; or returns a
 * refusal. The set has acknowledged nothing yet, but its brokers may have run without a controller before. So the
 * request is refused if a live broker holds more data. That broker will send its own request.
 */
export function firstMaster(
  sets: SetContext,
  set: BrokerSet,
  run: SetRun,
  { brokerId, designated, unsafe, by }: Asked,
  now: Instant,
): ReturnType<typeof refused> | null {
  const broker = brokerId === null ? undefined : set.brokers.get(brokerId);
  if (broker === undefined)
    return refused(
      'notActive',
      `Broker set ${set.name} has never had a master, and no broker has asked to become it.`,
    );
  if (broker.address === '') return refused('brokerNotAlive', `Broker ${broker.id} has not registered yet.`);
  const { id, site } = broker;
  const objection = unsafe ? null : faultObjection(heardFaultOf(sets, set, broker));
  if (objection !== null)
    return refused('notCaughtUp', `Broker ${id} of ${set.name} cannot be elected: ${objection}.`);
  if (!designated) {
    if (site !== null && closedIdcs(sets.context.state()).has(site))
      return refused('automaticStopped', `Automatic action is stopped in ${site}, the IDC of broker ${id}.`);
    const fuller = whoHoldsMore(sets, set, id, now);
    if (fuller !== null)
      return refused(
        'notActive',
        `Broker ${fuller} of ${set.name} holds more than broker ${id}, and is alive.`,
      );
  }
  sets.propose(
    run,
    {
      type: 'brokerSet.elect',
      name: set.name,
      expectedMasterEpoch: set.masterEpoch,
      masterEpoch: Math.max(set.masterEpoch, highestHeard(set, sets.heartbeatsOf(set))) + 1,
      master: id,
      reason: 'firstMaster',
      unsafe: false,
      recordId: sets.context.newRecordId(),
      by,
      detail: designated ? `broker ${id} was asked for` : `broker ${id} asked first`,
      evidence: [],
      candidates: [{ id, site, epoch: null, maxOffset: null, chosen: true, detail: 'it asked first' }],
      predictedLossBytes: 0n,
      wallMs: now.wallMs,
    },
    now,
  );
  return null;
}

/**
 * The id of a live broker that holds more than the requesting one, by their last heartbeats; null if none does. A
 * broker without a heartbeat counts as empty.
 */
function whoHoldsMore(sets: SetContext, set: BrokerSet, asking: number, now: Instant): number | null {
  const heldBy = (id: number): { readonly epoch: number; readonly maxOffset: bigint } => {
    const broker = set.brokers.get(id);
    const said = broker === undefined ? null : sets.heartbeatOf(sets.refOf(set, broker));
    return { epoch: Math.max(0, said?.epoch ?? 0), maxOffset: said?.maxOffset ?? 0n };
  };
  const own = heldBy(asking);
  for (const broker of set.brokers.values()) {
    if (heardFaultOf(sets, set, broker) !== null) continue;
    if (broker.id === asking || broker.address === '' || !sets.isAlive(sets.refOf(set, broker), now))
      continue;
    const { epoch, maxOffset } = heldBy(broker.id);
    if (epoch > own.epoch || (epoch === own.epoch && maxOffset > own.maxOffset)) return broker.id;
  }
  return null;
}
