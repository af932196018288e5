/**
 * Which of the brokers that were asked afresh, or heard afresh where they cannot be asked, becomes master: the one with
 * the highest last epoch, of these the one with the highest offset. Preference only breaks ties: RocketMQ's own election priority (lower is preferred), then the lower
 * id. The IDC is no tie-breaker: where a master was lost with its IDC its own IDC is not to be had, and an IDC that
 * masters are to stay out of is a matter of stops, which are looked at before.
 */

import type { BrokerSetRequest } from '../context/requests.ts';
import type { BrokerAnswer } from '../context/rocketmq-port.ts';
import { MAX_EPOCH, type SiteName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import { refused } from '../primitives/refusal.ts';
import type { BrokerCandidate, BrokerSet } from '../state/rocketmq/broker-set-state.ts';
import type { BrokerHeartbeat, KnownHeartbeat } from './evidence.ts';
import { closedIdcs } from './records.ts';
import type { SetContext, SetRun } from './set-context.ts';

export type AskedBroker = {
  readonly id: number;
  readonly site: SiteName | null;
  readonly priority: number;
  /** It has a role, by its heartbeats. */
  readonly serves: boolean;
  readonly answer: BrokerAnswer | null;
  /** A heartbeat that may stand in for its answer. `reigns`: it is registered as the master. */
  readonly heard?: Pick<KnownHeartbeat, 'epoch' | 'maxOffset' | 'grows'> & {
    readonly ageMs: number;
    readonly reigns: boolean;
  };
};

export type ReadBroker = {
  readonly id: number;
  readonly site: SiteName | null;
  readonly priority: number;
  readonly epoch: number;
  readonly maxOffset: bigint;
  /** It believes to be the master. */
  readonly reigns: boolean;
  /** Only where its heartbeat was read, for want of an answer. */
  readonly byHeartbeat?: { readonly why: string; readonly ageMs: number; readonly grows: boolean };
};

type ChosenSet = Pick<BrokerSet, 'name' | 'masterEpoch'>;

/** Offsets are signed numbers of 64 bits. */
const MOST_BYTES = 2n ** 63n - 1n;

/**
 * A tier that lost its state is behind by as many elections as its brokers have seen. Whoever is further ahead than any
 * set ever gets talks nonsense; to go above it would use up the epochs that there are, and then nobody can be elected.
 */
const MOST_EPOCHS_AHEAD = 1_000_000;

const isEpoch = (epoch: number): boolean => Number.isInteger(epoch) && epoch >= 0 && epoch < MAX_EPOCH;

/** Whether a broker of that set may be in that epoch. */
export const isEpochOf = ({ masterEpoch }: Pick<BrokerSet, 'masterEpoch'>, epoch: number): boolean =>
  isEpoch(epoch) && epoch <= masterEpoch + MOST_EPOCHS_AHEAD;

/** The highest epoch that any broker of the set was heard in, reachable now or not. */
export const highestHeard = (
  set: Pick<BrokerSet, 'masterEpoch'>,
  heartbeats: readonly (Pick<BrokerHeartbeat, 'epoch'> | null)[],
): number =>
  heartbeats.reduce(
    (highest, said) =>
      said !== null && isEpochOf(set, said.epoch) ? Math.max(highest, said.epoch) : highest,
    0,
  );

/** What a broker's answer proves of its data; a reason where it proves nothing. */
function readAnswer(
  { name, masterEpoch }: ChosenSet,
  { id, site, priority, serves, answer }: AskedBroker,
): ReadBroker | string {
  if (answer === null) return 'it was not asked';
  switch (answer.kind) {
    case 'answered': {
      const { epochs, maxOffset, brokerName } = answer;
      if (brokerName !== null && brokerName !== name)
        return `a broker of ${brokerName} answered in its place`;
      if (epochs === null || maxOffset === null) return 'its answer has no epochs';
      const epoch = epochs.reduce((highest, line) => Math.max(highest, line.epoch), 0);
      // What it says goes into the log: a word that is no epoch or offset must not end the node that repeats it.
      if (!isEpochOf({ masterEpoch }, epoch) || maxOffset < 0n || maxOffset > MOST_BYTES)
        return 'its answer has no epoch or offset that there could be';
      // One that waits for its role after a start answers with the id of its configuration, which may be the master's.
      return { id, site, priority, epoch, maxOffset, reigns: serves && answer.brokerId === 0 };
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

/** By its answer, else by its heartbeat. A broker may hold more than its heartbeat said, and never less. */
function readBroker(set: ChosenSet, asked: AskedBroker): ReadBroker | string {
  const why = readAnswer(set, asked);
  const { id, site, priority, serves, heard } = asked;
  if (typeof why !== 'string' || heard === undefined) return why;
  const { maxOffset, ageMs, grows } = heard;
  // A broker that has never had a role names -1.
  const epoch = Math.max(0, heard.epoch);
  if (!isEpochOf(set, epoch) || maxOffset < 0n || maxOffset > MOST_BYTES) return why;
  const reigns = serves && heard.reigns;
  return { id, site, priority, epoch, maxOffset, reigns, byHeartbeat: { why, ageMs, grows } };
}

function detailOf({ reigns, byHeartbeat }: ReadBroker): string {
  if (byHeartbeat === undefined) return reigns ? 'it reigns' : '';
  const role = reigns ? 'it is registered as the master; ' : '';
  const detail = `${role}by its heartbeat of ${Math.round(byHeartbeat.ageMs)} ms before, because ${byHeartbeat.why}`;
  return detail.slice(0, LIMITS.textCharacters);
}

/** Sorts the better one to the front. `heedEpoch`: of the highest epoch, a broker that reigns goes before all others. */
function byWhatTheyHold(heedEpoch: boolean): (one: ReadBroker, other: ReadBroker) => number {
  return (one, other) => {
    if (one.epoch !== other.epoch) return other.epoch - one.epoch;
    if (heedEpoch && one.reigns !== other.reigns) return one.reigns ? -1 : 1;
    if (one.maxOffset !== other.maxOffset) return one.maxOffset > other.maxOffset ? -1 : 1;
    if (one.priority !== other.priority) return one.priority - other.priority;
    return one.id - other.id;
  };
}

export type Choice = {
  readonly chosen: ReadBroker | null;
  /** Everybody who was asked, with what was read, for the history. */
  readonly candidates: readonly BrokerCandidate[];
  /** Of all who answered, candidates or not. */
  readonly highestEpoch: number;
  readonly read: ReadonlyMap<number, ReadBroker>;
};

/** `eligible`: who may be chosen; the others were asked for what they know. */
export function chooseMaster(
  set: ChosenSet,
  asked: readonly AskedBroker[],
  eligible: (broker: ReadBroker) => boolean,
  heedEpoch: boolean,
): Choice {
  const results = asked.map((broker) => ({ broker, result: readBroker(set, broker) }));
  const read = new Map<number, ReadBroker>();
  for (const { result } of results) if (typeof result !== 'string') read.set(result.id, result);
  const [chosen] = [...read.values()].filter(eligible).sort(byWhatTheyHold(heedEpoch));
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
      detail: detailOf(result),
    };
  });
  const highestEpoch = [...read.values()].reduce((highest, { epoch }) => Math.max(highest, epoch), 0);
  return { chosen: chosen ?? null, candidates, highestEpoch, read };
}

/**
 * The first master of a set that never had one: whoever asks. Nothing was acknowledged by this set yet, but its brokers may
 * have had a life without a controller: one that lives and holds more goes first, and asks as well.
 */
type Asked = Pick<Extract<BrokerSetRequest, { kind: 'electMaster' }>, 'brokerId' | 'designated' | 'by'>;

/** Null where it is proposed. */
export function firstMaster(
  sets: SetContext,
  set: BrokerSet,
  run: SetRun,
  { brokerId, designated, by }: Asked,
  now: Instant,
): ReturnType<typeof refused> | null {
  const broker = brokerId === null ? undefined : set.brokers.get(brokerId);
  if (broker === undefined)
    return refused('notActive', `Broker set ${set.name} has never had a master; none asks.`);
  if (broker.address === '') return refused('brokerNotAlive', `Broker ${broker.id} has not registered yet.`);
  const { id, site } = broker;
  if (!designated) {
    if (site !== null && closedIdcs(sets.context.state()).has(site))
      return refused(
        'automaticStopped',
        `Automatic action is stopped in ${site}, where broker ${id} stands.`,
      );
    const fuller = whoHoldsMore(sets, set, id, now);
    if (fuller !== null)
      return refused('notActive', `Broker ${fuller} of ${set.name} holds more than ${id}, and lives.`);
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

/** By what they last said themselves; who never said anything holds nothing. */
function whoHoldsMore(sets: SetContext, set: BrokerSet, asking: number, now: Instant): number | null {
  const heldBy = (id: number): { readonly epoch: number; readonly maxOffset: bigint } => {
    const broker = set.brokers.get(id);
    const said = broker === undefined ? null : sets.heartbeatOf(sets.refOf(set, broker));
    return { epoch: Math.max(0, said?.epoch ?? 0), maxOffset: said?.maxOffset ?? 0n };
  };
  const own = heldBy(asking);
  for (const broker of set.brokers.values()) {
    if (broker.id === asking || broker.address === '' || !sets.isAlive(sets.refOf(set, broker), now))
      continue;
    const { epoch, maxOffset } = heldBy(broker.id);
    if (epoch > own.epoch || (epoch === own.epoch && maxOffset > own.maxOffset)) return broker.id;
  }
  return null;
}
