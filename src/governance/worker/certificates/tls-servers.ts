/** Lists the Redis servers, brokers and proxies that may speak TLS, and reads the certificates that they present. */
import { type ConnectionOptions, TLSSocket } from 'node:tls';
import { aboutBrokerSet, aboutGroup } from '../../../core/alerts/subject.ts';
import { type GroupKey, groupKey } from '../../../core/primitives/identifiers.ts';
import type { ExternalCluster } from '../../../core/state/state.ts';
import type { AddressFilter } from '../../../net/inbound/address-ranges.ts';
import { presentedChain, type Validity } from '../../../net/outbound/certificate-expiry.ts';
import { tlsOf } from '../../../redis/group-access.ts';
import { dial, endpointOf } from '../../../rocketmq/client/dial.ts';
import { EXTERNAL_LIMITS } from '../../brokers/port.ts';
import type { FeaturePorts } from '../feature.ts';

export type TlsServer = {
  readonly subject: ReturnType<typeof aboutGroup | typeof aboutBrokerSet>;
  readonly address: string;
  readonly tls: ConnectionOptions;
  readonly mayDial?: AddressFilter;
  /** Set if the nodes do not know whether the server speaks TLS, so that a failed handshake means nothing. */
  readonly mayBePlain?: boolean;
};

export type ServerPorts = Pick<FeaturePorts, 'node' | 'mirror' | 'brokers'> & {
  /** The brokers that an external cluster has beside its declared addresses. */
  discoveredAt(external: GroupKey): readonly string[];
};

/** Only clients connect to RocketMQ's proxies, so the nodes have no TLS settings for them. */
const PROXY = { tls: { ALPNProtocols: ['h2'], rejectUnauthorized: false }, mayBePlain: true };

function redisServers({ mirror, brokers: { redis } }: ServerPorts): TlsServer[] {
  return [...mirror.state().groups.values()].flatMap((group) => {
    const tls =
      redis === null || group.kind !== 'redis' ? null : tlsOf(redis, { group: group.key, accounts: group });
    const subject = aboutGroup(group.key);
    return tls === null
      ? []
      : group.replicas.map(({ endpoints }) => ({ subject, address: endpoints.client, tls }));
  });
}

function externalServers(
  { brokers, discoveredAt }: ServerPorts,
  { key, kind, addresses }: ExternalCluster,
): TlsServer[] {
  const tls = brokers.kafkaLogins.get(key)?.tls;
  const access = { kafka: tls && { tls }, rocketmq: PROXY }[kind];
  const all = new Set([...addresses.map(({ address }) => address), ...discoveredAt(key)]);
  return access === undefined
    ? []
    : [...all].map((address) => ({ subject: aboutGroup(key), address, ...access }));
}

export async function tlsServersOf(ports: ServerPorts): Promise<TlsServer[]> {
  const { accessOfCluster, mayDial } = ports.brokers;
  const registered = (await ports.node.registeredBrokers()).flatMap(({ cluster, name, address }) => {
    const { tls } = accessOfCluster(cluster);
    return tls === null ? [] : { subject: aboutBrokerSet(groupKey(cluster, name)), address, tls, mayDial };
  });
  const external = [...ports.mirror.state().externalClusters.values()].flatMap((one) =>
    externalServers(ports, one),
  );
  return [...redisServers(ports), ...registered, ...external];
}

/**
 * Makes a new connection, because a standing one keeps the certificate of its own handshake. The handshake accepts any
 * certificate, so that an expired one can be read too, and therefore nothing is sent after it. Returns null if it fails.
 */
export async function readChain({
  address,
  tls,
  mayDial = () => true,
}: TlsServer): Promise<Validity[] | null> {
  const endpoint = endpointOf(address);
  if (endpoint === null) return null;
  const target = { ...endpoint, tls: { ...tls, rejectUnauthorized: false } };
  const dialled = await dial(target, EXTERNAL_LIMITS.requestTimeoutMs, mayDial, () => undefined);
  if (dialled.kind !== 'connected') return null;
  const { socket } = dialled;
  const chain = socket instanceof TLSSocket ? presentedChain(socket, Date.now()) : [];
  // End the connection in order, or the server would log a failed handshake.
  socket.resume().end();
  setTimeout(() => socket.destroy(), EXTERNAL_LIMITS.requestTimeoutMs).unref();
  return chain.length === 0 ? null : chain;
}
