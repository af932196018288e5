/**
 * Fetches call statistics from the hosts of a service, but only while somebody asks for them. Each Alibaba Sentinel
 * client keeps its own log of metrics.
 */
import pLimit from 'p-limit';
import { type Service, type ServiceHost, serviceHostKey } from '../../../core/state/applications/service.ts';
import { ruledResources } from '../../applications/services/host-counts.ts';
import { SERVICE_LIMITS } from '../../applications/services/limits.ts';
import {
  changesFor,
  holdsRulesOf,
  type RuleHistory,
  unrecognisedText,
} from '../../applications/services/rule-history.ts';
import {
  type HostTraffic,
  linesToKeep,
  type ServiceViews,
  trafficOf,
} from '../../applications/services/traffic.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import { isDoneWithin } from '../shared-results.ts';
import { CommandPort } from './command-port.ts';

type Kept = {
  readonly application: string;
  traffic: HostTraffic;
  askedMs: number;
  /** The host's last answer about the resources of the rules in `of`. */
  usage: { readonly atMs: number; readonly of: Service; readonly unseen: readonly string[] } | null;
  fetching: Promise<void> | null;
};

export class TrafficReader implements Feature {
  readonly views: ServiceViews;
  readonly #ports: FeaturePorts;
  readonly #history: RuleHistory;
  readonly #inTurn = pLimit(SERVICE_LIMITS.callsAtOnce);
  readonly #kept = new Map<string, Kept>();

  constructor(ports: FeaturePorts, history: RuleHistory) {
    this.#ports = ports;
    this.#history = history;
    this.views = {
      serviceTraffic: async (query) => {
        const { service = {} } =
          ports.applications().all.find(({ cluster, name }) => `${cluster}/${name}` === query.application) ??
          {};
        const hosts = (await ports.node.serviceHosts(query.application)).map((host) =>
          this.#refreshed(host, service),
        );
        await isDoneWithin(Promise.all(hosts.map(({ fetching }) => fetching)), SERVICE_LIMITS.trafficWaitMs);
        return trafficOf(
          service,
          hosts.map(({ traffic }) => traffic),
          query,
        );
      },
    };
  }

  async tick(): Promise<void> {
    const nowMs = this.#ports.brokers.clock.now().monotonicMs;
    for (const [key, { askedMs }] of this.#kept)
      if (nowMs - askedMs > SERVICE_LIMITS.windowMs) this.#kept.delete(key);
    const hosts = [...this.#kept.values()];
    const counts = linesToKeep(hosts.map(({ application, traffic: { lines } }) => ({ application, lines })));
    for (const [index, host] of hosts.entries()) {
      const { lines } = host.traffic;
      const dropped = lines.length - (counts[index] ?? 0);
      if (dropped > 0) host.traffic = { ...host.traffic, lines: lines.slice(dropped) };
    }
  }

  #refreshed(host: ServiceHost, service: Service): Kept {
    const { address, hostname } = host;
    const key = serviceHostKey(host);
    const nowMs = this.#ports.brokers.clock.now().monotonicMs;
    const unasked: HostTraffic = {
      address,
      hostname,
      state: 'unreachable',
      problem: `${address} has not answered yet.`,
      lines: [],
      unseen: null,
    };
    const kept = this.#kept.get(key) ?? {
      application: host.application,
      traffic: unasked,
      askedMs: Number.NEGATIVE_INFINITY,
      usage: null,
      fetching: null,
    };
    this.#kept.set(key, kept);
    if (kept.fetching !== null || nowMs - kept.askedMs < SERVICE_LIMITS.trafficEveryMs) return kept;
    kept.askedMs = nowMs;
    kept.fetching = this.#inTurn(async () => {
      const traffic = await this.#fetch(host, kept.traffic);
      kept.usage = traffic.problem === null ? await this.#usageOf(host, service, kept.usage) : null;
      kept.traffic = { ...traffic, unseen: kept.usage?.unseen ?? null };
      kept.fetching = null;
    });
    return kept;
  }

  /** A host that has seen the resource of every rule is not asked again, because its answer can be large. */
  async #usageOf(host: ServiceHost, service: Service, before: Kept['usage']): Promise<Kept['usage']> {
    const { isServiceAddress, clock } = this.#ports.brokers;
    const atMs = clock.now().monotonicMs;
    if (
      before?.of === service &&
      (before.unseen.length === 0 || atMs - before.atMs < SERVICE_LIMITS.seenEveryMs)
    )
      return before;
    const counts = await new CommandPort(host, isServiceAddress).counts('all');
    if (!counts.ok) return null;
    const seen = new Set(counts.value.map(({ resource }) => resource));
    return { atMs, of: service, unseen: ruledResources(service).filter((resource) => !seen.has(resource)) };
  }

  async #fetch(host: ServiceHost, before: HostTraffic): Promise<HostTraffic> {
    const { isServiceAddress, clock } = this.#ports.brokers;
    const port = new CommandPort(host, isServiceAddress);
    const fromWallMs = clock.now().wallMs - SERVICE_LIMITS.windowMs;
    const recent = before.lines.filter(({ wallMs }) => wallMs >= fromWallMs);
    const nextWallMs = (recent.at(-1)?.wallMs ?? fromWallMs) + 1_000;
    const held = await port.rules();
    if (!held.ok) return { ...before, state: 'unreachable', problem: held.refusal.message, lines: recent };
    const versions = this.#history.of(host);
    const isCurrent = changesFor(versions, held.value).length === 0;
    // The calls of another program must not count as the service's.
    if (!isCurrent && !holdsRulesOf(versions, held.value))
      return { ...before, state: 'outdated', problem: unrecognisedText(host.address), lines: recent };
    const added = await port.metrics(nextWallMs);
    if (!added.ok) return { ...before, state: 'unreachable', problem: added.refusal.message, lines: recent };
    const lines = [...recent, ...added.value.filter(({ wallMs }) => wallMs >= nextWallMs)].slice(
      -SERVICE_LIMITS.linesPerHost,
    );
    return {
      ...before,
      state: isCurrent ? 'current' : 'outdated',
      problem: null,
      lines,
    };
  }
}
