/**
 * Protects a node from its clients: the listeners' budgets, the configured address ranges, and the counters
 * and log lines for refused connections.
 */

import type { RocketmqAccessAnswer } from '../contract/status.ts';
import { auditLogOf } from '../core/access/audit.ts';
import type { NodeFinding } from '../core/node/node-health.ts';
import type { ClockPort } from '../core/node/ports.ts';
import { nodeName } from '../core/primitives/identifiers.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import type { MetadataState } from '../core/state/state.ts';
import type { AddressFilter } from '../net/inbound/address-ranges.ts';
import { ConnectionBudget, CUT_MEANINGS, type CutReason, type ListenerGuard } from '../net/inbound/budget.ts';
import { divideDescriptors, placesBeside, readDescriptorLimit } from '../net/inbound/descriptors.ts';
import { CONNECTION_LIMITS } from '../net/inbound/limits.ts';
import { RequestRates } from '../net/inbound/rates.ts';
import { createLogThrottle } from '../platform/log-throttle.ts';
import type { Logger } from '../platform/logger.ts';
import type { MetricsRegistry } from '../platform/metrics.ts';
import type { PeerGuard } from '../platform/peers/acceptor.ts';
import { type DialGuard, WITHHELD_REASONS } from '../rocketmq/client/broker-client.ts';
import type { RocketmqListenerPorts } from '../rocketmq/listener/ports.ts';
import type { Configuration } from './config.ts';
import { RefusedHosts } from './refused-hosts.ts';
import { admitsAnyOperator, configuredGaps } from './security/gaps.ts';
import { filterOfRanges } from './security/settings.ts';

const LISTENERS = {
  http: { title: 'HTTP', connections: LIMITS.httpConnections, bytes: CONNECTION_LIMITS.httpBytes },
  sentinel: {
    title: 'Sentinel',
    connections: LIMITS.sentinelConnections,
    bytes: CONNECTION_LIMITS.sentinelBytes,
  },
  rocketmq: {
    title: 'RocketMQ',
    connections: LIMITS.rocketmqConnections,
    bytes: LIMITS.rocketmqIncomingBytes,
  },
} as const;

type ListenerName = keyof typeof LISTENERS;

/**
 * At most one log line per address and cause in this time, because refused clients retry every few seconds.
 */
export const REPEATED_WARNING_MS = 60_000;
/** The node warns at its start if fewer file descriptors than this are left for clients. */
const FEW_CLIENTS = 8_192;

type GuardsPorts = {
  readonly logger: Logger;
  readonly auditLog: Pick<Logger, 'info'>;
  readonly clock: ClockPort;
  /** Returns the replicated state. Not called before the node listens. */
  readonly state: () => Pick<MetadataState, 'groups'>;
};

type RangesSetting = 'operatorRanges' | 'brokerRanges';

export function rocketmqFilterOf({ rocketmq }: Configuration, setting: RangesSetting): AddressFilter {
  const ranges = rocketmq?.[setting];
  return ranges === undefined ? () => true : filterOfRanges(`rocketmq.${setting}`, ranges);
}

/** Without `rocketmq.brokerRanges`, a new broker may join only on the node's own host. */
const LOOPBACK = ['127.0.0.0/8', '::1/128'];

export class ListenerGuards {
  readonly #refusedHosts = new RefusedHosts();
  readonly #configuration: Configuration;
  readonly #ports: GuardsPorts;
  readonly #descriptorLimit = readDescriptorLimit();
  readonly #budgets = new Map<ListenerName, ConnectionBudget>();
  /** The values of the counters, by kind of event and its labels, all of which come from fixed lists. */
  readonly #totals = new Map<string, number>();
  #servers = { count: 0, countedAtMs: Number.NEGATIVE_INFINITY };

  constructor(configuration: Configuration, ports: GuardsPorts) {
    this.#configuration = configuration;
    this.#ports = ports;
  }

