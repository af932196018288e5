/**
 * Takes brokers that died out of the routes: masters without a set of ours, slaves, brokers of releases that only know of
 * name servers. One whose connection ended, or whose heartbeats stopped, goes once a quorum has found it dead; one that
 * no node has heard for its own time goes unless it answers somebody.
 */

import type { Context } from '../context/context.ts';
import type { Requester } from '../context/effects.ts';
import type { ClientReply } from '../context/requests.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import type { Command } from '../state/command.ts';
import type { RegistrationSet } from '../state/rocketmq/broker-set-command.ts';
import type { Registration } from '../state/rocketmq/broker-set-state.ts';
import { isDoneAlready } from '../state/rocketmq/registration-plan.ts';
import { canonicalJson } from '../state/tagged-json.ts';
import type { BrokerConfirmations, BrokerRound } from './confirmation.ts';
import type { BrokerSuspicion } from './evidence.ts';
import { decidingNodes, lastSignMs } from './routes-only.ts';
import { HEARTBEAT_TIMEOUT_MS, type SetContext } from './set-context.ts';

/** Between two rounds about one broker. */
const AGAIN_MS = { first: 1_000, longest: 30_000 } as const;
/** A removal that is not seen applied within this time is proposed again. */
const WAIT_LIMIT_MS = 2_000;

type Watch = { round: BrokerRound | null; failed: number; nextMs: number };

export class RegistrationExpiry {
  readonly #sets: SetContext;
  readonly #rounds: BrokerConfirmations;
  /** By address; of brokers that are in doubt. */
  readonly #watches = new Map<string, Watch>();

  constructor(sets: SetContext, rounds: BrokerConfirmations) {
    this.#sets = sets;
    this.#rounds = rounds;
  }

  look(registration: Registration, now: Instant): void {
    const sets = this.#sets;
    const { address } = registration;
    // The master of a set of ours is judged with its set; an election takes it out of the routes at commit.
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

  /** A broker that also heartbeats to a controller is missed sooner than one that registers every 30 s. */
  #silenceMs(registration: Registration): number {
    const heartbeat = this.#sets.evidenceStore.of(registration)?.heartbeat ?? null;
    if (heartbeat === null) return registration.timeoutMs;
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
    watch.nextMs =
      now.monotonicMs + Math.min(AGAIN_MS.longest, AGAIN_MS.first * 2 ** Math.min(watch.failed - 1, 10));
  }
}

/** `RoutesOnlyBrokers` checks it, for as long as its own time is not over. */
const isLeftToHearers = (sets: SetContext, registration: Registration, now: Instant): boolean =>
  now.monotonicMs - lastSignMs(sets, registration) < registration.timeoutMs &&
  decidingNodes(sets, registration).length > 0;

function isMaster(sets: SetContext, { name, address }: Registration): boolean {
  const set = sets.setOf(name);
  if (set === null || set.master === null) return false;
  return set.brokers.get(set.master)?.address === address;
}

/**
 * Registrations that a leader has proposed, until they are applied. A broker sends the same one to every node at the same
 * moment, and each of them may ask for it: it is committed once, and whoever asks meanwhile, or later, is told when it is
 * there. Of a registration in several parts each is proposed by itself, for two nodes may have cut it differently.
 */
type UnderWay = { readonly command: RegistrationSet; readonly requesters: Requester[] };

/** Topics count too: two bodies of one broker may carry one data version. */
const isSameRegistration = (one: RegistrationSet, other: RegistrationSet): boolean =>
  canonicalJson(one) === canonicalJson(other);

export class RegistrationsUnderWay {
  readonly #context: Context;
  /** By the broker's address; at most as many as there are commands that wait to be applied. */
  readonly #underWay = new Map<string, UnderWay>();

  constructor(context: Context) {
    this.#context = context;
  }

  /** Whether the requester need not be helped any further: it is told now, or with those who asked before. */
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

  /** It was proposed. */
  begin(command: Command): void {
    if (command.type !== 'registration.set' || !command.complete) return;
    // Whoever waits for the one before it is told when that is applied.
    if (!this.#underWay.has(command.address)) this.#underWay.set(command.address, { command, requesters: [] });
  }

  applied(command: RegistrationSet, result: Result<null>, index: number): void {
    const underWay = this.#underWay.get(command.address);
    if (underWay === undefined) return;
    // Mostly nobody waits, and the comparison is spared. At worst a later requester has the command committed once more.
    if (underWay.requesters.length > 0 && !isSameRegistration(underWay.command, command)) return;
    this.#underWay.delete(command.address);
    const value = { kind: 'applied', index, changed: false } as const;
    this.#reply(underWay.requesters, result.ok ? accepted(value) : result);
  }

  /** What was proposed may never be applied. */
  clear(): void {
    const reply = refused('notLeader', 'Leadership moved; ask again.');
    for (const { requesters } of this.#underWay.values()) this.#reply(requesters, reply);
    this.#underWay.clear();
  }

  #reply(requesters: readonly Requester[], reply: ClientReply): void {
    for (const requester of requesters) this.#context.emit({ kind: 'reply', requester, reply });
  }
}
