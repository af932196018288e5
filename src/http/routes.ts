/**
 * Answers for routes, the listener's busiest path. The answer to a URL is cached with its parsed query. It is valid
 * while no change affects routes, and while the node can confirm that its state is up to date. Invariant: only URLs
 * that passed the contract's schemas are cached, so a hit is as well validated as a miss.
 */

import { ENDPOINTS } from '../contract/endpoints.ts';
import type { RouteAnswer } from '../contract/routes.ts';
import type { AlertChange } from '../core/alerts/board.ts';
import { isOutage } from '../core/alerts/outages.ts';
import type { TierEvent } from '../core/leader/effects.ts';
import type { NodeApi } from '../core/node/node-api.ts';
import { BoundedMap } from '../core/primitives/bounded-map.ts';
import {
  type ClusterName,
  clusterName,
  type Epoch,
  type GroupKey,
  groupKey,
  type SiteName,
  siteName,
  type TopicName,
  topicName,
} from '../core/primitives/identifiers.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import {
  answerOfRoute,
  masterOfCurrentEpoch,
  type Outages,
  type Route,
  type RouteQuery,
  routeOf,
} from '../core/routing/route.ts';
import { findTopic } from '../core/state/queries.ts';
import { checkInCharge, type HttpListenerPorts, parsePart, readBarrier } from './endpoint.ts';

/** The query of a URL as text values. A parameter that is given twice is refused. */
export function parseQueryText(url: string): Result<Readonly<Record<string, string>>> {
  const mark = url.indexOf('?');
  if (mark < 0) return accepted({});
  const values = new Map<string, string>();
  for (const [name, value] of new URLSearchParams(url.slice(mark + 1))) {
    if (values.has(name)) {
      return refused('invalidRequest', `Query parameter ${name} is given more than once.`, {
        field: name,
        expected: 'one value',
      });
    }
    values.set(name, value);
  }
  return accepted(Object.fromEntries(values));
}

type Waiting = {
  readonly groups: ReadonlySet<GroupKey>;
  readonly after: number;
  readonly answer: () => void;
};
/**
 * Long polling for routes, so that a client learns of a new master at once. An answer is held until a group of the
 * topic has changed and one of its groups takes writes. A node without a leader holds answers too, because the next
 * leader may complete a failover. Invariant: no answer is held longer than its client asked for.
 */

export class RouteNews {
  readonly #nodeApi: NodeApi;
  readonly #limit: number;
  readonly #waiting = new Set<Waiting>();
  /** The log index at which each group's routes last changed, as far as this listener has seen it. */
  readonly #changedAt = new BoundedMap<GroupKey, number>(LIMITS.groups);
  readonly #unsubscribe: () => void;
  /** The raised alerts about outages, by their ids. */
  readonly #outageAlerts = new Map<string, { group: GroupKey; alert: string; epoch: Epoch }>();
  #outages: Outages | null = null;

  constructor(nodeApi: NodeApi, limit: number = LIMITS.routesHeld) {
    this.#nodeApi = nodeApi;
    this.#limit = limit;
    for (const alert of nodeApi.alerts()) this.#noteAlert({ type: 'alertRaised', alert });
    this.#unsubscribe = nodeApi.subscribe((event) => this.#note(event));
  }

  /** Number of held answers; never above the limit. */
  get held(): number {
    return this.#waiting.size;
  }

  /** The groups that take no writes. It is the same object until such an alert is raised or cleared. */
  get outages(): Outages {
    this.#outages ??= new Map([...this.#outageAlerts.values()].map((outage) => [outage.group, outage]));
    return this.#outages;
  }

