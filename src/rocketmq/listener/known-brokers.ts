/**
 * Tracks which brokers use which connection, and until when each counts as alive. Their heartbeats,
 * registrations and closed connections go to the node as evidence; nothing is decided here. `isAlive` informs
 * operators, and protects a running broker from being removed by mistake.
 */

import type { BrokerHeard } from '../../core/failover/rocketmq/evidence.ts';
import type { NodeApi } from '../../core/node/node-api.ts';
import type { ClockPort } from '../../core/node/ports.ts';
import { BoundedMap } from '../../core/primitives/bounded-map.ts';
import type { GroupName } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';

/** The default for a broker that states no heartbeat timeout. */
const HEARTBEAT_TIMEOUT_MS = 10_000;

/** Registrations of a broker that arrive within this time count as parts of one split registration. */
const ONE_REGISTRATION_MS = 50;

type Identity = Pick<BrokerHeard, 'cluster' | 'name' | 'address'>;
/** What a broker reported in its last controller heartbeat. */
export type Said = { readonly brokerId: number; readonly epoch: number };
type Spoken = Identity & { said: Said | null; registeredAtMs?: number };
type Living = { untilMs: number; channel: number };

const identityKey = ({ cluster, name, address }: Identity): string => `${cluster}/${name}/${address}`;

export class KnownBrokers {
  readonly #nodeApi: Pick<NodeApi, 'brokerHeard'>;
  readonly #clock: ClockPort;
  readonly #ofChannel = new Map<number, Map<string, Spoken>>();
  /** Until when each broker counts as alive. The map is ordered by last heartbeat, the oldest first. */
  readonly #living = new BoundedMap<string, Living>(LIMITS.rocketmqBrokersHeard);

  constructor(nodeApi: Pick<NodeApi, 'brokerHeard'>, clock: ClockPort) {
    this.#nodeApi = nodeApi;
    this.#clock = clock;
  }

  heard(heard: Exclude<BrokerHeard, { what: 'closed' }>): void {
    const { channel } = heard;
    const key = identityKey(heard);
    const brokers = this.#ofChannel.get(channel) ?? new Map<string, Spoken>();
    this.#ofChannel.set(channel, brokers);
    if (brokers.has(key) || brokers.size < LIMITS.rocketmqBrokersPerConnection) {
      const { cluster, name, address } = heard;
      const spoken: Spoken = brokers.get(key) ?? { cluster, name, address, said: null };
      brokers.set(key, spoken);
      if (heard.what === 'heartbeat') {
        spoken.said = { brokerId: heard.brokerId, epoch: heard.epoch };
        this.#lives(key, heard.timeoutMs, channel);
      }
    }
    this.#nodeApi.brokerHeard(heard);
  }

  /** Records a registration. The parts of a split registration count as one sign of life. */
  registered(sign: Extract<BrokerHeard, { what: 'registered' }>): void {
    const spokenOn = (): Spoken | undefined => this.#ofChannel.get(sign.channel)?.get(identityKey(sign));
    const nowMs = this.#clock.now().monotonicMs;
    if (nowMs - (spokenOn()?.registeredAtMs ?? Number.NEGATIVE_INFINITY) < ONE_REGISTRATION_MS) return;
    this.heard(sign);
    const spoken = spokenOn();
    if (spoken !== undefined) spoken.registeredAtMs = nowMs;
  }

  /** Records that a connection has closed, and returns its brokers, except those that send heartbeats on another one. */
  closed(channel: number): readonly Identity[] {
    const brokers = this.#ofChannel.get(channel);
    if (brokers === undefined) return [];
    this.#ofChannel.delete(channel);
    for (const [key, { cluster, name, address }] of brokers) {
      if (this.#living.get(key)?.channel === channel) this.#living.delete(key);
      this.#nodeApi.brokerHeard({ cluster, name, address, what: 'closed', channel });
    }
    return [...brokers.values()].filter((broker) => !this.isAlive(broker));
  }

  /** The id and epoch in the last heartbeat that a broker of that set sent on this connection. */
  saidOn(channel: number, name: GroupName): Said | null {
    for (const spoken of this.#ofChannel.get(channel)?.values() ?? [])
      if (spoken.name === name && spoken.said !== null) return spoken.said;
    return null;
  }

  /** True for the connection of a broker, false for that of a client. */
  isOfBroker(channel: number): boolean {
    return this.#ofChannel.has(channel);
  }

  /** True if this node gets the broker's controller heartbeats, and the last one is recent. */
  isAlive(identity: Identity): boolean {
    const living = this.#living.get(identityKey(identity));
    return living !== undefined && living.untilMs >= this.#clock.now().monotonicMs;
  }

  #lives(key: string, timeoutMs: number, channel: number): void {
    const untilMs = this.#clock.now().monotonicMs + (timeoutMs > 0 ? timeoutMs : HEARTBEAT_TIMEOUT_MS);
    this.#living.set(key, { untilMs, channel });
  }
}
