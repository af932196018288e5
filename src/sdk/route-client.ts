/**
 * Fetches the routes of topics from any node. The node that answered last is asked first. The next node is asked if
 * that one is slow or down, is behind the revision that this client has seen, or does not know the topic, which may
 * also mean that it lags. Invariant: the route of a topic never goes back to an older revision.
 */

import { readFileSync } from 'node:fs';
import pLimit from 'p-limit';
import { type AllocationAnswer, allocationAnswerSchema } from '../contract/allocation.ts';
import { type RouteAnswer, routeAnswerSchema } from '../contract/routes.ts';
import { nameSchema, type Revision } from '../contract/scalars.ts';
import { splitAddress } from '../core/primitives/address.ts';
import { assert } from '../core/primitives/assert.ts';
import { BoundedMap } from '../core/primitives/bounded-map.ts';
import { DEFAULT_CLUSTER } from '../core/primitives/command-line.ts';
import { accepted, type Refusal, type Result, refused } from '../core/primitives/refusal.ts';
import { decodeText, UNDECODED, UNDECODED_BYTES } from '../core/primitives/saved-text.ts';
import { resolver } from '../net/outbound/resolver.ts';
import { backoffMs, pause, SDK_LIMITS } from './limits.ts';
import { type NodeAccess, type NodeQuestion, requestPartsOf } from './node-http.ts';
import { NodeList } from './node-list.ts';

/**
 * The process's IDC comes from the option `idc`, else from this variable, else from this file. Without any of them,
 * the node looks up the client's address.
 */
const IDC_VARIABLE = 'POLLUX_IDC';
const IDC_FILE = '/etc/pollux/idc';

type IdcSources = {
  readonly option: string | undefined;
  readonly environment: string | undefined;
  readonly file: string;
};

/** Returns null if no source names an IDC. An invalid name is refused, instead of falling back to the next source. */
export function ownIdc(sources: IdcSources): Result<string | null> {
  const { option, environment, file } = sources;
  if (option !== undefined) return checked(option, 'the option `idc`');
  if (environment !== undefined && environment !== '')
    return checked(environment, `the variable ${IDC_VARIABLE}`);
  let text: string;
  try {
    text = decodeText(readFileSync(file)).trim();
  } catch {
    // Most machines have no such file.
    return accepted(null);
  }
  if (UNDECODED.test(text))
    return refused('invalidRequest', `The file ${file} has ${UNDECODED_BYTES}.`, { field: 'idc' });
  return text === '' ? accepted(null) : checked(text, `the file ${file}`);
}

function checked(value: string, source: string): Result<string> {
  const parsed = nameSchema.safeParse(value);
  return parsed.success
    ? accepted(parsed.data)
    : refused('invalidRequest', `The IDC in ${source} is not a name.`, {
        field: 'idc',
        expected: 'the name of an IDC',
      });
}

/**
 * Rejects outdated answers: no revision below the highest seen is accepted. A restore of pollux from a backup begins a
 * new `incarnation` with its own revisions, and answers of the old one are rejected from then on.
 */
class RevisionKeeper {
  #newest: Revision | null = null;
  readonly #left = new BoundedMap<string, true>(SDK_LIMITS.incarnationsLeft);

