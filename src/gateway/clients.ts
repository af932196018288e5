/** The gateway's producers and subscriptions. They use their callers' own tokens, so the tier checks scopes and lists each application. */

import { hostname } from 'node:os';
import { FairQuota } from '../core/primitives/fair-limits.ts';
import { accepted, type Refusal, type Result, refused } from '../core/primitives/refusal.ts';
import { tagExpression } from '../core/primitives/tags.ts';
import type { GatewayAddress } from '../core/streams/session-messages.ts';
import { Producer, type ProducerOptions } from '../sdk/producer.ts';
import type { SdkEvent } from '../sdk/sdk-event.ts';
import type { BrokerLogins } from './broker-logins.ts';
import type { GatewayCaller } from './callers.ts';
import { GATEWAY_LIMITS } from './limits.ts';
import { GatewaySubscription } from './subscription.ts';

export type ClientOptions = Pick<ProducerOptions, 'nodes' | 'nodeTls' | 'cluster' | 'idc'>;
export type SubscriptionName = { readonly topic: string; readonly consumerGroup: string };

type Ports = {
  logins(): BrokerLogins;
  address(): GatewayAddress;
  onEvent(event: SdkEvent, caller: GatewayCaller): void;
  /** Has the token checked at the tier, if its last check is too old. */
  checkToken(token: string): void;
};

const FULL = refused(
  'overloaded',
  `This gateway has ${GATEWAY_LIMITS.clients} producers and subscriptions already. Start another.`,
);

/** The options of a client that acts for this caller. */
export function optionsFor(options: ClientOptions, { token, name, scope }: GatewayCaller) {
  const prefix = `${options.cluster}/`;
  return {
    ...options,
    token,
    application: scope.find((key) => key.startsWith(prefix))?.slice(prefix.length) ?? name,
  };
}