  /**
   * Resolves once a group of the topic has changed later than `after` and one of them can be written to, or when the
   * time is over.
   */
  ofTopic(
    topic: { readonly cluster: ClusterName; readonly topic: TopicName },
    { after, holdMs }: { readonly after: number; readonly holdMs: number },
  ): Promise<void> {
    const found = findTopic(this.#nodeApi.state(), topic.cluster, topic.topic);
    const groups = new Set(found?.queues.map(({ group }) => group) ?? []);
    // If this listener has seen no change of a group, the group may have changed before the listener started. So assume
    // that it changed with the last change of any route.
    const revision = this.#nodeApi.routesRevision();
    const hasChanged = [...groups].some((group) => (this.#changedAt.get(group) ?? revision) > after);
    // A checkpoint changes its group every second, but no route. A client can do nothing with such an answer.
    const isNews = hasChanged && revision > after;
    if ((isNews && this.#canBeWritten(groups)) || groups.size === 0 || this.#waiting.size >= this.#limit)
      return Promise.resolve();
    return new Promise((resolve) => {
      const waiting = {
        groups,
        after,
        answer: () => {
          clearTimeout(timer);
          this.#waiting.delete(waiting);
          resolve();
        },
      };
      const timer = setTimeout(waiting.answer, holdMs);
      this.#waiting.add(waiting);
    });
  }

  /** Answers all held requests. */
  close(): void {
    this.#unsubscribe();
    for (const waiting of this.#waiting) waiting.answer();
  }

  #note(event: TierEvent): void {
    if (event.type === 'alertRaised' || event.type === 'alertCleared') this.#noteAlert(event);
    if (event.type !== 'routesChanged') return;
    this.#changedAt.set(event.group, event.index);
    for (const waiting of this.#waiting) {
      // A node that lags behind may only now apply a change that the client already knows from another node.
      if (
        event.index > waiting.after &&
        waiting.groups.has(event.group) &&
        this.#canBeWritten(waiting.groups)
      )
        waiting.answer();
    }
  }

  #noteAlert({ type, alert }: AlertChange): void {
    if (alert.subject.kind !== 'group' || !isOutage(alert)) return;
    const { group } = alert.subject;
    const epoch = this.#nodeApi.state().groups.get(group)?.epoch;
    this.#outages = null;
    if (type === 'alertRaised' && epoch !== undefined) {
      this.#outageAlerts.set(alert.id, { group, alert: alert.name, epoch });
      return;
    }
    this.#outageAlerts.delete(alert.id);
    // A master that answers again changes nothing in the state, so no other event would end these waits.
    for (const waiting of this.#waiting)
      if (waiting.groups.has(group) && this.#canBeWritten(waiting.groups)) waiting.answer();
  }

  #canBeWritten(groups: ReadonlySet<GroupKey>): boolean {
    const declared = this.#nodeApi.state().groups;
    return [...groups].some((key) => {
      const group = declared.get(key);
      return group !== undefined && masterOfCurrentEpoch(group) !== null;
    });
  }
}

function isMasterProven(
  nodeApi: NodeApi,
  { cluster }: Route,
  { group, master }: Route['groups'][number],
): boolean {
  const standing = nodeApi.masterStanding(groupKey(cluster, group));
  return standing.kind === 'proven' && standing.master === master?.replica;
}

const routeView = (nodeApi: NodeApi, route: Route): RouteAnswer =>
  answerOfRoute(route, (group) =>
    route.stale ? { masterProven: isMasterProven(nodeApi, route, group) } : {},
  );

/**
 * An encoded route answer. It is cached as text, because Node sends a string in one write with the headers, but a
 * Buffer separately, which is slower.
 */
export type ReadyRoute = { readonly text: string; readonly byteLength: number };

type Entry = {
  readonly query: RouteQuery;
  /** The URL names no IDC, so the answer depends on the client's address and is cached under {@link placedKey}. */
  readonly byAddress: boolean;
  readonly outages: Outages;
  revision: number;
  body: ReadyRoute | null;
};

type AskedRoute = {
  readonly query: RouteQuery;
  readonly byAddress: boolean;
  readonly linearizable: boolean;
  /** Hold the answer until there is a change after the index `after`; null to answer at once. */
  readonly hold: { readonly after: number; readonly holdMs: number } | null;
};

/** Longer URLs are answered but not cached. Two names of full length and the other parameters fit. */
const REMEMBERED_URL_CHARACTERS = 512;

/**
 * The cache key of a URL's answer for clients in one IDC. A URL contains no space, so such a key never equals a URL.
 */
const placedKey = (url: string, idc: SiteName | null): string => `${url} ${idc ?? ''}`;

/** The IDC of a client that named none, from its address. Null at the witness site, which is not an IDC. */
export function idcOfClient(ports: HttpListenerPorts, address: string | undefined): SiteName | null {
  const idc = address === undefined ? null : ports.idcOfAddress(address);
  return idc !== null && ports.nodeApi.state().sites.get(idc)?.kind === 'idc' ? idc : null;
}

export class RouteAnswers {
  readonly #ports: HttpListenerPorts;
  readonly #news: RouteNews;
  /** A busy URL that was evicted is cached again with its next request. */
  readonly #entries: BoundedMap<string, Entry>;

  constructor(ports: HttpListenerPorts, news: RouteNews, limit: number = LIMITS.cachedRoutes) {
    this.#ports = ports;
    this.#news = news;
    this.#entries = new BoundedMap(limit);
  }

  /** Number of cached URLs; never above the limit. */
  get size(): number {
    return this.#entries.size;
  }

  /** The cached answer to a URL; null if there is no valid one. */
  ready(url: string, address: string | undefined): ReadyRoute | null {
    const entry = this.#entries.get(url);
    if (entry === undefined) return null;
    const placed = entry.byAddress
      ? this.#entries.get(placedKey(url, idcOfClient(this.#ports, address)))
      : entry;
    if (placed === undefined || placed.body === null || placed.outages !== this.#news.outages) return null;
    const { nodeApi } = this.#ports;
    return placed.revision === nodeApi.routesRevision() && nodeApi.isCurrent() ? placed.body : null;
  }

  /**
   * Builds the answer to a route request, and caches it if possible. It refuses an invalid request, and passes on the
   * refusals of `routeOf` and of the read barrier.
   */
  async answer(url: string, parameters: unknown, address: string | undefined): Promise<Result<ReadyRoute>> {
    const known = this.#entries.get(url);
    const asked =
      known === undefined
        ? this.#parse(url, parameters)
        : accepted({ ...known, linearizable: false, hold: null });
    if (!asked.ok) return asked;
    const { byAddress, linearizable, hold } = asked.value;
    if (hold !== null) await this.#news.ofTopic(asked.value.query, hold);
    const inCharge = checkInCharge(this.#ports);
    if (!inCharge.ok) return inCharge;
    if (linearizable) {
      const barrier = await readBarrier(this.#ports);
      if (!barrier.ok) return barrier;
    }
    const { nodeApi } = this.#ports;
    const query = byAddress
      ? { ...asked.value.query, idc: idcOfClient(this.#ports, address) }
      : asked.value.query;
    const revision = nodeApi.routesRevision();
    const current = nodeApi.isCurrent();
    const { outages } = this.#news;
    // After a read barrier the answer is current, whatever happens to the leader from then on.
    const stale = !current && !linearizable;
    // Nobody updates the alerts of a stale node, so they could outlast the outage.
    const route = routeOf(nodeApi.state(), query, { index: revision, stale, ...(!stale && { outages }) });
    if (!route.ok) return route;
    const text = JSON.stringify(routeView(nodeApi, route.value));
    const body = { text, byteLength: Buffer.byteLength(text) };
    // The route of one of RocketMQ's own topics also follows from registrations, which do not advance the revision.
    const isCacheable = findTopic(nodeApi.state(), query.cluster, query.topic) !== null;
    if (isCacheable && current && !linearizable && hold === null && url.length <= REMEMBERED_URL_CHARACTERS) {
      const entry = { query, byAddress, outages, revision, body };
      if (byAddress) {
        this.#entries.set(url, { ...entry, body: null });
        this.#entries.set(placedKey(url, query.idc), entry);
      } else this.#entries.set(url, entry);
    }
    return accepted(body);
  }

  #parse(url: string, rawParameters: unknown): Result<AskedRoute> {
    const parameters = parsePart('path', ENDPOINTS.route.parameters, rawParameters);
    if (!parameters.ok) return parameters;
    const text = parseQueryText(url);
    if (!text.ok) return text;
    const query = parsePart('query', ENDPOINTS.route.query, text.value);
    if (!query.ok) return query;
    const { cluster, idc, consistency, after, holdMs } = query.value;
    return accepted({
      query: {
        cluster: clusterName(cluster),
        topic: topicName(parameters.value.topic),
        idc: idc === undefined ? null : siteName(idc),
      },
      byAddress: idc === undefined,
      linearizable: consistency === 'linearizable',
      hold: after === undefined || holdMs === 0 ? null : { after, holdMs },
    });
  }
}
