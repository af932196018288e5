/**
 * Brokers that only have routes here: no set of ours elects their masters. Such a broker may know one address of the tier,
 * as a virtual IP or a Kubernetes service is. Only one node hears it then, and no quorum can find it dead. So the node that
 * heard it decides: its connection there has ended, a new one from there is refused, and no other node gets an answer.
 *
 * A node that dies reports no end of a connection, and a broker that moved to another node answers. Silence decides nothing
 * here; `RegistrationExpiry` waits for the broker's own time then. A wrong removal lasts until the next registration.
 */

import type { BrokerRef } from '../context/messages.ts';
import { type BrokerAnswer, hasAnswered } from '../context/rocketmq-port.ts';
import { CONFIRMATION_PROBE_MS } from '../detection/evidence.ts';
import type { NodeName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import type { Command } from '../state/command.ts';
import { ActingMasters } from './acting-masters.ts';
import { type BrokerEvidence, seenOf } from './evidence.ts';
import type { SetContext } from './set-context.ts';

/** A broker speaks to all nodes that it knows at once. A node whose last sign is older by this much is none of them. */
const SAME_SIGN_MS = 3_000;
/** Pauses between checks of a broker whose connection has ended, until it is heard again; twice as long each time. */
const AGAIN_MS = { first: 250, longest: 8_000 } as const;

type Sign = { readonly node: NodeName; readonly atMs: number; readonly isClosed: boolean };

function signsOf(sets: SetContext, ref: BrokerRef): readonly Sign[] {
  const signs = sets.observerReports
    .of(ref)
    .map(({ node, seenMs, said }) => ({ node, atMs: seenMs, isClosed: said.closed }));
  const own = sets.evidenceStore.of(ref);
  if (own === null) return signs;
  return [
    ...signs,
    { node: sets.context.options.self, atMs: own.heardAtMs, isClosed: own.closedAtMs !== null },
  ];
}

/** When any node heard the broker last, also on a connection that has ended since. */
export const lastSignMs = (sets: SetContext, ref: BrokerRef): number =>
  Math.max(...signsOf(sets, ref).map(({ atMs }) => atMs));

/**
 * The nodes that heard the broker last, if its connections to all of them have ended. None where the leader and a majority
 * heard it, or where it belongs to a set of ours: a quorum decides then, in `RegistrationExpiry`.
 */
export function decidingNodes(sets: SetContext, ref: BrokerRef): readonly NodeName[] {
  if (sets.setOf(ref.name) !== null) return [];
  const { self, voters } = sets.context.options;
  const sinceMs = lastSignMs(sets, ref) - SAME_SIGN_MS;
  const last = signsOf(sets, ref).filter(({ atMs }) => atMs > sinceMs);
  if (last.some(({ isClosed }) => !isClosed)) return [];
  const nodes = last.map(({ node }) => node);
  return nodes.includes(self) && nodes.length * 2 > voters.length ? [] : nodes;
}

const isRefusal = (answer: BrokerAnswer | undefined): boolean =>
  answer?.kind === 'refused' || answer?.kind === 'disconnected';

/** `open`: probes that are not answered yet. */
type Check = { open: number; tries: number; nextMs: number };

export class RoutesOnlyBrokers {
  readonly #sets: SetContext;
  readonly #actingMasters: ActingMasters;
  /** By address; of registered brokers whose connections have ended. */
  readonly #checks = new Map<string, Check>();

  constructor(sets: SetContext) {
    this.#sets = sets;
    this.#actingMasters = new ActingMasters(sets);
  }

  /** The leader is told at once that a connection has begun or ended. Other signs wait for the next round of shared evidence. */
  heard(before: BrokerEvidence | null, evidence: BrokerEvidence, now: Instant): void {
    const { context } = this.#sets;
    const { leader } = context.leadership;
    if (leader === null || !this.#isRoutesOnly(evidence.ref)) return;
    if (leader === context.options.self) {
      this.look(evidence.ref, now);
      return;
    }
    if (before?.channel !== evidence.channel || before.closedAtMs !== evidence.closedAtMs)
      this.tellLastSign(leader, evidence.ref.address, now);
  }

  /** Also goes ahead of the answer to the leader's probe, so that no verdict overlooks a sign that was not shared yet. */
  tellLastSign(leader: NodeName, address: string, now: Instant): void {
    const { context, evidenceStore } = this.#sets;
    const ref = context.state().registrations.get(address);
    const evidence = ref !== undefined && this.#isRoutesOnly(ref) ? evidenceStore.of(ref) : null;
    if (evidence === null) return;
    const brokers = [seenOf(evidence, now)];
    context.emit({ kind: 'send', to: leader, message: { type: 'brokersSeen', brokers } });
  }

  look(ref: BrokerRef, now: Instant): void {
    if (!this.#isRoutesOnly(ref) || !this.#sets.context.leads(now)) return;
    const check = this.#checks.get(ref.address) ?? { open: 0, tries: 0, nextMs: 0 };
    if (check.open > 0) return;
    if (decidingNodes(this.#sets, ref).length === 0) this.#checks.delete(ref.address);
    else if (now.monotonicMs >= check.nextMs) this.#probe(ref, check, now);
  }

  applied(command: Command, now: Instant): void {
    this.#actingMasters.applied(command, now);
    if (command.type === 'registration.remove') this.#checks.delete(command.address);
  }

  /** The term is over, and with it every probe that was out. */
  clear(): void {
    this.#checks.clear();
  }

  #isRoutesOnly({ name, address }: BrokerRef): boolean {
    const sets = this.#sets;
    return sets.setOf(name) === null && sets.context.state().registrations.get(address)?.name === name;
  }

  /** On every path at once. */
  #probe(ref: BrokerRef, check: Check, now: Instant): void {
    const sets = this.#sets;
    if (!this.#checks.has(ref.address) && this.#checks.size >= LIMITS.registrations) return;
    this.#checks.set(ref.address, check);
    const question = {
      address: ref.address,
      ask: { kind: 'probe' },
      timeoutMs: CONFIRMATION_PROBE_MS,
    } as const;
    const paths = [null, ...sets.pathsTo(ref, now)];
    const answers = new Map<NodeName, BrokerAnswer>();
    for (const via of paths) {
      const isOut = sets.asks.ask(question, via, now, (answer, at) => {
        answers.set(via ?? sets.context.options.self, answer);
        check.open -= 1;
        if (answers.size === paths.length) this.#conclude(ref, answers, at);
      });
      if (isOut) check.open += 1;
    }
    check.nextMs = now.monotonicMs + Math.min(AGAIN_MS.longest, AGAIN_MS.first * 2 ** check.tries);
    check.tries += 1;
  }

  #conclude(ref: BrokerRef, answers: ReadonlyMap<NodeName, BrokerAnswer>, now: Instant): void {
    const { context } = this.#sets;
    if (!context.leads(now) || !this.#isRoutesOnly(ref) || [...answers.values()].some(hasAnswered)) return;
    // Asked anew: the broker may have been heard again while the probes were out.
    const node = decidingNodes(this.#sets, ref).find((deciding) => isRefusal(answers.get(deciding)));
    if (node === undefined) return;
    const { name, address } = ref;
    context.log('warn', 'registration.expired', { set: name, address, cause: 'foundDead', by: node });
    context.emit({ kind: 'propose', command: { type: 'registration.remove', name, address }, requester: null });
  }
}
