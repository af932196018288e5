/**
 * Removes dead brokers from the routes: slaves, masters that pollux does not elect, and brokers of releases without
 * controller mode. A broker whose connection closed or whose heartbeats stopped is removed once a quorum finds it dead.
 * A broker that has contacted no node within its own timeout is removed unless it answers a probe.
 */

import { aboutIdc } from '../../alerts/subject.ts';
import type { Context } from '../../leader/context.ts';
import type { Requester } from '../../leader/effects.ts';
import type { ClientReply } from '../../leader/requests.ts';
import { type Instant, pauseMs } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import type { Command } from '../../state/command.ts';
import type { RegistrationSet } from '../../state/rocketmq/broker-set-command.ts';
import type { Registration } from '../../state/rocketmq/broker-set-state.ts';
import { isDoneAlready } from '../../state/rocketmq/registration-plan.ts';
import { canonicalJson } from '../../state/tagged-json.ts';
import type { BrokerConfirmations, BrokerRound } from './confirmation.ts';
import type { BrokerSuspicion } from './evidence.ts';
import { decidingNodes, lastSignMs } from './routes-only.ts';
import { HEARTBEAT_TIMEOUT_MS, type SetContext } from './set-context.ts';

/** Pauses between two confirmation rounds about one broker. */
const AGAIN_MS = { first: 1_000, longest: 30_000 } as const;
/** A removal that is not seen applied within this time is proposed again. */
const WAIT_LIMIT_MS = 2_000;
/**
 * After this silence, a broker in a lost IDC is suspected, so that it soon leaves the routes. Consumers contact every
 * broker of a route in each heartbeat and each rebalance, and wait for a timeout at each broker that is lost.
 */
const SILENCE_IN_LOST_IDC_MS = 3_000;

type Watch = { round: BrokerRound | null; failed: number; nextMs: number };

export class RegistrationExpiry {
  readonly #sets: SetContext;
  readonly #rounds: BrokerConfirmations;
  /** The suspected brokers, by address. */
  readonly #watches = new Map<string, Watch>();

  constructor(sets: SetContext, rounds: BrokerConfirmations) {
    this.#sets = sets;
    this.#rounds = rounds;
  }

  look(registration: Registration, now: Instant): void {
    const sets = this.#sets;
    const { address } = registration;
    // A master that pollux elected is watched by `judge-set.ts`. The election of its successor removes it from the
    // routes.
    if (isMaster(sets, registration)) return;
    const suspicion = sets.suspicion(registration, this.#silenceMs(registration), now);
    const watch = this.#watches.get(address);
    if (suspicion.kind !== 'suspect' || isLeftToHearers(sets, registration, now)) {
      this.#rounds.close(watch?.round ?? null);
      this.#watches.delete(address);
      return;
    }
    if (watch !== undefined && watch.round !== null) this.#conclude(registration, watch, watch.round, now);
    else if (watch === undefined || now.monotonicMs >= watch.nextMs)
      this.#open(registration, watch, suspicion, now);
  }

  clear(): void {
    this.#watches.clear();
  }

  forget(address: string): void {
    this.#watches.delete(address);
  }

  /** The detection time. It is shorter for a broker that sends heartbeats than for one that only registers every 30 s. */
  #silenceMs(registration: Registration): number {
    const heartbeat = this.#sets.evidenceStore.of(registration)?.heartbeat ?? null;
    if (heartbeat === null) return registration.timeoutMs;
    const { site } = registration;
    if (site !== null && this.#sets.context.alerts.find('idcLost', aboutIdc(site)) !== null)
      return Math.min(registration.timeoutMs, SILENCE_IN_LOST_IDC_MS);
    return Math.min(registration.timeoutMs, Math.max(heartbeat.timeoutMs, HEARTBEAT_TIMEOUT_MS));
  }

  #open(
    registration: Registration,
    before: Watch | undefined,
    { detail }: Extract<BrokerSuspicion, { kind: 'suspect' }>,
    now: Instant,
  ): void {
    if (before === undefined && this.#watches.size >= LIMITS.registrations) return;
    const { cluster, name, address, site } = registration;
    const round = this.#rounds.open({ cluster, name, address }, site, detail, now);
    if (round === null) return;
    const watch = before ?? { round: null, failed: 0, nextMs: 0 };
    watch.round = round;
    this.#watches.set(address, watch);
  }

  #conclude(registration: Registration, watch: Watch, round: BrokerRound, now: Instant): void {
    const sets = this.#sets;
    const conclusion = this.#rounds.conclude(round, now);
    if (conclusion === null) return;
    watch.round = null;
    const { name, address, timeoutMs } = registration;
    const isOverdue =
      now.monotonicMs - Math.max(sets.watchingSinceMs, lastSignMs(sets, registration)) >= timeoutMs;
    const isDead = conclusion.verdict === 'dead';
    if (isDead || (isOverdue && conclusion.outcome === 'undecided')) {
      const cause = isDead ? 'foundDead' : 'unheard';
      sets.context.log('warn', 'registration.expired', { set: name, address, cause });
      sets.context.emit({
        kind: 'propose',
        command: { type: 'registration.remove', name, address },
        requester: null,
      });
      watch.nextMs = now.monotonicMs + WAIT_LIMIT_MS;
      return;
    }
    watch.failed += 1;
    watch.nextMs = now.monotonicMs + pauseMs(AGAIN_MS, watch.failed);
  }
}