  /** Returns false if the revision is older than one seen before. Otherwise it becomes the newest. */
  admit(revision: Revision): boolean {
    if (this.#left.has(revision.incarnation)) return false;
    const newest = this.#newest;
    // A node with the state from before a restore may come back, even one that this client has never seen.
    if ((revision.restoredEpoch ?? 0) < (newest?.restoredEpoch ?? 0)) return false;
    if (newest !== null && newest.incarnation === revision.incarnation && revision.index < newest.index)
      return false;
    if (newest !== null && newest.incarnation !== revision.incarnation)
      this.#left.set(newest.incarnation, true);
    this.#newest = revision;
    return true;
  }
}

export type RouteClientOptions = NodeAccess & {
  /** Base URLs of nodes, such as `http://127.0.0.1:7400`; any order, nearest first is fastest. */
  readonly nodes: readonly string[];
  /** The cluster of the topics; `default` if omitted. */
  readonly cluster?: string;
  /**
   * The client's IDC. Default: POLLUX_IDC, else the file /etc/pollux/idc, else the node decides by the client's
   * address.
   */
  readonly idc?: string;
  /** The timeout for one node; default 1.5 s. After a sixth of it, the next node is asked too. */
  readonly requestTimeoutMs?: number;
};

/** A member of a consumer group. One without an IDC gets only queues of IDCs that have no members. */
export type Member = { readonly member: string; readonly idc: string | null };

/** `unanimous`: every node refused, none was unreachable or behind. */
type Refused = { readonly ok: false; readonly refusal: Refusal; readonly unanimous: boolean };

type Dated = { readonly revision: Revision; readonly stale: boolean };

const DEFAULT_REQUEST_TIMEOUT_MS = 1_500;

/** Returns a refusal if an option would make every request fail. */
function wrongOption({ nodes, token }: RouteClientOptions, requestTimeoutMs: number): Refusal | null {
  const wrong = (field: string, expected: string): Refusal => ({
    code: 'invalidRequest',
    message: `\`${field}\` has to be ${expected}.`,
    field,
    expected,
  });
  if (!nodes.some((node) => URL.canParse(node) && /^https?:$/.test(new URL(node).protocol)))
    return wrong('nodes', 'a list of URLs such as http://127.0.0.1:7400');
  // Node's own error about an invalid header would quote the token.
  if (token != null && !/^[\x21-\x7e]+$/.test(String(token).trim()))
    return wrong('token', 'one line of visible ASCII characters');
  return requestTimeoutMs >= 1 ? null : wrong('requestTimeoutMs', 'a number of at least 1');
}

function noteStandbyNodes(nodes: readonly string[]): void {
  const hosts = nodes
    .filter((node) => URL.canParse(node))
    .map((node) => new URL(node).hostname)
    // A host in brackets is an IPv6 address.
    .filter((host) => !host.startsWith('['));
  for (const host of hosts) resolver.noteStandbys(host, hosts);
}

function noteStandbyServers({ groups }: RouteAnswer): void {
  for (const { master, slaves } of groups) {
    if (master === null) continue;
    const slaveHosts = slaves.map(({ address }) => splitAddress(address).host);
    resolver.noteStandbys(splitAddress(master.address).host, slaveHosts);
  }
}

/**
 * Looks up where a topic is written and read, for applications that talk to the brokers themselves. Producers and
 * consumers have one inside.
 *
 * @example
 * const routes = new RouteClient({ nodes: ['http://127.0.0.1:7400'], idc: 'idc-a' });
 * const route = await routes.refresh('orders');
 * if (route.ok) console.log(route.value.groups);
 */
export class RouteClient {
  readonly cluster: string;
  readonly #nodes: NodeList;
  readonly #parts: ReturnType<typeof requestPartsOf>;
  readonly #idc: Result<string | null>;
  readonly #requestTimeoutMs: number;
  readonly #wrongOption: Refusal | null;
  readonly #routeRevisions = new RevisionKeeper();
  readonly #allocationRevisions = new RevisionKeeper();
  readonly #routes = new BoundedMap<string, RouteAnswer>(SDK_LIMITS.topicsPerClient);
  readonly #underWay = new Map<string, Promise<Result<RouteAnswer>>>();
  readonly #inTurn = pLimit(SDK_LIMITS.routesFetchedAtOnce);
  readonly #newsUnderWay = new Map<string, Promise<RouteAnswer | null>>();
  /** When the next refresh is due at the rate of `routeRefreshes`. A time in the past is credit for a burst. */
  #refreshDueMs = Number.NEGATIVE_INFINITY;

