/** What producers and consumers did in the last week. Clients come and go, so their figures are summed by day. */

import type { ClientRow, HeardCaller } from '../../../core/leader/session-requests.ts';
import { FairQuota } from '../../../core/primitives/fair-limits.ts';
import { counted, durationText } from '../../../core/primitives/figure-text.ts';
import { type FindingKind, WEEK_MS } from '../../../core/primitives/finding-kinds.ts';
import { sum } from '../../../core/primitives/lists.ts';
import { pushTo } from '../../../core/routing/allocate.ts';
import type { Application } from '../../../core/state/applications/application.ts';
import { type Ownership, ownershipOf, partyOf } from '../../../core/state/applications/ownership.ts';
import { BUCKETS, type Measures, SLOW_MS } from '../../../core/streams/session-messages.ts';
import type { SetSample } from '../../topics/samples.ts';
import { writersIn } from '../../topics/writers.ts';
import type { WeighedFinding } from './findings.ts';
import { WEEKLY_LIMITS } from './limits.ts';

export type VersionRule = { readonly oldest?: string | undefined; readonly barred: readonly string[] };
export type VersionRules = Readonly<Record<'sdk' | 'rocketmq', VersionRule>>;

/** A consumer group, or the producers that share a name. `topics` are those that they were seen to use, the latest first. */
type Subject = {
  readonly cluster: string;
  readonly role: 'producer' | 'consumer group';
  readonly name: string;
  readonly topics: readonly string[];
};

type Counts = { slow: number; all: number };

type Tally = Subject & {
  /** The counts of sends or handlers, by the number of the day. */
  readonly days: Map<number, Counts>;
  lastSlowWallMs: number;
  /** The highest mean handling time that a RocketMQ consumer reported for one minute. */
  slowestMean: { readonly durationMs: number; readonly wallMs: number } | null;
  /** The versions that break a rule, with the time at which each was last seen. */
  readonly versions: Map<
    string,
    { readonly kind: FindingKind; readonly detail: string; readonly wallMs: number }
  >;
  seenWallMs: number;
};

/** A client chooses its version string, so the number kept for one subject is bounded. */
const VERSIONS_KEPT = 8;

const numbersOf = (version: string): number[] => (version.match(/\d+/g) ?? []).slice(0, 3).map(Number);

function compareVersions(one: string, other: string): number {
  const left = numbersOf(one);
  const right = numbersOf(other);
  return [0, 1, 2].map((at) => (left[at] ?? 0) - (right[at] ?? 0)).find((gap) => gap !== 0) ?? 0;
}

/**
 * A client counts its slow calls only after a node has asked for that. Until then, the calls in histogram buckets wholly
 * above the bound count as slow.
 */
function countsOf({ slow, durationMs }: Measures): Counts {
  const firstSlowBucket = BUCKETS.durationMs.findIndex((bound) => bound >= SLOW_MS) + 1;
  return { slow: slow ?? sum(durationMs.slice(firstSlowBucket)), all: sum(durationMs) };
}

export class ClientWeek {
  readonly #rules: VersionRules;
  readonly #ownership: () => Ownership;
  readonly #tallies = new Map<string, Tally>();
  readonly #quota = new FairQuota<string>(WEEKLY_LIMITS.tallies);
  /** Each session's totals when it was last listed. A new leader lists a session only after its next report. */
  readonly #sessions = new Map<string, Counts & { readonly wallMs: number }>();

  constructor(rules: VersionRules, ownership: () => Ownership = () => ownershipOf([])) {
    this.#rules = rules;
    this.#ownership = ownership;
  }

  noteSessions(clients: readonly ClientRow[], wallMs: number): void {
    for (const { cluster, session, application, topics, consumer, version, measures } of clients) {
      if (session === null || measures === null) continue;
      const subject: Subject =
        consumer === null
          ? { cluster, role: 'producer', name: application ?? '', topics }
          : { cluster, role: 'consumer group', name: consumer.consumerGroup, topics };
      const tally = this.#tallyOf(subject, wallMs);
      if (tally === null) continue;
      this.#noteVersion(tally, 'sdk', `SDK ${version}`, wallMs);
      this.#noteCounts(tally, session, countsOf(measures), wallMs);
    }
    this.#expire(wallMs);
  }