/**
 * Whether `RoutesOnlyBrokers` decides if this broker is dead, instead of a quorum. It does so only until the broker's
 * own timeout has passed.
 */
const isLeftToHearers = (sets: SetContext, registration: Registration, now: Instant): boolean =>
  now.monotonicMs - lastSignMs(sets, registration) < registration.timeoutMs &&
  decidingNodes(sets, registration).length > 0;

function isMaster(sets: SetContext, { name, address }: Registration): boolean {
  const set = sets.setOf(name);
  if (set === null || set.master === null) return false;
  return set.brokers.get(set.master)?.address === address;
}

/**
 * A registration that the leader has proposed and not yet applied. A broker sends the same registration to every node
 * at once, and each node may forward it. It is committed once, and all requesters are answered when it is applied. A
 * registration in several parts is not deduplicated, because two nodes may have split it differently.
 */
type UnderWay = { readonly command: RegistrationSet; readonly requesters: Requester[] };

/**
 * Whether two registrations are equal. The topics are compared too, because two different registrations of one broker
 * may carry the same data version.
 */
const isSameRegistration = (one: RegistrationSet, other: RegistrationSet): boolean =>
  canonicalJson(one) === canonicalJson(other);

export class RegistrationsUnderWay {
  readonly #context: Context;
  /** The proposed registrations, by broker address. Bounded by the number of commands that wait to be applied. */
  readonly #underWay = new Map<string, UnderWay>();

  constructor(context: Context) {
    this.#context = context;
  }

  /** Returns true if the command need not be proposed: the requester is answered now, or when an equal command is applied. */
  answers(requester: Requester, command: Command): boolean {
    if (isDoneAlready(this.#context.state(), command)) {
      const { appliedIndex: index } = this.#context.state();
      this.#reply([requester], accepted({ kind: 'applied', index, changed: false }));
      return true;
    }
    if (command.type !== 'registration.set' || !command.complete) return false;
    const underWay = this.#underWay.get(command.address);
    if (underWay === undefined || !isSameRegistration(underWay.command, command)) return false;
    underWay.requesters.push(requester);
    return true;
  }

  /** Notes that the command was proposed. */
  begin(command: Command): void {
    if (command.type !== 'registration.set' || !command.complete) return;
    // Keep the entry of an earlier registration, so that its requesters are answered when it is applied.
    if (!this.#underWay.has(command.address))
      this.#underWay.set(command.address, { command, requesters: [] });
  }

  applied(command: RegistrationSet, result: Result<null>, index: number): void {
    const underWay = this.#underWay.get(command.address);
    if (underWay === undefined) return;
    // Without a waiting requester, the entry is deleted even if it holds another registration. A repeat of that one is
    // then proposed again, which is harmless and cheaper than comparing two topic tables each time.
    if (underWay.requesters.length > 0 && !isSameRegistration(underWay.command, command)) return;
    this.#underWay.delete(command.address);
    const value = { kind: 'applied', index, changed: false } as const;
    this.#reply(underWay.requesters, result.ok ? accepted(value) : result);
  }

  /** Refuses all waiting requesters, because the proposals may never be applied. */
  clear(): void {
    const reply = refused('notLeader', 'Leadership moved; ask again.');
    for (const { requesters } of this.#underWay.values()) this.#reply(requesters, reply);
    this.#underWay.clear();
  }

  #reply(requesters: readonly Requester[], reply: ClientReply): void {
    for (const requester of requesters) this.#context.emit({ kind: 'reply', requester, reply });
  }
}