export class Clients {
  stopping: typeof FULL | null = null;
  readonly #options: ClientOptions;
  readonly #ports: Ports;
  readonly #producers = new Map<string, { readonly producer: Producer; usedMs: number }>();
  readonly #subscriptions = new Map<string, GatewaySubscription>();
  /** Subscriptions that are closing, but still take the receipts of their messages. */
  readonly #retiring = new Set<GatewaySubscription>();
  /** Counts the producers and subscriptions of each application. */
  readonly #quota = new FairQuota<Producer | GatewaySubscription>(GATEWAY_LIMITS.clients);
  #retired: Promise<unknown> = Promise.resolve();
  readonly #sweep = setInterval(() => {
    this.#closeIdle();
    this.#checkTokens();
  }, 1_000);

  constructor(options: ClientOptions, ports: Ports) {
    this.#options = options;
    this.#ports = ports;
  }

  /** The messages that callers hold. */
  get held(): number {
    return this.#allSubscriptions().reduce((sum, { held }) => sum + held, 0);
  }

  producerOf(caller: GatewayCaller): Result<Producer> {
    if (this.stopping !== null) return this.stopping;
    const known = this.#producers.get(caller.token);
    if (known === undefined && !this.#makeRoom(caller)) return FULL;
    const kept = known ?? {
      producer: new Producer({
        ...this.#optionsOf(caller),
        onEvent: (event) => this.#ports.onEvent(event, caller),
      }),
      usedMs: 0,
    };
    kept.usedMs = performance.now();
    this.#producers.set(caller.token, kept);
    if (known === undefined) this.#quota.set(kept.producer, this.#partyOf(caller));
    return accepted(kept.producer);
  }

  find(
    { token }: GatewayCaller,
    { topic, consumerGroup }: SubscriptionName,
  ): GatewaySubscription | undefined {
    return this.#subscriptions.get(`${topic} ${consumerGroup} ${token}`);
  }

  ofSession(id: string | null): GatewaySubscription | undefined {
    return this.#allSubscriptions().find(({ sessionId }) => sessionId === id);
  }

  subscribe(
    caller: GatewayCaller,
    reading: SubscriptionName,
    tags: readonly string[] | undefined,
  ): Result<GatewaySubscription> {
    if (this.stopping !== null) return this.stopping;
    const known = this.find(caller, reading);
    if (known !== undefined && known.tagExpression !== tagExpression(tags)) {
      const why = `Consumer group ${reading.consumerGroup} reads the tags ${known.tagExpression} here. Callers with different tags would skip each other's messages. Use another group, or stop its callers for ${GATEWAY_LIMITS.subscriptionIdleMs / 1_000} s first.`;
      return refused('invalidRequest', why, { field: 'tags' });
    }
    if (known === undefined && !this.#makeRoom(caller)) return FULL;
    const member = `gateway-${hostname()
      .replace(/[^\w.-]/g, '-')
      .slice(0, 64)}`;
    const subscription =
      known ??
      new GatewaySubscription(
        { ...this.#optionsOf(caller), ...reading, member, ...(tags && { tags }) },
        this.#ports.address,
        (event) => this.#ports.onEvent(event, caller),
      );
    this.#subscriptions.set(`${reading.topic} ${reading.consumerGroup} ${caller.token}`, subscription);
    if (known === undefined) this.#quota.set(subscription, this.#partyOf(caller));
    return accepted(subscription);
  }

  /** Ends what a revoked token has begun. The messages that its callers hold go to the group's other consumers. */
  endAllOf(token: string, refusal: Refusal): void {
    const producer = this.#producers.get(token)?.producer;
    if (producer !== undefined) {
      this.#quota.delete(producer);
      void producer.close(0);
    }
    this.#producers.delete(token);
    for (const subscription of this.#allSubscriptions())
      if (subscription.token === token) subscription.revoke(refusal);
  }

  /**
   * Closes all producers and subscriptions, so that the next request makes new ones with the present logins. Sends that are
   * under way end first, and callers may answer for the messages that they hold.
   */
  retireAll(): void {
    this.#retire(() => true);
  }

  async close(): Promise<void> {
    this.stopping = refused('overloaded', 'This gateway is stopping. Use another one.');
    clearInterval(this.#sweep);
    this.retireAll();
    await this.#retired;
  }

  #retire(isChosen: (client: Producer | GatewaySubscription) => boolean): void {
    const { drainMs } = GATEWAY_LIMITS;
    const closing: Promise<unknown>[] = [];
    for (const [token, { producer }] of this.#producers) {
      if (!isChosen(producer)) continue;
      this.#producers.delete(token);
      this.#quota.delete(producer);
      closing.push(producer.close(drainMs));
    }
    for (const [key, subscription] of this.#subscriptions) {
      if (!isChosen(subscription)) continue;
      this.#subscriptions.delete(key);
      this.#quota.delete(subscription);
      this.#retiring.add(subscription);
      closing.push(subscription.close(drainMs).finally(() => this.#retiring.delete(subscription)));
    }
    this.#retired = Promise.all([this.#retired, ...closing]).then(() => undefined);
  }

  /** A full gateway retires the newest client of the application that has the most. Returns false if none has to give way. */
  #makeRoom(caller: GatewayCaller): boolean {
    const evictions = this.#quota.evictionsFor(this.#partyOf(caller));
    if (evictions === null) return false;
    if (evictions.length > 0) this.#retire((client) => evictions.includes(client));
    return true;
  }

  #partyOf(caller: GatewayCaller): string {
    const [application = caller.name] = caller.scope;
    return application;
  }

  #optionsOf(caller: GatewayCaller) {
    return { ...optionsFor(this.#options, caller), ...this.#ports.logins() };
  }

  #allSubscriptions(): GatewaySubscription[] {
    return [...this.#subscriptions.values(), ...this.#retiring];
  }

  /** A caller that only waits, or holds a lease, sends no request that would have its token checked. */
  #checkTokens(): void {
    const tokens = new Set(this.#allSubscriptions().map(({ token }) => token));
    for (const token of tokens) this.#ports.checkToken(token);
  }

  #closeIdle(): void {
    for (const [key, { producer, usedMs }] of this.#producers) {
      if (performance.now() - usedMs <= GATEWAY_LIMITS.producerIdleMs) continue;
      this.#producers.delete(key);
      this.#quota.delete(producer);
      void producer.close();
    }
    for (const [key, subscription] of this.#subscriptions) {
      const isOver =
        subscription.idleMs > GATEWAY_LIMITS.subscriptionIdleMs ||
        (subscription.refusal !== null && subscription.held === 0);
      if (!isOver) continue;
      this.#subscriptions.delete(key);
      this.#quota.delete(subscription);
      void subscription.close(0);
    }
  }
}