  noteJavaClients(callers: readonly HeardCaller[], wallMs: number): void {
    for (const caller of callers) {
      if (caller.role === 'broker') continue;
      const { cluster, role, group: name, topics, client, calls, slowCalls } = caller;
      const tally = this.#tallyOf({ cluster, role, name, topics }, wallMs);
      if (tally !== null) this.#noteCounts(tally, client, { slow: slowCalls, all: calls }, wallMs);
    }
  }

  noteSample(sample: SetSample, wallMs: number): void {
    const { cluster, producers, groups } = sample;
    const written = new Map<string | null, string[]>();
    for (const { producerGroup, topic } of writersIn(sample)) pushTo(written, producerGroup, topic);
    for (const { producerGroup: name, version } of producers) {
      const tally = this.#tallyOf(
        { cluster, role: 'producer', name, topics: written.get(name) ?? [] },
        wallMs,
      );
      if (tally !== null) this.#noteVersion(tally, 'rocketmq', version, wallMs);
    }
    for (const { name, members, subscribed } of groups)
      for (const { version, report } of members) {
        const tally = this.#tallyOf({ cluster, role: 'consumer group', name, topics: subscribed }, wallMs);
        if (tally === null) continue;
        this.#noteVersion(tally, 'rocketmq', version, wallMs);
        const durationMs = report?.handlingMs ?? 0;
        if (durationMs > (tally.slowestMean?.durationMs ?? SLOW_MS))
          tally.slowestMean = { durationMs, wallMs };
      }
  }

  findings(applications: Ownership & { readonly all: readonly Application[] }): WeighedFinding[] {
    const byName = new Map(applications.all.map((one) => [`${one.cluster}/${one.name}`, one]));
    return [...this.#tallies.values()].flatMap((tally) => {
      const { cluster, role, name, topics } = tally;
      const own =
        role === 'producer'
          ? byName.get(`${cluster}/${name}`)
          : applications.ofConsumerGroup(cluster, name)?.application;
      const ofTopics = new Map<Application, string>();
      for (const topic of topics) {
        const application = applications.ofTopic(cluster, topic)?.application;
        if (application !== undefined && application !== own) ofTopics.set(application, topic);
      }
      const [ofFirstTopic = null] = role === 'producer' ? ofTopics.keys() : [];
      return [
        ...(own !== undefined || ofTopics.size === 0 ? versionFindings(tally, own ?? null, '') : []),
        ...[...ofTopics].flatMap(([application, topic]) =>
          versionFindings(tally, application, ` It uses topic ${topic}.`),
        ),
        ...speedFindings(tally, own ?? ofFirstTopic),
      ];
    });
  }

  /** Adds to the day's counts what a client's totals have grown by. */
  #noteCounts(tally: Tally, session: string, totals: Counts, wallMs: number): void {
    const before = this.#sessions.get(session) ?? { slow: 0, all: 0 };
    const slow = Math.max(totals.slow, before.slow);
    this.#sessions.set(session, { slow, all: totals.all, wallMs });
    const day = Math.floor(wallMs / WEEKLY_LIMITS.dayMs);
    const counts = tally.days.get(day) ?? { slow: 0, all: 0 };
    tally.days.set(day, counts);
    counts.slow += slow - before.slow;
    counts.all += Math.max(0, totals.all - before.all);
    if (slow > before.slow) tally.lastSlowWallMs = wallMs;
  }

  #tallyOf(subject: Subject, wallMs: number): Tally | null {
    const key = `${subject.cluster}/${subject.role}/${subject.name}`;
    const known = this.#tallies.get(key);
    const party = this.#partyOf(subject.topics.length > 0 ? subject : (known ?? subject));
    const evictions = known === undefined ? this.#quota.evictionsFor(party) : [];
    if (evictions === null) return null;
    for (const evicted of evictions) this.#forget(evicted);
    this.#quota.set(key, party);
    const empty = { days: new Map(), versions: new Map(), lastSlowWallMs: 0, slowestMean: null };
    const tally: Tally = {
      ...(known ?? empty),
      ...subject,
      topics: [...new Set([...subject.topics, ...(known?.topics ?? [])])].slice(
        0,
        WEEKLY_LIMITS.topicsPerTally,
      ),
      seenWallMs: wallMs,
    };
    this.#tallies.set(key, tally);
    return tally;
  }

  /** A producer may give itself any name, so it counts towards the owner of its latest topic. */
  #partyOf({ cluster, role, name, topics }: Subject): string {
    const ownership = this.#ownership();
    const owned =
      role === 'producer'
        ? ownership.ofTopic(cluster, topics[0] ?? '')
        : ownership.ofConsumerGroup(cluster, name);
    return partyOf(owned?.application);
  }

  #forget(key: string): void {
    this.#tallies.delete(key);
    this.#quota.delete(key);
  }

  #noteVersion({ versions }: Tally, family: keyof VersionRules, version: string, wallMs: number): void {
    // RocketMQ's clients in other languages report no version of their own.
    if (numbersOf(version).length === 0 || (versions.size >= VERSIONS_KEPT && !versions.has(version))) return;
    const { oldest, barred } = this.#rules[family];
    if (barred.some((one) => compareVersions(version, one) === 0))
      versions.set(version, { kind: 'barredClient', detail: `It runs ${version}, which is barred.`, wallMs });
    else if (oldest !== undefined && compareVersions(version, oldest) < 0) {
      const detail = `It runs ${version}; the oldest accepted version is ${oldest}.`;
      versions.set(version, { kind: 'oldClient', detail, wallMs });
    }
  }

  #expire(wallMs: number): void {
    const isOld = (seenWallMs: number): boolean => wallMs - seenWallMs > WEEK_MS;
    for (const [session, seen] of this.#sessions)
      if (wallMs - seen.wallMs > WEEKLY_LIMITS.sessionKeptMs) this.#sessions.delete(session);
    for (const [key, tally] of this.#tallies) {
      if (isOld(tally.seenWallMs)) this.#forget(key);
      if (isOld(tally.slowestMean?.wallMs ?? wallMs)) tally.slowestMean = null;
      for (const day of tally.days.keys()) if (isOld((day + 1) * WEEKLY_LIMITS.dayMs)) tally.days.delete(day);
      for (const [version, seen] of tally.versions) if (isOld(seen.wallMs)) tally.versions.delete(version);
    }
  }
}

