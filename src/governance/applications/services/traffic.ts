/** Turns the metric lines of a service's hosts into what `GET /v1/services/NAME/traffic` answers. */

import { detached } from '../../../core/primitives/bounded-text.ts';
import { takeFairly } from '../../../core/primitives/fair-limits.ts';
import { groupBy, sortedBy, sum } from '../../../core/primitives/lists.ts';
import type { Service, ServiceHost } from '../../../core/state/applications/service.ts';
import { SLOW_MS } from '../../../core/streams/session-messages.ts';
import { ruledResources } from './host-counts.ts';
import { SERVICE_LIMITS } from './limits.ts';

type Calls = { passed: number; blocked: number; failed: number; slow: number };

/** One resource of one host in one second. */
export type MetricLine = Omit<Calls, 'slow'> & {
  readonly wallMs: number;
  readonly resource: string;
  readonly ended: number;
  readonly meanMs: number;
};

export type HostTraffic = {
  readonly address: string;
  readonly hostname: string;
  readonly state: 'current' | 'outdated' | 'unreachable';
  readonly problem: string | null;
  readonly lines: readonly MetricLine[];
  /** The resources of rules that the host has not seen since its start. It is null if the host has not said. */
  readonly unseen: readonly string[] | null;
};

export type TrafficQuery = {
  readonly application: string;
  readonly resource?: string | undefined;
  readonly host?: string | undefined;
};

const LINE = /^(\d{1,15})\|([^|]{1,500})\|(\d{1,15})\|(\d{1,15})\|(\d{1,15})\|(\d{1,15})\|(\d{1,15})/;

/** Names that begin with two underscores are Sentinel's own, such as its processor load. */
export function parseMetricLines(text: string): MetricLine[] {
  // The lines of one resource share one copy of its name.
  const keptNames = new Map<string, string>();
  const keptName = (resource: string): string => {
    const name = keptNames.get(resource) ?? detached(resource);
    keptNames.set(resource, name);
    return name;
  };
  return text.split('\n', SERVICE_LIMITS.linesPerHost).flatMap((line) => {
    const [, time, resource, ...counts] = LINE.exec(line) ?? [];
    const [passed = 0, blocked = 0, ended = 0, failed = 0, meanMs = 0] = counts.map(Number);
    return resource === undefined || resource.startsWith('__')
      ? []
      : { wallMs: Number(time), resource: keptName(resource), passed, blocked, ended, failed, meanMs };
  });
}

/** Lines are kept or dropped in blocks, because a node may hold half a million of them, and checks them every second. */
const LINES_PER_BLOCK = 100;

/** Returns how many of its newest lines each host may keep. The services share the limit. */
export function linesToKeep(
  hosts: readonly { readonly application: string; readonly lines: readonly MetricLine[] }[],
): number[] {
  const blocks = hosts.flatMap(({ application, lines }, host) =>
    Array.from({ length: Math.ceil(lines.length / LINES_PER_BLOCK) }, (_, age) => {
      const end = lines.length - age * LINES_PER_BLOCK;
      const block = lines.slice(Math.max(0, end - LINES_PER_BLOCK), end);
      const bytes = sum(block.map(({ resource }) => SERVICE_LIMITS.lineBytes + resource.length));
      return { application, host, age, lines: block.length, bytes };
    }),
  );
  const kept = takeFairly(
    sortedBy(blocks, ({ age }) => age),
    SERVICE_LIMITS.keptLinesBytes,
    ({ application }) => application,
    ({ bytes }) => bytes,
  );
  const byHost = groupBy(kept, ({ host }) => host);
  return hosts.map((_, host) => sum((byHost.get(host) ?? []).map(({ lines }) => lines)));
}

/** A metric line has an underscore for each bar in a resource's name. */
const byMetricName = <Rule>(rules: Readonly<Record<string, Rule>> = {}): ReadonlyMap<string, Rule> =>
  new Map(Object.entries(rules).map(([resource, rule]) => [resource.replaceAll('|', '_'), rule]));

/** A rule for such a resource has never acted, often because the name is mistyped. Hosts that cannot be read do not count. */
function unusedResources(service: Service, hosts: readonly HostTraffic[]): string[] {
  const lists = hosts.flatMap(({ unseen }) => (unseen === null ? [] : new Set(unseen)));
  return lists.length === 0
    ? []
    : ruledResources(service).filter((resource) => lists.every((unseen) => unseen.has(resource)));
}

export function trafficOf(service: Service, hosts: readonly HostTraffic[], query: TrafficQuery) {
  const breakers = byMetricName(service.breakers);
  const sumsBy = <Key>(lines: readonly MetricLine[], keyOf: (line: MetricLine) => Key): [Key, Calls][] => {
    const sums = new Map<Key, Calls>();
    for (const line of lines) {
      const calls = sums.get(keyOf(line)) ?? { passed: 0, blocked: 0, failed: 0, slow: 0 };
      sums.set(keyOf(line), calls);
      for (const count of ['passed', 'blocked', 'failed'] as const) calls[count] += line[count];
      // Sentinel reports only the mean time of each second.
      if (line.meanMs > (breakers.get(line.resource)?.slowCallMs ?? SLOW_MS)) calls.slow += line.ended;
    }
    return [...sums];
  };
  const rows = hosts
    .flatMap(({ address, lines }) =>
      sumsBy(lines, (line) => line.resource).map(([resource, calls]) => ({ resource, address, ...calls })),
    )
    .sort((one, other) => other.passed + other.blocked - one.passed - one.blocked);
  const resource = query.resource?.replaceAll('|', '_') ?? rows[0]?.resource;
  const plotted = hosts.filter(
    ({ address, state }) => (query.host ?? address) === address && state !== 'unreachable',
  );
  const lines = plotted.flatMap((host) => host.lines.filter((line) => line.resource === resource));
  const seconds = sumsBy(lines, (line) => line.wallMs).map(([wallMs, calls]) => ({ wallMs, ...calls }));
  const rule = byMetricName(service.flowRules).get(resource ?? '');
  const limitPerSecond = rule === undefined || plotted.length === 0 ? null : rule.perSecond * plotted.length;
  return {
    windowMs: SERVICE_LIMITS.windowMs,
    hosts: hosts.map(({ address, hostname, state, problem }) => ({ address, hostname, state, problem })),
    unusedResources: unusedResources(service, hosts),
    rows: rows.slice(0, SERVICE_LIMITS.rows),
    leftOff: Math.max(0, rows.length - SERVICE_LIMITS.rows),
    plot:
      resource === undefined
        ? null
        : { resource, limitPerSecond, seconds: seconds.sort((one, other) => one.wallMs - other.wallMs) },
  };
}

export type ServiceViews = { serviceTraffic(query: TrafficQuery): Promise<ReturnType<typeof trafficOf>> };

/** Has the worker bring the rules of a host up to date whose heartbeat has just arrived. It does not wait for the host. */
export type HeartbeatViews = { serviceHeartbeat(host: ServiceHost): void };
