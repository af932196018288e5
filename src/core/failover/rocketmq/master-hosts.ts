/**
 * Watches the hosts of the masters that send pulses, by the rules of `detection/pulse-watch.ts`. Every node does so by itself and
 * across terms, so a leader that is elected after the loss of an IDC has its evidence at once.
 */

import { HOST_CHECK_MS, type HostFinding, HURRIES_FOR_MS, PulseWatch } from '../../detection/pulse-watch.ts';
import type { Context } from '../../leader/context.ts';
import type { BrokerRef } from '../../leader/messages.ts';
import type { RocketmqProbeAnswer } from '../../leader/rocketmq-port.ts';
import type { GroupName } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { masterBrokerOf } from '../../state/rocketmq/broker-set-queries.ts';

/** A check whose answer has not come by then counts as not made. */
const ANSWER_WITHIN_MS = 4 * HOST_CHECK_MS;

type Watched = {
  readonly ref: BrokerRef;
  readonly watch: PulseWatch;
  /** The confirmations that wait for the running check. The leader has one round open for a master at a time. */
  waiting: ((now: Instant) => void) | null;
};

export class MasterHosts {
  readonly #context: Context;
  /** At most one entry for each broker set. */
  readonly #watched = new Map<GroupName, Watched>();
  /** The running checks, by the id of their request. */
  readonly #checks = new Map<number, { readonly watched: Watched; readonly deadlineMs: number }>();

  constructor(context: Context) {
    this.#context = context;
  }

  pulsed(ref: BrokerRef, now: Instant): void {
    const known = this.#of(ref);
    if (known !== null) {
      known.watch.pulsed(now);
      return;
    }
    const set = this.#context.state().brokerSets.get(ref.name);
    if (set === undefined || masterBrokerOf(set)?.address !== ref.address) return;
    const watch = new PulseWatch(this.#context.lateness.elapsed, now);
    this.#watched.set(ref.name, { ref, watch, waiting: null });
  }

  /** Called at every tick. */
  look(now: Instant): void {
    for (const [askId, { deadlineMs }] of this.#checks)
      if (now.monotonicMs >= deadlineMs) this.answered(askId, { kind: 'silent', waitedMs: 0 }, now);
    const { brokerSets } = this.#context.state();
    for (const [name, watched] of this.#watched) {
      const set = brokerSets.get(name);
      const isMaster = set !== undefined && masterBrokerOf(set)?.address === watched.ref.address;
      if (isMaster && watched.watch.silentMs(now) < HURRIES_FOR_MS) this.#checkIfDue(watched, now);
      else this.#watched.delete(name);
    }
  }

  /** Takes the answer to a check, and returns its master. Returns null for the answer to any other request. */
  answered(askId: number, answer: RocketmqProbeAnswer, now: Instant): BrokerRef | null {
    const watched = this.#checks.get(askId)?.watched;
    if (watched === undefined) return null;
    this.#checks.delete(askId);
    if (answer.kind !== 'silent') watched.watch.checked('there', now);
    else watched.watch.checked(answer.waitedMs > 0 ? 'gone' : null, now);
    const { waiting } = watched;
    watched.waiting = null;
    waiting?.(now);
    return watched.ref;
  }

  /** `heardAtMs` is the master's newest sign of life other than a pulse. */
  finding(ref: BrokerRef, heardAtMs: number, now: Instant): HostFinding {
    return this.#of(ref)?.watch.finding(now, heardAtMs) ?? 'unknown';
  }

  /** Calls `then` once this node has a finding, or cannot get one. Its own check may have begun later than the leader's. */
  whenChecked(ref: BrokerRef, now: Instant, then: (now: Instant) => void): void {
    const watched = this.#of(ref);
    if (watched !== null) this.#checkIfDue(watched, now);
    if (watched?.watch.isChecking === true && watched.watch.finding(now) !== 'pulsing')
      watched.waiting = then;
    else then(now);
  }

  #of({ name, address }: BrokerRef): Watched | null {
    const watched = this.#watched.get(name);
    return watched?.ref.address === address ? watched : null;
  }

  #checkIfDue(watched: Watched, now: Instant): void {
    if (!watched.watch.beginsCheck(now)) return;
    const askId = this.#context.takeId();
    this.#checks.set(askId, { watched, deadlineMs: now.monotonicMs + ANSWER_WITHIN_MS });
    const { address } = watched.ref;
    this.#context.emit({
      kind: 'askBroker',
      askId,
      address,
      ask: { kind: 'checkHost' },
      timeoutMs: HOST_CHECK_MS,
    });
  }
}