  /** Creates a listener's connection budget, and its log of refused logins. Call it once for each listener. */
  ofListener(listener: ListenerName): ListenerGuard {
    const { title, bytes } = LISTENERS[listener];
    const warnOfCut = this.#warner('connection.cut');
    const warnOfLogin = this.#warner('login.refused');
    const budget = new ConnectionBudget({
      mostConnections: () => this.#placesOf(listener),
      mostBytes: bytes,
      onCut: (address, why) =>
        warnOfCut(
          { listener, address, why, total: this.#count(`cut ${listener} ${why}`) },
          `the ${title} listener ended a connection: ${CUT_MEANINGS[why]}`,
        ),
    });
    this.#budgets.set(listener, budget);
    const audit = auditLogOf({
      write: (line) => this.#ports.auditLog.info({ ...line, listener }, 'audit'),
      after: (delayMs, action) => setTimeout(action, delayMs).unref(),
    });
    return {
      budget,
      audit,
      rates: this.#ratesOf(listener),
      onRefusedLogin: (address, why, known) => {
        audit({
          who: null,
          role: null,
          address,
          operation: 'login',
          outcome: 'denied',
          reason: why,
          ...known,
        });
        warnOfLogin(
          { listener, address, why, total: this.#count(`login ${listener}`) },
          `the ${title} listener refused ${address}: ${why}`,
        );
      },
    };
  }

  #ratesOf(listener: ListenerName): RequestRates {
    const { perAddress, perToken, unlimitedRanges } = this.#configuration.access.rates;
    const warn = this.#warner('rate.exceeded');
    return new RequestRates({
      perAddress,
      perToken,
      nowMs: () => performance.now(),
      isUnlimited: filterOfRanges('access.rates.unlimitedRanges', unlimitedRanges),
      onExceeded: (by, who) =>
        warn(
          { listener, address: who, why: by, total: this.#count(`rate ${listener} ${by}`) },
          `the ${LISTENERS[listener].title} listener refuses requests: the ${by} ${who} exceeds access.rates`,
        ),
    });
  }

  /** The counters for the peer port. Nothing is logged here, because the peer port writes its own log lines. */
  ofPeers(): PeerGuard {
    return {
      onRefusedLogin: () => this.#count('login peer'),
      onCut: (why: CutReason) => this.#count(`cut peer ${why}`),
    };
  }

  ofDials(): DialGuard {
    const warn = this.#warner('broker.notDialled');
    return {
      mayDial: this.filterOf('brokerRanges'),
      mostRequests: divideDescriptors(this.#descriptorLimit, 0).brokerRequests,
      onWithheld: (address, why) => {
        const total = this.#count(`withheld ${why}`);
        if (why !== 'outOfRange') return;
        warn(
          { address, why, total },
          'a broker is registered outside rocketmq.brokerRanges: this node does not connect to it, so it cannot probe, move or govern that broker',
        );
      },
    };
  }

  ofBrokerHosts(): Pick<RocketmqListenerPorts, 'mayJoin' | 'onRefusedHost'> {
    const warn = this.#warner('broker.hostRefused');
    return {
      mayJoin: filterOfRanges(
        'rocketmq.brokerRanges',
        this.#configuration.rocketmq?.brokerRanges ?? LOOPBACK,
      ),
      onRefusedHost: (address, why) => {
        this.#refusedHosts.note(address, why, performance.now());
        const total = this.#count('login rocketmq');
        warn({ address, why, total }, `${address} was refused as a RocketMQ broker: ${why}`);
      },
    };
  }

  findings(): readonly NodeFinding[] {
    return this.#refusedHosts.findings(nodeName(this.#configuration.node), performance.now());
  }

  /** The address filter for a list of ranges in the configuration. If the list is absent, every address passes. */
  filterOf(setting: RangesSetting): AddressFilter {
    return rocketmqFilterOf(this.#configuration, setting);
  }

  /**
   * For the status: whether operators' requests and brokers' addresses are limited. Null on a node
   * without a RocketMQ listener. It omits the ranges themselves, because anybody may read the status.
   */
  rocketmqAccess(): RocketmqAccessAnswer | null {
    const { listen, rocketmq } = this.#configuration;
    if (listen.rocketmq === undefined) return null;
    return {
      operatorRequests: admitsAnyOperator(this.#configuration) ? 'open' : 'limited',
      brokerAddresses: rocketmq?.brokerRanges === undefined ? 'open' : 'limited',
    };
  }

  /** Warns at the start about gaps in security, missing ranges of RocketMQ brokers and a low limit of open files. */
  announce(print: (line: string) => void): void {
    const say = (event: string, line: string): void => {
      this.#ports.logger.warn({ event }, line);
      // Without a log file, the warning has just gone to standard error, so do not print it twice.
      if (this.#configuration.log.file !== undefined) print(line);
    };
    for (const { name, message } of configuredGaps(this.#configuration))
      this.#ports.logger.warn({ event: 'security.gap', gap: name }, message);
    if (this.rocketmqAccess()?.brokerAddresses === 'open')
      say(
        'rocketmq.noBrokerRanges',
        'this node refuses a RocketMQ broker on a new host, unless that broker signs its requests; list the hosts of brokers in rocketmq.brokerRanges',
      );
    const clients = this.#clientDescriptors();
    if (clients < FEW_CLIENTS)
      say(
        'descriptors.few',
        `this process may open ${this.#descriptorLimit} files, which leaves ${clients} connections for clients; raise the limit with LimitNOFILE or ulimit -n`,
      );
  }

  /** Sets the listeners' metrics. Counters are exported from 0, so that Prometheus sees their first increase. */
  show(measures: MetricsRegistry): void {
    const total = (key: string): number => this.#totals.get(key) ?? 0;
    for (const [listener, { connections, bytes }] of this.#budgets) {
      measures.set('pollux_listener_connections', { listener }, connections);
      measures.set('pollux_listener_connection_limit', { listener }, this.#placesOf(listener));
      measures.set('pollux_listener_held_bytes', { listener }, bytes);
      for (const by of ['address', 'token'])
        measures.setTotal(
          'pollux_rate_limited_requests_total',
          { listener, by },
          total(`rate ${listener} ${by}`),
        );
    }
    for (const listener of [...this.#budgets.keys(), 'peer']) {
      measures.setTotal('pollux_refused_logins_total', { listener }, total(`login ${listener}`));
      for (const reason of Object.keys(CUT_MEANINGS))
        measures.setTotal(
          'pollux_cut_connections_total',
          { listener, reason },
          total(`cut ${listener} ${reason}`),
        );
    }
    for (const reason of WITHHELD_REASONS)
      measures.setTotal('pollux_broker_requests_withheld_total', { reason }, total(`withheld ${reason}`));
  }

  #placesOf(listener: ListenerName): number {
    const others = [...this.#budgets].flatMap(([name, { connections }]) =>
      name === listener ? [] : [connections],
    );
    return Math.min(LISTENERS[listener].connections, placesBeside(others, this.#clientDescriptors()));
  }

  /**
   * The file descriptors that are left for clients. This is called for every new connection, so the count of Redis
   * servers, which need descriptors too, is cached for an interval.
   */
  #clientDescriptors(): number {
    const nowMs = this.#ports.clock.now().monotonicMs;
    if (nowMs - this.#servers.countedAtMs >= CONNECTION_LIMITS.checkIntervalMs) {
      let count = 0;
      for (const { kind, replicas } of this.#ports.state().groups.values())
        if (kind === 'redis') count += replicas.length;
      this.#servers = { count, countedAtMs: nowMs };
    }
    return divideDescriptors(this.#descriptorLimit, this.#servers.count).clients;
  }

  #count(key: string): number {
    const total = (this.#totals.get(key) ?? 0) + 1;
    this.#totals.set(key, total);
    return total;
  }

  /**
   * Returns a function that logs one kind of warning. Each kind has its own throttle, so that a flood of one does not
   * hide the others.
   */
  #warner(event: string): (fields: Warning, message: string) => void {
    const { logger, clock } = this.#ports;
    const mayLog = createLogThrottle(REPEATED_WARNING_MS);
    return (fields, message) => {
      if (mayLog(`${fields.address} ${fields.why}`, clock.now().monotonicMs))
        logger.warn({ event, ...fields }, message);
    };
  }
}

/** `total`: the value of the counter, which shows how many lines were left out. */
type Warning = {
  readonly listener?: ListenerName;
  readonly address: string;
  readonly why: string;
  readonly total: number;
};
