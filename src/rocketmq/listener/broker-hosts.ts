/**
 * The hosts from which this node accepts the requests of each broker: those in the broker's own addresses, those that the tier
 * has stored, and the one from which the broker last connected. That one differs behind NAT, and for a broker with a host name.
 */
import { isIP, SocketAddress } from 'node:net';
import { splitAddress } from '../../core/primitives/address.ts';
import { BoundedMap } from '../../core/primitives/bounded-map.ts';
import type { GroupName } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import type { Broker } from '../../core/state/rocketmq/broker-set-state.ts';
import type { RocketmqListenerPorts } from './ports.ts';

/**
 * A broker's links to a node, each with the time after which it counts as silent. A link is one connection with periodic requests.
 * A load balancer or a NAT gateway can show each link at another host.
 */
const SILENT_AFTER_MS = { nameServer: 65_000, controller: 5_000, plugIn: 5_000, rates: 5_000 } as const;
export type LinkKind = keyof typeof SILENT_AFTER_MS;
const LINKS = Object.keys(SILENT_AFTER_MS) as readonly LinkKind[];

/** The links on which a broker talks to its controller. */
export const controllerLinksOf = (broker: Broker | undefined): readonly LinkKind[] =>
  broker?.hasPlugIn ? ['controller', 'plugIn'] : ['controller'];

export type BrokerAt = {
  readonly name: GroupName;
  /** The broker's address for clients. Empty if a request names no broker that has one. */
  readonly address: string;
  /** The links whose hosts count. */
  readonly links: readonly LinkKind[];
};

type Connection = { readonly host: string; isOpen(): boolean };

/** The last request on a link. */
type Contact = { readonly connection: Connection; readonly atMs: number; readonly keyDigest: string | null };

/** One spelling for each IP address, because Java and Node.js write IPv6 differently. Null for any other text. */
export function canonicalHost(host: string): string | null {
  const family = isIP(host);
  if (family !== 6) return family === 4 ? host : null;
  return new SocketAddress({ address: host, family: 'ipv6' }).address.replace(/^::ffff:(?=[\d.]+$)/, '');
}

const hostOf = (address: string): string | null =>
  canonicalHost(address.includes(':') ? splitAddress(address).host : address);

type Addresses = Pick<Broker, 'address' | 'haAddress'>;

/** The IP addresses in a broker's addresses for clients and for replication. */
const ownHostsOf = (broker: Addresses | undefined): readonly string[] =>
  [broker?.address, broker?.haAddress].flatMap((address) => hostOf(address ?? '') ?? []);

const keyOf = ({ name, address }: BrokerAt, link: LinkKind): string => `${link} ${name} ${address}`;

type Ports = Pick<RocketmqListenerPorts, 'nodeApi' | 'clock'>;

export class BrokerHosts {
  readonly #ports: Ports;
  readonly #contacts = new BoundedMap<string, Contact>(LINKS.length * LIMITS.brokersTracked);

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  isKnown(broker: BrokerAt): boolean {
    return this.#controlled(broker) !== undefined || this.#registered(broker) !== undefined;
  }

  /** The hosts that remain when the broker stops, and when this node restarts. */
  storedHostsOf(broker: BrokerAt): readonly string[] {
    const inherited = (this.#ports.nodeApi.state().inheritedHosts.get(broker.name) ?? [])
      .filter(({ address }) => address === broker.address)
      .flatMap(({ host }) => canonicalHost(host) ?? []);
    return [...ownHostsOf(this.#controlled(broker)), ...inherited];
  }

  hostsOf(broker: BrokerAt): readonly string[] {
    const contacts = this.isKnown(broker)
      ? broker.links.flatMap((link) => this.#contact(broker, link) ?? [])
      : [];
    const connected = contacts.map(({ connection }) => connection.host);
    return [
      ...new Set([...this.storedHostsOf(broker), ...ownHostsOf(this.#registered(broker)), ...connected]),
    ];
  }

  isHostOfSet(name: GroupName, host: string): boolean {
    const { brokerSets, namedSets, inheritedHosts } = this.#ports.nodeApi.state();
    const brokers = [...(brokerSets.get(name)?.brokers.values() ?? []), ...(inheritedHosts.get(name) ?? [])];
    const addresses = [
      ...brokers.map(({ address }) => address),
      ...(namedSets.get(name)?.addresses.values() ?? []),
    ];
    return addresses.some((address) => this.hostsOf({ name, address, links: LINKS }).includes(host));
  }

  /** The host from which the broker is sending requests. Null if its links are closed or silent. */
  liveHostOf(broker: BrokerAt): string | null {
    const nowMs = this.#ports.clock.now().monotonicMs;
    for (const link of broker.links) {
      const contact = this.#contact(broker, link);
      if (contact?.connection.isOpen() === true && nowMs - contact.atMs < SILENT_AFTER_MS[link])
        return contact.connection.host;
    }
    return null;
  }

  /** Records an admitted periodic request. */
  noteContact(broker: BrokerAt, connection: Connection, keyDigest: string | null): void {
    if (broker.address === '' || broker.address.length > LIMITS.opaqueCharacters) return;
    const atMs = this.#ports.clock.now().monotonicMs;
    for (const link of broker.links) this.#contacts.set(keyOf(broker, link), { connection, atMs, keyDigest });
  }

  /** With the key of that digest, a slave proves itself to a master that sees it at another host than the nodes do. */
  keyDigestOf(broker: BrokerAt): string | null {
    return this.#contact(broker, 'plugIn')?.keyDigest ?? null;
  }

  #contact(broker: BrokerAt, link: LinkKind): Contact | undefined {
    return this.#contacts.get(keyOf(broker, link));
  }

  #controlled({ name, address }: BrokerAt): Addresses | undefined {
    const brokers = this.#ports.nodeApi.state().brokerSets.get(name)?.brokers.values() ?? [];
    return address === '' ? undefined : [...brokers].find((broker) => broker.address === address);
  }

  #registered({ name, address }: BrokerAt): Addresses | undefined {
    const registration = this.#ports.nodeApi.state().registrations.get(address);
    return registration?.name === name ? registration : undefined;
  }
}
