/**
 * Notifies every broker of a set of its master, including the old master (NOTIFY_BROKER_ROLE_CHANGED, 1008). The notice
 * is a request, sent through any node that reaches the broker. It is retried with growing pauses until the broker
 * acknowledges it or another epoch is committed. A new leader sends it again, which is harmless: a broker acts only on
 * an epoch above its own.
 *
 * An old master that returns and still considers itself the master is first left to poll for its role
 * (GET_REPLICA_INFO, 1004). The listener answers with a sync state set that can never be complete, which stops it from
 * acknowledging. If it were notified at once, it would disconnect its slaves, and brokers newer than 5.3.3 then treat
 * all messages that wait for slaves as fully acknowledged.
 */

import { CONFIRMATION_PROBE_MS } from '../../detection/evidence.ts';
import type { BrokerAsk, RocketmqProbeAnswer } from '../../leader/rocketmq-port.ts';
import type { GroupName } from '../../primitives/identifiers.ts';
import { type Instant, pauseMs } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { claimsToBeMaster } from '../../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import { brokerKey } from './evidence.ts';
import { hasLostItsLog, hasTakenMasterRole } from './master-role.ts';
import { noteRoleTaken, recordOf } from './records.ts';
import type { SetContext, SetRun, Telling } from './set-context.ts';

/**
 * The timeout of a notice. A broker answers only after its role change, for which a master waits until its consume
 * queues catch up.
 */
const ROLE_CHANGE_MS = 10_000;
/** The shorter timeout of a role notice, for a broker that has not been in contact lately. */
const UNHEARD_MS = 2_000;
/**
 * Pauses between attempts to notify a broker, once it was tried directly and through every node. They double each time.
 */
const PAUSE_MS = { first: 500, longest: 10_000 } as const;

const PROBE: BrokerAsk = { kind: 'probe' };
/** The broker id that a master reports. */
const MASTER_BROKER_ID = 0;
/** How much longer than a broker's polling interval to wait for it to fetch its role. */
const ASKS_ITSELF_SLACK_MS = 1_000;

const newTelling = (looks: boolean): Telling => ({
  looks,
  notBeforeMs: 0,
  done: false,
  out: false,
  failures: 0,
  wasHeard: false,
  triedAtMs: 0,
  nextMs: 0,
});

export function tellRoles(sets: SetContext, set: BrokerSet, run: SetRun, now: Instant): void {
  const master = set.master === null ? undefined : set.brokers.get(set.master);
  if (master === undefined || master.address === '') return;
  const ask: BrokerAsk = {
    kind: 'changeRole',
    masterAddress: master.address,
    masterBrokerId: master.id,
    masterEpoch: set.masterEpoch,
    syncStateSet: set.syncStateSet,
    syncStateSetEpoch: set.syncStateSetEpoch,
  };
  for (const broker of set.brokers.values()) {
    if (broker.address === '') continue;
    let telling = run.tellings.get(broker.id);
    if (telling === undefined) {
      telling = newTelling(mayBeBack(sets, set, run, broker, now));
      run.tellings.set(broker.id, telling);
    }
    if (!telling.done && !telling.out && isDue(sets, set, broker, telling, now))
      tell(sets, set, run, broker, telling, ask, now);
  }
}

/**
 * Whether the broker may be an old master that missed the election. False for a master that was in contact when it was
 * replaced.
 */
function mayBeBack(
  sets: SetContext,
  set: BrokerSet,
  { isFresh }: SetRun,
  broker: Broker,
  { monotonicMs }: Instant,
): boolean {
  const ref = sets.refOf(set, broker);
  const isHeard = monotonicMs - sets.heardAtMs(ref) < sets.masterSilenceMs(set, ref);
  const isReplaced = isFresh && isHeard && recordOf(sets, set)?.from === broker.id;
  return !isReplaced && claimsToBeMaster(sets.context.state(), set, broker);
}

/**
 * Whether the broker's registration shows the current master epoch. Its heartbeats may not, because a broker adds no
 * epoch to its epoch file while nothing is written.
 */
export function hasRegisteredInEpoch(
  sets: SetContext,
  { name, masterEpoch }: BrokerSet,
  { address }: Broker,
): boolean {
  const registration = sets.context.state().registrations.get(address);
  return registration?.name === name && registration.dataVersion.stateVersion >= masterEpoch;
}

function isDue(sets: SetContext, set: BrokerSet, broker: Broker, telling: Telling, now: Instant): boolean {
  const ref = sets.refOf(set, broker);
  const evidence = sets.evidenceStore.of(ref);
  // If the broker's epoch file has this epoch, it has already taken its role.
  const isOfAnother = (evidence?.heartbeat?.brokerId ?? broker.id) !== broker.id;
  const isInEpoch = !isOfAnother && (sets.heartbeatOf(ref)?.epoch ?? 0) >= set.masterEpoch;
  // A master that has restarted would take the notice, and begin its epoch a second time.
  const hasBegun = broker.id === set.master && hasTakenMasterRole(sets, set);
  if (isInEpoch || hasBegun || (telling.failures > 0 && hasRegisteredInEpoch(sets, set, broker))) {
    telling.done = true;
    if (telling.failures > 0)
      noteRoleTaken(sets, set, broker.id, 'could not be told, and has fetched its role', now);
    return false;
  }
  if (broker.id === set.master && hasLostItsLog(sets, set)) return false;
  if (now.monotonicMs < telling.notBeforeMs) return false;
  if (now.monotonicMs >= telling.nextMs) return true;
  // Retry at once when the broker has just come back.
  const isBack = evidence !== null && evidence.closedAtMs === null && evidence.heardAtMs > telling.triedAtMs;
  return isBack && !telling.wasHeard && now.monotonicMs - telling.triedAtMs >= PAUSE_MS.first;
}

