/** What the RocketMQ listener needs of the process around it. */

import type { Permission, Role } from '../../core/access/roles.ts';
import type { RocketmqPort } from '../../core/leader/rocketmq-port.ts';
import type { NodeApi } from '../../core/node/node-api.ts';
import type { ClockPort, TimerPort } from '../../core/node/ports.ts';
import type { NodeName, SiteName } from '../../core/primitives/identifiers.ts';
import type { AddressFilter } from '../../net/inbound/address-ranges.ts';
import type { ListenerGuard } from '../../net/inbound/budget.ts';
import { type ListenerTls, TLS_FIRST_BYTE, type TlsRefusal } from '../../net/inbound/handshaker.ts';

/**
 * A protocol that arrives at this port by mistake, recognised by its first byte, so that the log can say what
 * to change. The first byte of a frame's length is 0, or 1 for the largest frame. TLS is a mistake only where
 * it is not configured.
 */
type ForeignProtocol = 'tls' | 'proxyProtocol' | 'http' | 'unknown';

/** `P` of `PROXY` in version 1, and the first byte of version 2's signature. */
const PROXY_PROTOCOL = [0x50, 0x0d];
/** GET, HEAD, CONNECT, DELETE and OPTIONS. POST and PUT begin as the PROXY protocol does. */
const HTTP = ['G', 'H', 'C', 'D', 'O'].map((letter) => letter.charCodeAt(0));

/** Recognises a foreign protocol by a connection's first byte. Null for RocketMQ's remoting protocol. */
export function foreignProtocolOf(firstByte: number): ForeignProtocol | null {
  if (firstByte <= 1) return null;
  if (firstByte === TLS_FIRST_BYTE) return 'tls';
  if (PROXY_PROTOCOL.includes(firstByte)) return 'proxyProtocol';
  return HTTP.includes(firstByte) ? 'http' : 'unknown';
}

export const FOREIGN_PROTOCOL_MEANINGS: Readonly<Record<ForeignProtocol, string>> = {
  tls: 'it speaks TLS, and this node has no certificate for that: set tls, or rocketmq.listenerTls',
  proxyProtocol:
    'it begins with a PROXY protocol header, which this listener does not read: switch it off at the load balancer',
  http: 'it speaks HTTP: the HTTP listener listens on another port (`listen.http`)',
  unknown: 'it does not speak the remoting protocol of RocketMQ',
};

/** A node's RocketMQ listener, as `host:port`. */
export type RocketmqPeer = { readonly node: NodeName; readonly address: string };

/** The section `rocketmq.signatures` of the configuration. */
export type SignatureSettings = {
  /** By access key. */
  readonly accounts: ReadonlyMap<string, { readonly secretKey: string; readonly role: Role }>;
  /** Requests that need one of these permissions have to be signed. */
  readonly requiredFor: ReadonlySet<Permission>;
};

export type RocketmqListenerOptions = {
  /** If absent, the listener does not accept TLS. */
  readonly tls?: ListenerTls | null;
  /** If absent, the listener checks no signatures, like a stock name server. */
  readonly signatures?: SignatureSettings | null;
  /** If true, routes carry the order settings of topics. */
  readonly orderMessageEnable?: boolean;
  /** If true, a topic is removed from the routes once its master registers without it. */
  readonly deleteTopicWithBrokerRegistration?: boolean;
  readonly self: NodeName;
  /** Where brokers reach this node's listener. Null for the address at which a broker connected. */
  readonly advertised: string | null;
  /** The RocketMQ listeners of all nodes with a known address, this node's included. Only shown to operators. */
  readonly peers: readonly RocketmqPeer[];
  /** The version of pollux, shown as a property of the name server. */
  readonly version: string;
};

/** Why a connection was rejected. These are fields of a log line; `stranger` means another protocol. */
export type TurnedAway =
  | { readonly why: 'stranger'; readonly stranger: ForeignProtocol }
  | { readonly why: 'malformed'; readonly problem: string }
  | TlsRefusal;

/** A clause for the log that says what to change. `section` is where the listener's TLS is configured. */
export function turnedAwayText(reason: TurnedAway, section = 'rocketmq.listenerTls'): string {
  switch (reason.why) {
    case 'stranger':
      return FOREIGN_PROTOCOL_MEANINGS[reason.stranger];
    case 'plainText':
      return `it speaks no TLS, and ${section}.mode is enforcing: start it with -Dtls.enable=true`;
    case 'malformed':
      return 'what it sent is no frame';
    case 'handshake':
      return `the TLS handshake failed: compare its tls.client.trustCertPath with ${section}.certificateFile`;
    case 'clientCertificate':
      return `${reason.problem}: compare its tls.client.certPath with ${section}.caFile`;
  }
}

export type RocketmqListenerPorts = {
  readonly nodeApi: NodeApi;
  readonly clock: ClockPort;
  readonly timers: TimerPort;
  readonly guard: ListenerGuard;
  /** Who may send operators' requests. */
  readonly isOperator: AddressFilter;
  /** The hosts from which a new broker may join without a signature. */
  readonly mayJoin: AddressFilter;
  /** Called when this node or a master has refused a host as a broker. `why` is a clause with the next step. */
  readonly onRefusedHost: (host: string, why: string) => void;
  /** Probes a master whose id another broker claims. Without it, no master counts as living. */
  readonly brokers?: Pick<RocketmqPort, 'ask'> | undefined;
  /** IDC of an IP address by the node's table of ranges; null where none fits. */
  readonly idcOfAddress: (address: string) => SiteName | null;
  /** Called for a bug in a command. The other side gets an error without the detail. */
  readonly onBug: (error: Error, command: string) => void;
  readonly onTurnedAway: (address: string, reason: TurnedAway) => void;
  /** Called when a long request begins to arrive, with its whole length. */
  readonly onLongRequest: (bytes: number) => void;
  /** Called for each long request whose body is discarded as it arrives. */
  readonly onPassedOver: () => void;
};
