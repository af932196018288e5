/**
 * Asks the nodes where a topic is written and read. Any node will do; the one that answered last is asked first, and
 * the next one when it is slow or down, is behind what this client has seen, or does not know the topic (it may
 * be behind as well). Invariant: the route of a topic never goes back to an older revision.
 */
import { readFileSync } from 'node:fs';
import { type AllocationAnswer, allocationAnswerSchema } from '../contract/allocation.ts';
import { type RouteAnswer, routeAnswerSchema } from '../contract/routes.ts';
import { nameSchema, type Revision } from '../contract/scalars.ts';
import { assert } from '../core/primitives/assert.ts';
import { DEFAULT_CLUSTER } from '../core/primitives/command-line.ts';
import { accepted, type Refusal, type Result, refused } from '../core/primitives/refusal.ts';
import { decodeText } from '../core/primitives/saved-text.ts';
import { backoffMs, pause, SDK_LIMITS } from './limits.ts';
import type { NodeQuestion } from './node-http.ts';
import { NodeList } from './node-list.ts';

/**
 * The IDC that this process stands in: what the application says, else the environment, else a file that the
 * machine's provisioning wrote; where nobody says, the node looks up the client's address.
 */
const IDC_VARIABLE = 'POLLUX_IDC';
const IDC_FILE = '/etc/pollux/idc';

type IdcSources = {
  readonly option: string | undefined;
  readonly environment: string | undefined;
  readonly file: string;
};