function tell(
  sets: SetContext,
  set: BrokerSet,
  run: SetRun,
  broker: Broker,
  telling: Telling,
  ask: BrokerAsk,
  now: Instant,
): void {
  const ref = sets.refOf(set, broker);
  const paths = [null, ...sets.pathsTo(ref, now)];
  const via = paths[telling.failures % paths.length] ?? null;
  const isHeard = now.monotonicMs - sets.heardAtMs(ref) < sets.masterSilenceMs(set, ref);
  const timeoutMs = isHeard && !telling.looks ? ROLE_CHANGE_MS : UNHEARD_MS;
  const { masterEpoch } = set;
  const question = { address: broker.address, ask: telling.looks ? PROBE : ask, timeoutMs };
  const isAsked = sets.asks.ask(question, via, now, (answer, at) => {
    telling.out = false;
    const current = sets.setOf(set.name);
    if (current === null || current.masterEpoch !== masterEpoch || run.tellings.get(broker.id) !== telling)
      return;
    heedAnswer(sets, current, broker, telling, { answer, paths: paths.length }, at);
  });
  telling.triedAtMs = now.monotonicMs;
  if (isAsked) telling.out = true;
  else telling.nextMs = now.monotonicMs + PAUSE_MS.first;
}

function heedAnswer(
  sets: SetContext,
  set: BrokerSet,
  broker: Broker,
  telling: Telling,
  { answer, paths }: { readonly answer: RocketmqProbeAnswer; readonly paths: number },
  now: Instant,
): void {
  if (telling.looks && answer.kind === 'answered') {
    telling.looks = false;
    const asksItselfMs = sets.rolePollMs(sets.refOf(set, broker)) + ASKS_ITSELF_SLACK_MS;
    telling.notBeforeMs = now.monotonicMs + (answer.brokerId === MASTER_BROKER_ID ? asksItselfMs : 0);
    telling.nextMs = telling.notBeforeMs;
    return;
  }
  if (answer.kind === 'acknowledged' || answer.kind === 'answered') {
    telling.done = true;
    sets.context.log('info', 'brokerSet.roleTold', {
      set: set.name,
      broker: broker.id,
      masterEpoch: set.masterEpoch,
      role: broker.id === set.master ? 'master' : 'slave',
    });
    noteRoleTaken(sets, set, broker.id, 'has acknowledged its role', now);
    return;
  }
  telling.failures += 1;
  telling.wasHeard = sets.isHeard(set, sets.refOf(set, broker), now);
  // If the broker may still act as master, probe it first when it becomes reachable again.
  telling.looks ||= claimsToBeMaster(sets.context.state(), set, broker);
  const rounds = Math.floor(telling.failures / paths);
  const waitMs = telling.failures % paths === 0 ? pauseMs(PAUSE_MS, rounds) : 0;
  telling.nextMs = now.monotonicMs + waitMs;
  if (answer.kind === 'answeredError')
    sets.context.log('warn', 'brokerSet.roleRefused', {
      set: set.name,
      broker: broker.id,
      code: answer.code,
      remark: answer.remark,
    });
}

/**
 * A master that this node has never reached is probed this many times before pauses begin. Pauses are needed because
 * anyone can register an address.
 */
const PROMPT_TRIES = 6;

type Unanswered = { readonly key: string; readonly tries: number; readonly nextMs: number };

/**
 * Makes first contact with masters. A node cannot confirm the death of a broker that it has never reached, and a master
 * may die before it contacts a restarted node. With one more node down, no quorum could then form. So every node probes
 * the masters that it has had no contact with until they answer once, with growing pauses. Nothing is judged here.
 */
export class MasterReach {
  readonly #sets: SetContext;
  /** The masters for which a first-contact probe is in flight. */
  readonly #asking = new Set<string>();
  /** For each set, the master that has not answered yet and when to probe it next. */
  readonly #unanswered = new Map<GroupName, Unanswered>();

  constructor(sets: SetContext) {
    this.#sets = sets;
  }

  look(now: Instant): void {
    const sets = this.#sets;
    for (const name of this.#unanswered.keys()) if (sets.setOf(name) === null) this.#unanswered.delete(name);
    for (const set of sets.context.state().brokerSets.values()) {
      if (this.#asking.size >= LIMITS.mastersReachedForAtOnce) return;
      const master = set.master === null ? undefined : set.brokers.get(set.master);
      if (master === undefined || master.address === '') continue;
      const ref = sets.refOf(set, master);
      const key = brokerKey(ref);
      if (sets.evidenceStore.of(ref) !== null || this.#asking.has(key)) continue;
      const before = this.#unanswered.get(set.name);
      if (before?.key === key && now.monotonicMs < before.nextMs) continue;
      const question = {
        address: ref.address,
        ask: { kind: 'probe' },
        timeoutMs: CONFIRMATION_PROBE_MS,
      } as const;
      const isOut = sets.asks.ask(question, null, now, (answer, at) => {
        this.#asking.delete(key);
        const isSet =
          answer.kind === 'answered' && (answer.brokerName === null || answer.brokerName === ref.name);
        if (isSet || answer.kind === 'answeredError') sets.evidenceStore.answered(ref, at);
      });
      if (!isOut) return;
      this.#asking.add(key);
      const tries = before?.key === key ? before.tries + 1 : 1;
      const waitMs = tries < PROMPT_TRIES ? 0 : pauseMs(PAUSE_MS, tries - PROMPT_TRIES + 2);
      this.#unanswered.set(set.name, { key, tries, nextMs: now.monotonicMs + waitMs });
    }
  }

  /** Called when the term ends, which cancels all probes in flight. */
  clear(): void {
    this.#asking.clear();
    this.#unanswered.clear();
  }
}
