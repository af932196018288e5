/**
 * The hosts from which this node accepts the requests of each broker. They are the hosts in the broker's own addresses, and
 * those from which an admitted broker has really connected. The two differ behind NAT, and for a broker with a host name.
 */
import { isIP, SocketAddress } from 'node:net';
import { splitAddress } from '../../core/primitives/address.ts';
import { BoundedMap } from '../../core/primitives/bounded-map.ts';
import type { GroupName } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import type { RocketmqListenerPorts } from './ports.ts';

/** A broker has an address setting for each of these services, so each may see it at another host, as behind a load balancer. */
const SERVICES = ['nameServer', 'controller', 'rates'] as const;
export type Service = (typeof SERVICES)[number];

/** A broker that connects from its own address keeps other hosts out for this long, unless that connection closes. Each time exceeds the pause between its requests. */
const EXCLUSIVE_MS: Readonly<Record<Service, number>> = {
  nameServer: 65_000,
  controller: 10_000,
  rates: 10_000,
};

export type BrokerAt = {
  readonly name: GroupName;
  /** The broker's address for clients. Empty if a request names no broker that has one. */
  readonly address: string;
  readonly service: Service;
};

type Connection = { readonly host: string; isOpen(): boolean };

type Seen = {
  /** The newest host is the last. */
  hosts: readonly string[];
  /** The last request that the broker has sent from the host of its own address. */
  direct?: { readonly atMs: number; readonly connection: Connection };
  keyDigest?: string;
};

/** One spelling for each IP address, because Java and Node.js write IPv6 differently. Null for any other text. */
export function canonicalHost(host: string): string | null {
  const family = isIP(host);
  if (family !== 6) return family === 4 ? host : null;
  return new SocketAddress({ address: host, family: 'ipv6' }).address.replace(/^::ffff:(?=[\d.]+$)/, '');
}

const hostOf = (address: string): string | null =>
  canonicalHost(address.includes(':') ? splitAddress(address).host : address);

const keyOf = ({ service, name, address }: BrokerAt): string => `${service} ${name} ${address}`;

type Ports = Pick<RocketmqListenerPorts, 'nodeApi' | 'clock'>;

export class BrokerHosts {
  readonly #ports: Ports;
  readonly #seen = new BoundedMap<string, Seen>(SERVICES.length * LIMITS.brokersTracked);

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  isKnown(broker: BrokerAt): boolean {
    return this.#addressesOf(broker).length > 0;
  }

  hostsOf(broker: BrokerAt): readonly string[] {
    const inherited = (this.#ports.nodeApi.state().inheritedHosts.get(broker.name) ?? [])
      .filter(({ address }) => address === broker.address)
      .map(({ host }) => host);
    const addresses = this.#addressesOf(broker);
    const own = addresses.flatMap((address) => hostOf(address) ?? []);
    const seen = addresses.length > 0 ? (this.#seen.get(keyOf(broker))?.hosts ?? []) : [];
    return [...new Set([...own, ...seen, ...inherited])];
  }

  isHostOfSet(name: GroupName, host: string): boolean {
    const { brokerSets, namedSets, inheritedHosts } = this.#ports.nodeApi.state();
    const brokers = [...(brokerSets.get(name)?.brokers.values() ?? []), ...(inheritedHosts.get(name) ?? [])];
    const addresses = [
      ...brokers.map(({ address }) => address),
      ...(namedSets.get(name)?.addresses.values() ?? []),
    ];
    return addresses.some((address) =>
      SERVICES.some((service) => this.hostsOf({ name, address, service }).includes(host)),
    );
  }

  /** Whether the broker is running at its own address. A request from another host then cannot be the broker's. */
  isHeardDirectly(broker: BrokerAt): boolean {
    const direct = this.#seen.get(keyOf(broker))?.direct;
    if (direct === undefined || !direct.connection.isOpen()) return false;
    return this.#ports.clock.now().monotonicMs - direct.atMs < EXCLUSIVE_MS[broker.service];
  }

  /** Records the host of an admitted request. */
  noteHost(broker: BrokerAt, connection: Connection): void {
    const { host } = connection;
    if (broker.address === '' || broker.address.length > LIMITS.opaqueCharacters) return;
    const seen = this.#seen.get(keyOf(broker)) ?? { hosts: [] };
    seen.hosts = [...seen.hosts.filter((other) => other !== host), host].slice(-LIMITS.hostsPerBroker);
    if (host === hostOf(broker.address))
      seen.direct = { atMs: this.#ports.clock.now().monotonicMs, connection };
    this.#seen.set(keyOf(broker), seen);
  }

  /** With the key of that digest, a slave proves itself to a master that sees it at another host than the nodes do. */
  noteKeyDigest(broker: BrokerAt, keyDigest: string): void {
    const seen = this.#seen.get(keyOf(broker));
    if (seen !== undefined) seen.keyDigest = keyDigest;
  }

  keyDigestOf(broker: BrokerAt): string | null {
    return this.#seen.get(keyOf(broker))?.keyDigest ?? null;
  }

  /** The broker's addresses for clients and for replication. Empty if the tier does not know the broker. */
  #addressesOf({ name, address }: BrokerAt): readonly string[] {
    const { brokerSets, registrations } = this.#ports.nodeApi.state();
    const known =
      [...(brokerSets.get(name)?.brokers.values() ?? [])].find((broker) => broker.address === address) ??
      (registrations.get(address)?.name === name ? registrations.get(address) : undefined);
    return known === undefined || address === '' ? [] : [address, known.haAddress ?? ''];
  }
}