/** Null where nobody says. Refused with invalidRequest when what is said is not a name: it is never guessed past. */
export function ownIdc(sources: IdcSources): Result<string | null> {
  const { option, environment, file } = sources;
  if (option !== undefined) return checked(option, 'the option `idc`');
  if (environment !== undefined && environment !== '')
    return checked(environment, `the variable ${IDC_VARIABLE}`);
  let text: string;
  try {
    text = decodeText(readFileSync(file)).trim();
  } catch {
    // No file is the ordinary case: the machine does not say.
    return accepted(null);
  }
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
 * Keeps a client from going back in time. Within one incarnation of the tier, the highest revision seen is the floor;
 * a new incarnation (the tier was restored) replaces the old one, which is then never believed again.
 */
class RevisionKeeper {
  #newest: Revision | null = null;
  readonly #left = new Set<string>();

  /** False when the answer is older than what was seen before; otherwise it becomes the floor. */
  admit(revision: Revision): boolean {
    if (this.#left.has(revision.incarnation)) return false;
    const newest = this.#newest;
    // A node of the lost tier may come back, and this client may never have met that tier.
    if ((revision.restoredEpoch ?? 0) < (newest?.restoredEpoch ?? 0)) return false;
    if (newest !== null && newest.incarnation === revision.incarnation && revision.index < newest.index)
      return false;
    if (newest !== null && newest.incarnation !== revision.incarnation) this.#leave(newest.incarnation);
    this.#newest = revision;
    return true;
  }

  #leave(incarnation: string): void {
    this.#left.add(incarnation);
    const [oldest] = this.#left;
    if (this.#left.size > SDK_LIMITS.incarnationsLeft && oldest !== undefined) this.#left.delete(oldest);
  }
}

export type RouteClientOptions = {
  /** Base URLs of nodes, such as `http://127.0.0.1:7400`; any order, nearest first is fastest. */
  readonly nodes: readonly string[];
  /** Of the topics; `default` when left out. */
  readonly cluster?: string;
  /** Left out: POLLUX_IDC, else the file /etc/pollux/idc, else the node decides by the client's address. */
  readonly idc?: string;
  /** For one node; default 1.5 s. After a sixth of it, the next node is asked too. */
  readonly requestTimeoutMs?: number;
};

/** A member of a consumer group; one without an IDC reads what no IDC's own members do. */
export type Member = { readonly member: string; readonly idc: string | null };

/** `unanimous`: every node refused, none was unreachable or behind. */
type Refused = { readonly ok: false; readonly refusal: Refusal; readonly unanimous: boolean };

type Dated = { readonly revision: Revision; readonly stale: boolean };

const DEFAULT_REQUEST_TIMEOUT_MS = 1_500;

/** An option with which no question could ever be answered. */
function wrongOption(nodes: readonly string[], requestTimeoutMs: number): Refusal | null {
  const wrong = (field: string, expected: string): Refusal => ({
    code: 'invalidRequest',
    message: `\`${field}\` has to be ${expected}.`,
    field,
    expected,
  });
  if (!nodes.some((node) => URL.canParse(node) && /^https?:$/.test(new URL(node).protocol)))
    return wrong('nodes', 'a list of URLs such as http://127.0.0.1:7400');
  return requestTimeoutMs >= 1 ? null : wrong('requestTimeoutMs', 'a number of at least 1');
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
  readonly #idc: Result<string | null>;
  readonly #requestTimeoutMs: number;
  readonly #wrongOption: Refusal | null;
  readonly #routeRevisions = new RevisionKeeper();
  readonly #allocationRevisions = new RevisionKeeper();
  readonly #routes = new Map<string, RouteAnswer>();
  readonly #underWay = new Map<string, Promise<Result<RouteAnswer>>>();
  readonly #newsUnderWay = new Map<string, Promise<RouteAnswer | null>>();

  constructor(options: RouteClientOptions) {
    assert(
      Array.isArray(options?.nodes),
      "the option `nodes` has to be a list, such as ['http://127.0.0.1:7400']",
    );
    assert(options.nodes.length > 0, 'a client needs the URL of at least one node');
    assert(options.nodes.length <= SDK_LIMITS.nodesPerClient, `at most ${SDK_LIMITS.nodesPerClient} nodes`);
    this.cluster = options.cluster ?? DEFAULT_CLUSTER;
    this.#nodes = new NodeList(options.nodes);
    this.#requestTimeoutMs = Math.min(
      Number(options.requestTimeoutMs ?? DEFAULT_REQUEST_TIMEOUT_MS),
      SDK_LIMITS.longestTimerMs,
    );
    this.#wrongOption = wrongOption(options.nodes, this.#requestTimeoutMs);
    this.#idc = ownIdc({
      option: options.idc ?? undefined,
      environment: process.env[IDC_VARIABLE],
      file: IDC_FILE,
    });
  }

  /** The IDC that this client stands in; null when the nodes are to decide. */
  get idc(): Result<string | null> {
    return this.#idc;
  }

  /** The newest route seen, without asking; null when none was. */
  known(topic: string): RouteAnswer | null {
    const route = this.#routes.get(topic);
    if (route === undefined) return null;
    if (this.#routes.size < SDK_LIMITS.topicsPerClient) return route;
    // Once the map is full, a route in use moves to its end, for the first one is forgotten next.
    this.#routes.delete(topic);
    this.#routes.set(topic, route);
    return route;
  }

  /**
   * Asks the nodes; calls that overlap share one question. Refused with what the nodes say (unknownTopic, unknownSite,
   * noWritableGroup), or noLeader when none gave a current answer and no route is known yet.
   */
  refresh(topic: string): Promise<Result<RouteAnswer>> {
    const underWay = this.#underWay.get(topic);
    if (underWay !== undefined) return underWay;
    const question = this.#askForRoute(topic).finally(() => this.#underWay.delete(topic));
    this.#underWay.set(topic, question);
    return question;
  }

  /**
   * Resolves as soon as a node says that something about the topic's groups has changed since the route that is known,
   * which is then known; to null when none does for a while. Several nodes are asked at once, for one may be silent, and
   * each is asked again while it cannot say, as a node that was just started cannot, but only while somebody wants to know.
   * Calls that overlap share one question.
   */
  news(topic: string, isWanted: () => boolean): Promise<RouteAnswer | null> {
    const underWay = this.#newsUnderWay.get(topic);
    if (underWay !== undefined) return underWay;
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

  /** Only the word of every node takes a known route away: one that lags may not know the topic yet. */
  #knownDespite(topic: string, { refusal, unanimous }: Refused): Result<RouteAnswer> {
    const known = this.known(topic);
    if (known !== null && !unanimous) return accepted(known);
    this.#routes.delete(topic);
    return { ok: false, refusal };
  }

  #remember(topic: string, route: RouteAnswer): void {
    this.#routes.delete(topic);
    this.#routes.set(topic, route);
    const [oldest] = this.#routes.keys();
    if (this.#routes.size > SDK_LIMITS.topicsPerClient && oldest !== undefined) this.#routes.delete(oldest);
  }

  /** The first current answer; else the newest that is not behind; else what a node refused. */
  async #askAll<Answer extends Dated>(
    revisions: RevisionKeeper,
    question: NodeQuestion<Answer>,
    isEnough: (stale: Answer) => boolean = () => false,
  ): Promise<{ readonly ok: true; readonly value: Answer } | Refused> {
    if (this.#wrongOption !== null) return { ok: false, refusal: this.#wrongOption, unanimous: true };
    let best: Answer | null = null;
    let refusal: Refusal | null = null;
    let failure: string | null = null;
    const patienceMs = question.timeoutMs * SDK_LIMITS.timeoutShare;
    await this.#nodes.search<Answer>({
      ask: (node, _turn, signal) => this.#nodes.ask(node, { ...question, signal }),
      patienceMs: () => (best !== null && isEnough(best) ? SDK_LIMITS.betterRouteMs : patienceMs),
      isEnough: () => best !== null,
      isFinal: (asked, node) => {
        if (asked.kind === 'unreachable') failure = asked.detail;
        else if (asked.kind === 'refused') refusal = asked.refusal;
        else if (revisions.admit(asked.answer.revision)) best = asked.answer;
        else failure = `${node} is behind what was seen before`;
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
 * A deposed master cannot acknowledge a write, except under policy `async`. There a client does not begin to use a master that
 * a stale node cannot prove. It keeps one that it uses already, as it does when no node answers.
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
