/**
 * A short verdict on every group and broker set: enough to count, rank and search them. Frames and searches share it, and
 * nothing keeps it up while nobody asks. Whole rows are made only of the groups that an answer shows, and always afresh.
 */
import type { PulseFrame, PulseGroup, PulseGroupsAnswer, PulseGroupsQuery } from '../../contract/pulse.ts';
import type { AlertView } from '../../core/context/alerts.ts';
import type { ServerHealth } from '../../core/node/server-health.ts';
import { isServerWell } from '../../core/node/tier-health.ts';
import {
  type GroupKey,
  type GroupName,
  parseGroupKey,
  type SiteName,
} from '../../core/primitives/identifiers.ts';
import { type Steps, sortedPositions, VALUE_WORK_BYTES } from '../../core/primitives/steps.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { type Present, presentOf } from '../../core/what-if/present.ts';
import { type HttpListenerPorts, keyParts } from '../endpoint.ts';
import { FailureCosts } from './costs.ts';
import { PULSE_LIMITS } from './limits.ts';
import {
  keyOfSubject,
  kindOf,
  levelOf,
  ownerOf,
  type RowTrouble,
  rowOf,
  type Seen,
  type Subject,
  serversOf,
  troublesOf,
} from './rows.ts';
import { LARGE_STEP } from './turns.ts';

type Cost = keyof PulseFrame['sums']['byNextFailure'];

type Entry = {
  readonly key: GroupKey;
  /** Sorts `orders-2` before `orders-10`, and differs from that of every other entry. */
  readonly nameKey: string;
  subject: Subject;
  judgedMs: number;
  /** The last refresh that found it in the state. */
  round: number;
  troubles: readonly RowTrouble[];
  level: PulseGroup['level'];
  servers: number;
  unwell: readonly ServerHealth[];
  masterSite: SiteName | null;
  /** Over a minute, so that rows do not change places every second. */
  bytesPerSecond: number | null;
  cost: Cost;
  /** The words of the cost `nothing`, which name no server. */
  noCost: PulseGroup['nextFailure'];
  /** The cost holds for a while, as long as this and the subject stay the same. */
  costBasis: string;
  costMs: number;
  /** All that a search looks at; made for the first one. */
  text: string | null;
};

export type GroupSums = Omit<PulseFrame['sums'], 'topics' | 'alerts' | 'stops'>;

/** Worst first. */
const LEVELS: readonly PulseGroup['level'][] = ['critical', 'warning', 'ok'];
const COSTS: readonly Cost[] = ['loss', 'stop', 'unknown', 'nothing'];
const RANKED_OVER_MS = 60_000;
/** Rates within this factor of each other may rank alike. */
const RATE_STEP = 4;
const NO_ALERTS: readonly AlertView[] = [];

const descending = (value: number, digits: number): string =>
  String(10 ** digits - 1 - value).padStart(digits, '0');

const ORDERS: Readonly<Record<PulseGroupsQuery['order'], (entry: Entry) => string>> = {
  trouble: ({ level, cost, bytesPerSecond, nameKey }) => {
    const rate = descending(Math.floor(Math.log1p(bytesPerSecond ?? 0) / Math.log(RATE_STEP)), 2);
    return `${LEVELS.indexOf(level)}${COSTS.indexOf(cost)}${rate}${nameKey}`;
  },
  name: ({ nameKey }) => nameKey,
  traffic: ({ bytesPerSecond, nameKey }) => `${descending((bytesPerSecond ?? -1) + 1, 15)}${nameKey}`,
};

function setNamed({ brokerSets, namedSets }: MetadataState, name: GroupName): Subject | null {
  const [controlled, named] = [brokerSets.get(name), namedSets.get(name)];
  if (controlled !== undefined) return { kind: 'brokerSet', value: controlled };
  return named === undefined ? null : { kind: 'routesOnly', value: named };
}