const aboutOf = ({ cluster, role, name }: Subject, application: Application | null) => ({
  cluster,
  application,
  subject: `${role} ${name}`,
});

const versionFindings = (tally: Tally, application: Application | null, suffix: string): WeighedFinding[] =>
  [...tally.versions.values()].map(({ kind, detail, wallMs }) => ({
    ...aboutOf(tally, application),
    kind,
    detail: detail + suffix,
    weight: 0,
    lastSeenWallMs: wallMs,
  }));

function speedFindings(tally: Tally, application: Application | null): WeighedFinding[] {
  const { role, days, slowestMean } = tally;
  const about = aboutOf(tally, application);
  const findings: WeighedFinding[] = [];
  const total = (field: keyof Counts): number => [...days.values()].reduce((sum, day) => sum + day[field], 0);
  const share = total('slow') / Math.max(1, total('all'));
  if (share >= WEEKLY_LIMITS.slowShare) {
    const [kind, call] =
      role === 'producer' ? (['slowSending', 'send'] as const) : (['slowHandling', 'handler call'] as const);
    const detail = `${Math.round(share * 100)} % of ${counted(total('all'), call)} took over ${SLOW_MS} ms.`;
    findings.push({ ...about, kind, detail, weight: share, lastSeenWallMs: tally.lastSlowWallMs });
  } else if (slowestMean !== null) {
    const detail = `Handling took ${durationText(slowestMean.durationMs)} on average in its slowest minute.`;
    findings.push({ ...about, kind: 'slowHandling', detail, weight: 1, lastSeenWallMs: slowestMean.wallMs });
  }
  return findings;
}