  constructor(options: RouteClientOptions) {
    assert(
      Array.isArray(options?.nodes),
      "the option `nodes` has to be a list, such as ['http://127.0.0.1:7400']",
    );
    assert(options.nodes.length > 0, 'a client needs the URL of at least one node');
    assert(options.nodes.length <= SDK_LIMITS.nodesPerClient, `at most ${SDK_LIMITS.nodesPerClient} nodes`);
    this.cluster = options.cluster ?? DEFAULT_CLUSTER;
    this.#nodes = new NodeList(options.nodes);
    noteStandbyNodes(options.nodes);
    this.#parts = requestPartsOf(options);
    this.#requestTimeoutMs = Math.min(
      Number(options.requestTimeoutMs ?? DEFAULT_REQUEST_TIMEOUT_MS),
      SDK_LIMITS.longestTimerMs,
    );
    this.#wrongOption = wrongOption(options, this.#requestTimeoutMs);
    this.#idc = ownIdc({
      option: options.idc ?? undefined,
      environment: process.env[IDC_VARIABLE],
      file: IDC_FILE,
    });
  }

  /** This client's IDC; null if the nodes are to derive it from the client's address. */
  get idc(): Result<string | null> {
    return this.#idc;
  }

  /** The newest cached route of the topic, or null. No node is asked. */
  known(topic: string): RouteAnswer | null {
    const route = this.#routes.get(topic);
    if (route === undefined) return null;
    // A full map evicts its oldest entry, so make a route that is in use the newest.
    if (this.#routes.size === SDK_LIMITS.topicsPerClient) this.#routes.set(topic, route);
    return route;
  }

  /**
   * Fetches the route; overlapping calls share one request. Returns the nodes' refusal (unknownTopic, unknownSite,
   * noWritableGroup), or noLeader if no node gave a current answer and no route is known yet.
   */
  refresh(topic: string): Promise<Result<RouteAnswer>> {
    const underWay = this.#underWay.get(topic);
    if (underWay !== undefined) return underWay;
    const question = this.#askInTurn(topic).finally(() => this.#underWay.delete(topic));
    this.#underWay.set(topic, question);
    return question;
  }

  async #askInTurn(topic: string): Promise<Result<RouteAnswer>> {
    if (this.#routes.has(topic)) {
      const { perSecond, burst } = SDK_LIMITS.routeRefreshes;
      const nowMs = performance.now();
      const apartMs = 1_000 / perSecond;
      this.#refreshDueMs = Math.max(this.#refreshDueMs, nowMs - burst * apartMs) + apartMs;
      if (this.#refreshDueMs > nowMs) await pause(this.#refreshDueMs - nowMs);
    }
    return this.#inTurn(() => this.#askForRoute(topic));
  }

  /**
   * Long-polls for a route that is newer than the known one, and caches it. Resolves to null if none arrives in time.
   * Several nodes are polled at once, because one may be silent. A node that answers without a change is polled again
   * while `isWanted` returns true. Overlapping calls share one poll. With too many topics being polled, it resolves to
   * null at once.
   */
  news(topic: string, isWanted: () => boolean): Promise<RouteAnswer | null> {
    const underWay = this.#newsUnderWay.get(topic);
    if (underWay !== undefined) return underWay;
    if (this.#newsUnderWay.size >= SDK_LIMITS.topicsPolledAtOnce) return Promise.resolve(null);
    const question = this.#askForNews(topic, isWanted).finally(() => this.#newsUnderWay.delete(topic));
    this.#newsUnderWay.set(topic, question);
    return question;
  }

  /** Which member reads which queue. Members that ask with the same list get the same answer at the same revision. */
  async allocate(
    topic: string,
    members: readonly Member[],
    consumerGroup: string,
  ): Promise<Result<AllocationAnswer>> {
    return await this.#askAll(this.#allocationRevisions, {
      method: 'POST',
      path: `/v1/allocation/${encodeURIComponent(topic)}?${new URLSearchParams({ cluster: this.cluster })}`,
      body: { members, consumerGroup },
      schema: async () => allocationAnswerSchema,
      timeoutMs: this.#requestTimeoutMs,
    });
  }

  async #askForNews(topic: string, isWanted: () => boolean): Promise<RouteAnswer | null> {
    const known = this.known(topic);
    if (!this.#idc.ok || known === null) return null;
    const query = this.#routeQuery(this.#idc.value);
    query.set('after', String(known.revision.index));
    query.set('holdMs', String(SDK_LIMITS.newsHoldMs));
    const question = {
      ...this.#parts,
      method: 'GET',
      path: `/v1/routes/${encodeURIComponent(topic)}?${query}`,
      schema: async () => routeAnswerSchema,
      timeoutMs: SDK_LIMITS.newsHoldMs + SDK_LIMITS.newsGraceMs,
    } as const;
    const over = new AbortController();
    const hear = async (node: string): Promise<RouteAnswer | null> => {
      for (let attempt = 1; ; attempt += 1) {
        const asked = await this.#nodes.ask(node, question);
        if (asked.kind === 'answered' && this.#isNews(asked.answer, known)) {
          this.#remember(topic, asked.answer);
          return asked.answer;
        }
        await pause(Math.min(backoffMs(attempt), SDK_LIMITS.newsAgainMs), over.signal);
        if (over.signal.aborted || !isWanted()) return null;
      }
    };
    const nodes = this.#nodes.inTurn().slice(0, SDK_LIMITS.nodesAskedForNews);
    try {
      return await Promise.race([
        ...nodes.map(hear),
        pause(SDK_LIMITS.newsHoldMs, over.signal).then(() => null),
      ]);
    } finally {
      over.abort();
    }
  }

  #isNews({ revision, stale }: RouteAnswer, known: RouteAnswer): boolean {
    const isLater =
      revision.incarnation !== known.revision.incarnation || revision.index > known.revision.index;
    return !stale && isLater && this.#routeRevisions.admit(revision);
  }

  #routeQuery(idc: string | null): URLSearchParams {
    const query = new URLSearchParams({ cluster: this.cluster });
    if (idc !== null) query.set('idc', idc);
    return query;
  }

  async #askForRoute(topic: string): Promise<Result<RouteAnswer>> {
    if (!this.#idc.ok) return this.#idc;
    const query = this.#routeQuery(this.#idc.value);
    const isEnoughToStart = ({ groups }: RouteAnswer): boolean =>
      !this.#routes.has(topic) && groups.every(({ masterProven }) => masterProven === true);
    const answer = await this.#askAll(
      this.#routeRevisions,
      {
        method: 'GET',
        path: `/v1/routes/${encodeURIComponent(topic)}?${query}`,
        schema: async () => routeAnswerSchema,
        timeoutMs: this.#requestTimeoutMs,
      },
      isEnoughToStart,
    );
    if (!answer.ok) return this.#knownDespite(topic, answer);
    const route = withoutDoubtfulMasters(answer.value, this.known(topic));
    this.#remember(topic, route);
    return accepted(route);
  }

  /** A known route is dropped only if every node refuses the topic, because a lagging node may not know it yet. */
  #knownDespite(topic: string, { refusal, unanimous }: Refused): Result<RouteAnswer> {
    const known = this.known(topic);
    const isUnavailable = refusal.code === 'rateLimited' || refusal.code === 'upgradeUnfinished';
    if (known !== null && (!unanimous || isUnavailable)) return accepted(known);
    this.#routes.delete(topic);
    return { ok: false, refusal };
  }

  #remember(topic: string, route: RouteAnswer): void {
    noteStandbyServers(route);
    this.#routes.set(topic, route);
  }

  /**
   * Returns the first answer of an up-to-date node. Failing that, it returns the newest stale answer that is not older
   * than what this client has seen, or else a node's refusal.
   */
  async #askAll<Answer extends Dated>(
    revisions: RevisionKeeper,
    question: NodeQuestion<Answer>,
    isEnough: (stale: Answer) => boolean = () => false,
  ): Promise<{ readonly ok: true; readonly value: Answer } | Refused> {
    if (this.#wrongOption !== null) return { ok: false, refusal: this.#wrongOption, unanimous: true };
    let best: Answer | null = null;
    let refusal: Refusal | null = null;
    let failure: string | null = null;
    const hedgeAfterMs = question.timeoutMs * SDK_LIMITS.timeoutShare;
    await this.#nodes.search<Answer>({
      ask: (node, _turn, signal) => this.#nodes.ask(node, { ...question, ...this.#parts, signal }),
      hedgeAfterMs: () => (best !== null && isEnough(best) ? SDK_LIMITS.betterRouteMs : hedgeAfterMs),
      isEnough: () => best !== null,
      isFinal: (asked, node) => {
        if (asked.kind === 'unreachable') failure = asked.detail;
        else if (asked.kind === 'refused') refusal = asked.refusal;
        else if (revisions.admit(asked.answer.revision)) best = asked.answer;
        else failure = `${node} has an older revision than this client has seen`;
        return best?.stale === false;
      },
    });
    if (best !== null) return { ok: true, value: best };
    if (refusal !== null) return { ok: false, refusal, unanimous: failure === null };
    const message = `No node gave a current answer: ${failure}. \`pollux status\` shows the tier's nodes.`;
    return { ...refused('noLeader', message), unanimous: false };
  }
}

/**
 * Removes from a route the masters that may have been deposed, if their group has the policy `async`. Only under that
 * policy can a deposed master still acknowledge writes. A master is in doubt if a stale node cannot prove that it is
 * current. One that the client already uses is kept, as it is when no node answers.
 */
function withoutDoubtfulMasters(route: RouteAnswer, known: RouteAnswer | null): RouteAnswer {
  const groups = route.groups.map((group) => {
    if (group.masterProven !== false || group.write?.waitCount !== 0 || group.write.degraded) return group;
    const isInUse = known?.groups.some(
      (one) => one.group === group.group && one.epoch === group.epoch && one.master !== null,
    );
    return isInUse ? group : { ...group, master: null, write: null, writable: false };
  });
  return { ...route, groups };
}