function* subjectsOf({ groups, brokerSets, namedSets }: MetadataState): Generator<Subject> {
  for (const value of groups.values()) yield { kind: 'group', value };
  for (const value of brokerSets.values()) yield { kind: 'brokerSet', value };
  for (const value of namedSets.values())
    if (!brokerSets.has(value.name)) yield { kind: 'routesOnly', value };
}

/** As it is by now; null if it is gone. */
function current(state: MetadataState, { kind, value }: Subject): Subject | null {
  if (kind !== 'group') return setNamed(state, value.name);
  const group = state.groups.get(value.key);
  return group === undefined ? null : { kind, value: group };
}

function newEntry(subject: Subject): Entry {
  const key = keyOfSubject(subject);
  const name = subject.value.name.toLowerCase().replace(/\d+/g, (digits) => digits.padStart(10, '0'));
  return {
    key,
    nameKey: `${name} ${key} ${kindOf(subject)}`,
    subject,
    judgedMs: -Infinity,
    round: 0,
    troubles: [],
    level: 'ok',
    servers: 0,
    unwell: [],
    masterSite: null,
    bytesPerSecond: null,
    cost: 'unknown',
    noCost: null,
    costBasis: '',
    costMs: -Infinity,
    text: null,
  };
}

/** The ids and addresses of its servers. */
function serverWords({ kind, value }: Subject): string[] {
  if (kind === 'group')
    return value.replicas.flatMap(({ id, endpoints }) => [id, endpoints.client, endpoints.announced ?? '']);
  if (kind === 'routesOnly') return [...value.addresses.values()];
  return [...value.brokers.values()].flatMap(({ id, address }) => [`${value.name}#${id}`, address]);
}

function matches(entry: Entry, { kind, level, idc }: PulseGroupsQuery, words: readonly string[]): boolean {
  const { subject } = entry;
  if (kind !== undefined && kind !== kindOf(subject)) return false;
  if (idc !== undefined && idc !== entry.masterSite) return false;
  if (LEVELS.indexOf(entry.level) > LEVELS.indexOf(level)) return false;
  if (words.length === 0) return true;
  entry.text ??= [entry.key, ownerOf(subject), ...serverWords(subject)].join(' ').toLowerCase();
  const { text } = entry;
  return words.every((word) => text.includes(word));
}

function count(sums: GroupSums, { subject, level, cost, servers, unwell }: Entry): void {
  sums.groups += 1;
  sums.byKind[kindOf(subject)] += 1;
  sums.byLevel[level] += 1;
  sums.byNextFailure[cost] += 1;
  if (subject.kind === 'group' && subject.value.phase.kind !== 'active') sums.moving += 1;
  sums.servers += servers;
  sums.serversInTrouble += unwell.length;
}

const noSums = (): GroupSums => ({
  groups: 0,
  byKind: { redis: 0, http: 0, rocketmq: 0 },
  byLevel: { ok: 0, warning: 0, critical: 0 },
  byNextFailure: { nothing: 0, stop: 0, loss: 0, unknown: 0 },
  moving: 0,
  servers: 0,
  serversInTrouble: 0,
});

export class GroupBoard {
  readonly #ports: Pick<HttpListenerPorts, 'face' | 'clock'>;
  /** Groups by their key, and broker sets by their name, which has no slash. */
  readonly #entries = new Map<string, Entry>();
  #alerts: ReadonlyMap<GroupKey, readonly AlertView[]> = new Map();
  readonly #costs = new FailureCosts();
  #rounds = 0;
  #refreshedMs = -Infinity;

  constructor(ports: Pick<HttpListenerPorts, 'face' | 'clock'>) {
    this.#ports = ports;
  }

  *sums(): Steps<GroupSums> {
    const sums = noSums();
    for (const entry of this.#entries.values()) {
      count(sums, entry);
      yield VALUE_WORK_BYTES;
    }
    return sums;
  }

