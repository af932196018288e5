/**
 * Detects the death of routes-only brokers, for which pollux is the name server but not the controller. Such a broker
 * may know only one address for pollux, such as a virtual IP or a Kubernetes service. Then only one node has contact
 * with it, and no quorum can find it dead. So that node's evidence decides: its connection from the broker has closed,
 * its own new connection is refused, and no other node gets an answer.
 *
 * This is safe when a node dies, as it reports no closed connection, and when a broker moves to another node, as it
 * still answers. Silence is left to `RegistrationExpiry`, which waits for the broker's own timeout. A wrong removal
 * lasts until the next registration.
 */

import { CONFIRMATION_PROBE_MS } from '../../detection/evidence.ts';
import type { BrokerRef } from '../../leader/messages.ts';
import { hasAnswered, type RocketmqProbeAnswer } from '../../leader/rocketmq-port.ts';
import type { NodeName } from '../../primitives/identifiers.ts';
import { type Instant, pauseMs } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import type { Command } from '../../state/command.ts';
import { ActingMasters } from './acting-masters.ts';
import { type BrokerEvidence, contactOf } from './evidence.ts';
import type { SetContext } from './set-context.ts';

/**
 * A broker contacts all nodes that it knows at the same time. So if a node's last contact is this much older than the
 * newest contact at any node, the broker no longer uses that node.
 */
const SAME_SIGN_MS = 3_000;
/** Pauses between probes of a broker whose connection has closed. They double until the broker is back. */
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

/** The newest contact with the broker at any node, even on a connection that has closed since. */
export const lastSignMs = (sets: SetContext, ref: BrokerRef): number =>
  Math.max(...signsOf(sets, ref).map(({ atMs }) => atMs));

/**
 * The nodes whose evidence decides whether the broker is dead: those that had the last contact with it, once all their
 * connections from it have closed. Empty if they are a majority that includes the leader, or if pollux elects the
 * broker's master: then a quorum decides, in `RegistrationExpiry`.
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

const isRefusal = (answer: RocketmqProbeAnswer | undefined): boolean =>
  answer?.kind === 'refused' || answer?.kind === 'disconnected';

/** The progress of probing one broker. `open` counts the probes that are not answered yet. */
type Check = { open: number; tries: number; nextMs: number };

export class RoutesOnlyBrokers {
  readonly #sets: SetContext;
  readonly #actingMasters: ActingMasters;
  /** Registered brokers whose connections have closed, by address. */
  readonly #checks = new Map<string, Check>();

  constructor(sets: SetContext) {
    this.#sets = sets;
    this.#actingMasters = new ActingMasters(sets);
  }

  /** Tells the leader at once when a broker's connection opens or closes. Other contacts are shared periodically. */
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

  /**
   * Tells the leader when this node last had contact with the broker. This is also sent just before the answer to a
   * relayed probe, so that the leader's verdict takes it into account.
   */
  tellLastSign(leader: NodeName, address: string, now: Instant): void {
    const { context, evidenceStore } = this.#sets;
    const ref = context.state().registrations.get(address);
    const evidence = ref !== undefined && this.#isRoutesOnly(ref) ? evidenceStore.of(ref) : null;
    if (evidence === null) return;
    const brokers = [contactOf(evidence, now)];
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

  /** Called when the term ends, which cancels all probes in flight. */
  clear(): void {
    this.#checks.clear();
  }

  #isRoutesOnly({ name, address }: BrokerRef): boolean {
    const sets = this.#sets;
    return sets.setOf(name) === null && sets.context.state().registrations.get(address)?.name === name;
  }

  /** Probes the broker directly and through every other node, all at once. */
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
    const answers = new Map<NodeName, RocketmqProbeAnswer>();
    for (const via of paths) {
      const isOut = sets.asks.ask(question, via, now, (answer, at) => {
        answers.set(via ?? sets.context.options.self, answer);
        check.open -= 1;
        if (answers.size === paths.length) this.#conclude(ref, answers, at);
      });
      if (isOut) check.open += 1;
    }
    check.tries += 1;
    check.nextMs = now.monotonicMs + pauseMs(AGAIN_MS, check.tries);
  }

  #conclude(ref: BrokerRef, answers: ReadonlyMap<NodeName, RocketmqProbeAnswer>, now: Instant): void {
    const { context } = this.#sets;
    if (!context.leads(now) || !this.#isRoutesOnly(ref) || [...answers.values()].some(hasAnswered)) return;
    // Compute the deciding nodes again: the broker may have reconnected while the probes were in flight.
    const node = decidingNodes(this.#sets, ref).find((deciding) => isRefusal(answers.get(deciding)));
    if (node === undefined) return;
    const { name, address } = ref;
    context.log('warn', 'registration.expired', { set: name, address, cause: 'foundDead', by: node });
    context.emit({
      kind: 'propose',
      command: { type: 'registration.remove', name, address },
      requester: null,
    });
  }
}
