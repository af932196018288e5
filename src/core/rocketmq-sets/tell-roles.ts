/**
 * Tells every broker of a set who its master is, the old master too: as a request that it acknowledges, through whichever
 * node reaches it, again and again with growing pauses until it has or another epoch is committed. A new leader begins
 * anew; a broker acts only on an epoch above its own, so what arrives twice changes nothing.
 *
 * An old master that was gone and comes back as it was is left to its own question first (1004, at its own period), whose
 * answer at the listener stops it from acknowledging. Told at once, it parts from its slaves, and one newer than 5.3.3 then
 * takes whatever waits for them for acknowledged by all.
 */

import type { BrokerAnswer, BrokerAsk } from '../context/rocketmq-port.ts';
import { CONFIRMATION_PROBE_MS } from '../detection/evidence.ts';
import type { GroupName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import { claimsToBeMaster } from '../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../state/rocketmq/broker-set-state.ts';
import { brokerKey } from './evidence.ts';
import { noteRoleTaken, recordOf } from './records.ts';
import type { SetContext, SetRun, Telling } from './set-context.ts';

/** A broker answers once it has changed its role, and a master waits until its consume queues have caught up. */
const ROLE_CHANGE_MS = 10_000;
/** One that was not heard lately is not waited for as long. */
const UNHEARD_MS = 2_000;
/** Pauses once all paths were tried; twice as long each time. */
const PAUSE_MS = { first: 500, longest: 10_000 } as const;

const pauseAfter = (doublings: number): number =>
  Math.min(PAUSE_MS.longest, PAUSE_MS.first * 2 ** Math.min(doublings, 10));

const LOOK: BrokerAsk = { kind: 'probe' };
/** What a broker calls itself that reigns. */
const EPOCHS = 0;
/** Beyond the period at which a broker asks for its role. */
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

/** An old master, as far as anybody knows, but for one that reigned and was there when its successor was elected. */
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

/** An epoch file takes no new epoch while nothing is written. A broker that changes its role registers in it all the same. */
function hasRegisteredInEpoch(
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
  // Its epoch file has this epoch: it follows, or reigns, already.
  const isOfAnother = (evidence?.heartbeat?.brokerId ?? broker.id) !== broker.id;
  const isInEpoch = !isOfAnother && (sets.heartbeatOf(ref)?.epoch ?? 0) >= set.masterEpoch;
  if (isInEpoch || (telling.failures > 0 && hasRegisteredInEpoch(sets, set, broker))) {
    telling.done = true;
    if (telling.failures > 0)
      noteRoleTaken(sets, set, `broker ${broker.id} could not be told, and has fetched its role`, now);
    return false;
  }
  if (now.monotonicMs < telling.notBeforeMs) return false;
  if (now.monotonicMs >= telling.nextMs) return true;
  // It is back: what could not be said before is said at once.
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
  const question = { address: broker.address, ask: telling.looks ? LOOK : ask, timeoutMs };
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
  { answer, paths }: { readonly answer: BrokerAnswer; readonly paths: number },
  now: Instant,
): void {
  if (telling.looks && answer.kind === 'answered') {
    telling.looks = false;
    const asksItselfMs = sets.rolePollMs(sets.refOf(set, broker)) + ASKS_ITSELF_SLACK_MS;
    telling.notBeforeMs = now.monotonicMs + (answer.brokerId === EPOCHS ? asksItselfMs : 0);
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
    noteRoleTaken(sets, set, `broker ${broker.id} has acknowledged its role`, now);
    return;
  }
  telling.failures += 1;
  telling.wasHeard = sets.isHeard(set, sets.refOf(set, broker), now);
  // Whatever becomes of it meanwhile: it is not told at once when it is reached the next time.
  telling.looks ||= claimsToBeMaster(sets.context.state(), set, broker);
  const rounds = Math.floor(telling.failures / paths);
  const pauseMs = telling.failures % paths === 0 ? pauseAfter(rounds - 1) : 0;
  telling.nextMs = now.monotonicMs + pauseMs;
  if (answer.kind === 'answeredError')
    sets.context.log('warn', 'brokerSet.roleRefused', {
      set: set.name,
      broker: broker.id,
      code: answer.code,
      remark: answer.remark,
    });
}

/** A master that was never heard is asked so often without a pause. Anybody may have registered its address. */
const PROMPT_TRIES = 6;

type Unanswered = { readonly key: string; readonly tries: number; readonly nextMs: number };

/**
 * A node that was just started has heard no broker yet, and a master may die before it calls: what a node never reached it
 * cannot testify of, and with another node gone nobody would ever be sure. So every node asks masters that it has not
 * heard until they have answered it once, with growing pauses. Nothing is judged here.
 */
export class MasterReach {
  readonly #sets: SetContext;
  /** Masters with a question of this kind out. */
  readonly #asking = new Set<string>();
  /** At most one master for each set of the state. */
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
      const pauseMs = tries < PROMPT_TRIES ? 0 : pauseAfter(tries - PROMPT_TRIES + 1);
      this.#unanswered.set(set.name, { key, tries, nextMs: now.monotonicMs + pauseMs });
    }
  }

  /** The term is over, and with it every question that was out. */
  clear(): void {
    this.#asking.clear();
    this.#unanswered.clear();
  }
}