  *unwellServers(): Generator<ServerHealth> {
    for (const { unwell } of this.#entries.values()) yield* unwell;
  }

  *refresh(alerts: readonly AlertView[]): Steps<void> {
    const { face, clock } = this.#ports;
    const nowMs = clock.now().monotonicMs;
    this.#rounds += 1;
    yield* this.#sortAlerts(alerts);
    const present = this.#present();
    this.#costs.renew(present, nowMs);
    const isDue = this.#dueRule(nowMs);
    let found = 0;
    for (const subject of subjectsOf(face.state())) {
      const id = subject.kind === 'group' ? subject.value.key : subject.value.name;
      const entry = this.#entries.get(id) ?? newEntry(subject);
      if (entry.round === 0) this.#entries.set(id, entry);
      const isJudged = entry.subject.value !== subject.value || isDue(entry, found);
      const work = isJudged ? this.#judge(entry, subject, present, nowMs) : VALUE_WORK_BYTES;
      entry.round = this.#rounds;
      entry.level = levelOf(entry.troubles, this.#alerts.get(entry.key) ?? NO_ALERTS);
      found += 1;
      yield work;
    }
    if (this.#entries.size !== found)
      for (const [id, { round: last }] of this.#entries) if (last !== this.#rounds) this.#entries.delete(id);
    this.#refreshedMs = clock.now().monotonicMs;
  }

  *worst(most: number): Steps<PulseGroup[]> {
    return yield* this.#page([...this.#entries.values()], { order: 'trouble', offset: 0, limit: most });
  }

  /** A group and a broker set may have the same key. */
  *named(key: string): Steps<PulseGroup[]> {
    const { group: name } = keyParts(parseGroupKey(key));
    const found = [this.#entries.get(key), this.#entries.get(name)];
    return yield* this.#rows(found.flatMap((entry) => (entry?.key === key ? [entry] : [])));
  }

  *search(query: PulseGroupsQuery): Steps<PulseGroupsAnswer> {
    const { face, clock } = this.#ports;
    if (clock.now().monotonicMs - this.#refreshedMs >= PULSE_LIMITS.frameEveryMs)
      yield* this.refresh(face.alerts());
    const words = query.search.toLowerCase().match(/\S+/g) ?? [];
    const found: Entry[] = [];
    for (const entry of this.#entries.values()) {
      if (matches(entry, query, words)) found.push(entry);
      yield VALUE_WORK_BYTES;
    }
    return { groups: yield* this.#page(found, query), total: found.length, stale: !face.isCurrent() };
  }

  *#sortAlerts(alerts: readonly AlertView[]): Steps<void> {
    const byGroup = new Map<GroupKey, AlertView[]>();
    for (const alert of alerts) {
      byGroup.set(alert.group, [...(byGroup.get(alert.group) ?? []), alert]);
      yield VALUE_WORK_BYTES;
    }
    this.#alerts = byGroup;
  }

  /** Which of the groups that no command has changed are judged in this round. A calm one was well, and still looks so. */
  #dueRule(nowMs: number): (entry: Entry, position: number) => boolean {
    const { frameEveryMs, groupsPerSecond, calmGroupsPerSecond, looksEachSecond } = PULSE_LIMITS;
    const { size } = this.#entries;
    const everyMs = Math.max(frameEveryMs, (1_000 * size) / groupsPerSecond);
    const calmEveryRounds = Math.ceil(size / calmGroupsPerSecond);
    const followsLastRound = nowMs - this.#refreshedMs < 2 * frameEveryMs;
    const wellBasis = this.#basisOf([]);
    // Figures of an earlier turn only make a silence look a moment shorter.
    const figures = this.#ports.face.figures();
    return ({ subject, cost, costBasis, judgedMs }, position) => {
      if (judgedMs > nowMs - everyMs + frameEveryMs / 2) return false;
      const turn = position + this.#rounds;
      if (subject.kind !== 'group' || costBasis !== wellBasis || cost === 'unknown') return true;
      if (turn % calmEveryRounds === 0) return true;
      if (size > looksEachSecond && turn % 2 === 0 && followsLastRound) return false;
      return !figures.looksWell(subject.value, PULSE_LIMITS.lagOfTroubleMs);
    };
  }

  #basisOf(troubles: readonly RowTrouble[]): string {
    return `${this.#costs.generation} ${troubles.map(({ text }) => text)}`;
  }

  #present(): Present {
    const { face, clock } = this.#ports;
    return presentOf(
      face.state(),
      face.nodeHealth(),
      face.status().leader,
      face.figures().timing,
      clock.now().wallMs,
    );
  }

  #seen(present: Present): Seen {
    const { face } = this.#ports;
    return { state: face.state(), figures: face.figures(), present };
  }

  /** Returns the work that it took. */
  #judge(entry: Entry, subject: Subject, present: Present, nowMs: number): number {
    const seen = this.#seen(present);
    const isSame = entry.subject.value === subject.value;
    const servers = serversOf(subject, seen.figures);
    entry.subject = subject;
    entry.judgedMs = nowMs;
    if (!isSame) entry.text = null;
    entry.troubles = troublesOf(subject, servers);
    entry.servers = servers.length;
    entry.unwell =
      entry.troubles.length === 0
        ? []
        : servers.map(({ health }) => health).filter((one) => !isServerWell(one));
    entry.masterSite = servers.find(({ health }) => health.role === 'master')?.health.site ?? null;
    entry.bytesPerSecond =
      subject.kind === 'routesOnly' ? null : seen.figures.bytesPerSecond(entry.key, RANKED_OVER_MS);
    const basis = this.#basisOf(entry.troubles);
    if (isSame && basis === entry.costBasis && nowMs - entry.costMs < PULSE_LIMITS.forecastKeptMs)
      return 2 * VALUE_WORK_BYTES;
    const next = this.#costs.costOf(subject, servers, seen);
    const known = next === 'later' ? null : next;
    entry.cost = known?.cost ?? 'unknown';
    entry.noCost = entry.cost === 'nothing' ? known : null;
    entry.costBasis = next === 'later' ? '' : basis;
    entry.costMs = nowMs;
    return LARGE_STEP;
  }

  *#page(
    entries: readonly Entry[],
    { order, offset, limit }: Pick<PulseGroupsQuery, 'order' | 'offset' | 'limit'>,
  ): Steps<PulseGroup[]> {
    const keys: string[] = [];
    for (const entry of entries) {
      keys.push(ORDERS[order](entry));
      yield VALUE_WORK_BYTES;
    }
    const positions = yield* sortedPositions(keys);
    return yield* this.#rows(
      [...positions.subarray(offset, offset + limit)].flatMap((at) => entries[at] ?? []),
    );
  }

  *#rows(entries: readonly Entry[]): Steps<PulseGroup[]> {
    const present = this.#present();
    const rows: PulseGroup[] = [];
    for (const entry of entries) {
      const seen = this.#seen(present);
      const now = current(seen.state, entry.subject);
      if (now !== null) {
        const servers = serversOf(now, seen.figures);
        const isAsJudged =
          now.value === entry.subject.value && entry.costBasis === this.#basisOf(troublesOf(now, servers));
        const row = {
          ...rowOf(now, servers, this.#alerts.get(entry.key) ?? NO_ALERTS, seen),
          nextFailure: (isAsJudged ? entry.noCost : null) ?? this.#costs.inWords(now, servers, seen),
        };
        // The sums must not contradict the rows beside them.
        entry.level = row.level;
        const cost = row.nextFailure?.cost ?? 'unknown';
        if (cost !== entry.cost) [entry.cost, entry.costBasis] = [cost, ''];
        rows.push(row);
      }
      yield LARGE_STEP;
    }
    return rows;
  }
}
