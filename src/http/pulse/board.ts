/**
 * A cached health summary of every group and broker set, used to count, rank and search them. It is refreshed only
 * for a frame or a search. Full rows are built only for the groups that an answer shows, and are never cached.
 */

import {
  PULSE_SIZES,
  type PulseFrame,
  type PulseGroup,
  type PulseGroupsAnswer,
  type PulseGroupsQuery,
} from '../../contract/pulse.ts';
import type { Alert } from '../../core/alerts/board.ts';
import { releasedGroup } from '../../core/alerts/released.ts';
import type { ServerHealth } from '../../core/node/server-health.ts';
import { isServerWell } from '../../core/node/tier-health.ts';
import {
  type GroupKey,
  type GroupName,
  keyParts,
  parseGroupKey,
  type SiteName,
} from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { type Steps, sortedPositions, VALUE_WORK_BYTES } from '../../core/primitives/steps.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { type Present, presentOf } from '../../core/what-if/present.ts';
import { LARGE_STEP } from '../../platform/turns.ts';
import type { HttpListenerPorts } from '../endpoint.ts';
import { FailureCosts } from './costs.ts';
import { PULSE_LIMITS } from './limits.ts';
import {
  keyOfSubject,
  kindOf,
  levelOf,
  ownerOf,
  type PulseSubject,
  type RowTrouble,
  rowOf,
  type Seen,
  serversOf,
  troublesOf,
} from './rows.ts';
import { withoutTeamAlerts } from './team-alerts.ts';

type Cost = keyof PulseFrame['sums']['byNextFailure'];

type Entry = {
  readonly key: GroupKey;
  /** A unique sort key that puts `orders-2` before `orders-10`. */
  readonly nameKey: string;
  subject: PulseSubject;
  judgedMs: number;
  /** The number of the last refresh that found the group in the state. */
  round: number;
  troubles: readonly RowTrouble[];
  level: PulseGroup['level'];
  servers: number;
  unwell: readonly ServerHealth[];
  masterSite: SiteName | null;
  /** The group's write rate, averaged over a minute so that rows do not change places every second. */
  bytesPerSecond: number | null;
  rateStep: number;
  cost: Cost;
  /**
   * The cached forecast of one more failure, kept only if that failure would do no harm (cost `nothing`). Its text
   * names no server, so it can be reused.
   */
  noCost: PulseGroup['nextFailure'];
  /**
   * A fingerprint of the inputs from which `cost` was computed. The cost is reused for `forecastKeptMs` while the
   * fingerprint and the group's state stay the same.
   */
  costBasis: string;
  costMs: number;
  /** The searchable text of the group, built for the first search. */
  text: string | null;
};

export type GroupSums = Omit<PulseFrame['sums'], 'topics' | 'alerts' | 'stops'>;

/** The health levels and, below, the costs of one more failure, each sorted worst first. */
const LEVELS: readonly PulseGroup['level'][] = ['critical', 'warning', 'ok'];
const COSTS: readonly Cost[] = ['loss', 'stop', 'unknown', 'nothing'];
const RANKED_OVER_MS = 60_000;
/** For ranking, write rates are rounded down to a power of this factor, so that similar rates rank alike. */
const RATE_STEP = 4;
const NO_ALERTS: readonly Alert[] = [];

/** An upper bound of `rateStep`. */
const RATE_STEPS = 100;
/** A pass does little work for each entry, so it yields only after this many. */
const ENTRIES_PER_STEP = 64;
const CALM_ROWS_PER_STEP = 10;

/**
 * The rank of an entry in each sort order. The lowest rank comes first, and entries of one rank are in the order of
 * their names.
 */
const RANKS: Readonly<Record<PulseGroupsQuery['order'], (entry: Entry) => number>> = {
  trouble: ({ level, cost, rateStep }) =>
    (LEVELS.indexOf(level) * COSTS.length + COSTS.indexOf(cost)) * RATE_STEPS - rateStep,
  name: () => 0,
  traffic: ({ bytesPerSecond }) => -(bytesPerSecond ?? -1),
};

function* visit(entries: readonly Entry[], look: (entry: Entry) => void): Steps<void> {
  for (let from = 0; from < entries.length; from += ENTRIES_PER_STEP) {
    for (const entry of entries.slice(from, from + ENTRIES_PER_STEP)) look(entry);
    yield LARGE_STEP;
  }
}

function setNamed({ brokerSets, namedSets }: MetadataState, name: GroupName): PulseSubject | null {
  const controlled = brokerSets.get(name);
  const named = namedSets.get(name);
  if (controlled !== undefined) return { kind: 'brokerSet', value: controlled };
  return named === undefined ? null : { kind: 'routesOnly', value: named };
}

function* subjectsOf({ groups, brokerSets, namedSets }: MetadataState): Generator<PulseSubject> {
  for (const value of groups.values()) yield { kind: 'group', value };
  for (const value of brokerSets.values()) yield { kind: 'brokerSet', value };
  for (const value of namedSets.values())
    if (!brokerSets.has(value.name)) yield { kind: 'routesOnly', value };
}

/** Looks the group or broker set up in the current state; null if it was removed. */
function current(state: MetadataState, { kind, value }: PulseSubject): PulseSubject | null {
  if (kind !== 'group') return setNamed(state, value.name);
  const group = state.groups.get(value.key);
  return group === undefined ? null : { kind, value: group };
}

function newEntry(subject: PulseSubject): Entry {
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
    rateStep: 0,
    cost: 'unknown',
    noCost: null,
    costBasis: '',
    costMs: -Infinity,
    text: null,
  };
}

/** The ids and addresses of a group's or broker set's servers, for the search. */
function serverWords({ kind, value }: PulseSubject): string[] {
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
  readonly #ports: Pick<HttpListenerPorts, 'nodeApi' | 'clock'>;
  /** All entries: groups by `cluster/name`, and broker sets by name. A name has no slash, so the two cannot collide. */
  readonly #entries = new Map<string, Entry>();
  #byName: readonly Entry[] = [];
  /** The entries in the order of the state at the last refresh, which saves most map look-ups. */
  readonly #inOrder: Entry[] = [];
  #alerts: ReadonlyMap<GroupKey, readonly Alert[]> = new Map();
  readonly #costs = new FailureCosts();
  #rounds = 0;
  #refreshedMs = -Infinity;

  constructor(ports: Pick<HttpListenerPorts, 'nodeApi' | 'clock'>) {
    this.#ports = ports;
  }

  *sums(): Steps<GroupSums> {
    const sums = noSums();
    yield* visit(this.#byName, (entry) => count(sums, entry));
    return sums;
  }

  *unwellServers(): Generator<ServerHealth> {
    for (const { unwell } of this.#byName.filter((entry) => entry.unwell.length > 0)) yield* unwell;
  }

  *refresh(alerts: readonly Alert[]): Steps<void> {
    const { nodeApi, clock } = this.#ports;
    const nowMs = clock.now().monotonicMs;
    this.#rounds += 1;
    yield* this.#sortAlerts(alerts);
    const present = this.#present();
    this.#costs.renew(present, nowMs);
    const isDue = this.#dueRule(nowMs);
    let found = 0;
    let work = 0;
    for (const subject of subjectsOf(nodeApi.state())) {
      const entry = this.#entryOf(subject, found);
      const isJudged = entry.subject.value !== subject.value || isDue(entry, found);
      work += isJudged ? this.#judge(entry, subject, present, nowMs) : LARGE_STEP / ENTRIES_PER_STEP;
      entry.round = this.#rounds;
      if (isJudged || entry.level !== 'ok' || alerts.length > 0)
        entry.level = levelOf(entry.troubles, this.#alerts.get(entry.key) ?? NO_ALERTS);
      found += 1;
      if (work < LARGE_STEP) continue;
      yield work;
      work = 0;
    }
    if (this.#entries.size !== found || found !== this.#byName.length) yield* this.#sortByName();
    this.#refreshedMs = clock.now().monotonicMs;
  }

  *worst(): Steps<PulseGroup[]> {
    const { worstGroups, fewestGroups } = PULSE_SIZES;
    const all = this.#byName;
    const troubled = all.reduce((sum, { level }) => sum + (level === 'ok' ? 0 : 1), 0);
    const wanted = all.length <= worstGroups ? all.length : Math.max(fewestGroups, troubled);
    return yield* this.#page(all, { order: 'trouble', offset: 0, limit: Math.min(wanted, worstGroups) });
  }

  /** The rows for a `cluster/name` key. There may be two, since a group and a broker set can have the same key. */
  *named(key: string): Steps<PulseGroup[]> {
    const { group: name } = keyParts(parseGroupKey(key));
    const found = [this.#entries.get(key), this.#entries.get(name)];
    return yield* this.#rows(found.flatMap((entry) => (entry?.key === key ? [entry] : [])));
  }

  *search(query: PulseGroupsQuery): Steps<PulseGroupsAnswer> {
    const { nodeApi, clock } = this.#ports;
    if (clock.now().monotonicMs - this.#refreshedMs >= PULSE_LIMITS.frameEveryMs)
      yield* this.refresh(yield* withoutTeamAlerts(nodeApi.alerts(), nodeApi.state()));
    const words = query.search.toLowerCase().match(/\S+/g) ?? [];
    const found: Entry[] = [];
    yield* visit(this.#byName, (entry) => {
      if (matches(entry, query, words)) found.push(entry);
    });
    return { groups: yield* this.#page(found, query), total: found.length, stale: !nodeApi.isCurrent() };
  }

  #entryOf(subject: PulseSubject, position: number): Entry {
    const asBefore = this.#inOrder[position];
    if (asBefore?.subject.value === subject.value) return asBefore;
    const id = subject.kind === 'group' ? subject.value.key : subject.value.name;
    const entry = this.#entries.get(id) ?? newEntry(subject);
    this.#entries.set(id, entry);
    this.#inOrder[position] = entry;
    return entry;
  }

  /** Drops removed groups and sorts the entries again, after groups were added or removed. */
  *#sortByName(): Steps<void> {
    for (const [id, { round }] of this.#entries) if (round !== this.#rounds) this.#entries.delete(id);
    this.#inOrder.length = this.#entries.size;
    const entries = [...this.#entries.values()];
    const positions = yield* sortedPositions(entries.map(({ nameKey }) => nameKey));
    this.#byName = [...positions].flatMap((at) => entries[at] ?? []);
  }

  *#sortAlerts(alerts: readonly Alert[]): Steps<void> {
    const byGroup = new Map<GroupKey, Alert[]>();
    for (const alert of alerts) {
      const group = releasedGroup(alert.subject);
      byGroup.set(group, [...(byGroup.get(group) ?? []), alert]);
      yield VALUE_WORK_BYTES;
    }
    this.#alerts = byGroup;
  }

  /**
   * Decides which unchanged groups are evaluated again in this round. A healthy group whose servers all keep
   * answering (a calm group) is evaluated less often than the others.
   */
  #dueRule(nowMs: number): (entry: Entry, position: number) => boolean {
    const { frameEveryMs, groupsPerSecond, calmGroupsPerSecond, looksEachSecond } = PULSE_LIMITS;
    const { size } = this.#entries;
    const everyMs = Math.max(frameEveryMs, (1_000 * size) / groupsPerSecond);
    const calmEveryRounds = Math.ceil(size / calmGroupsPerSecond);
    const followsLastRound = nowMs - this.#refreshedMs < 2 * frameEveryMs;
    const wellBasis = this.#basisOf([]);
    // The probe results are read once for the whole pass. If they are slightly old, a server only seems to have been
    // silent for less time than it has.
    const figures = this.#ports.nodeApi.figures();
    return ({ subject, cost, costBasis, judgedMs }, position) => {
      if (judgedMs > nowMs - everyMs + frameEveryMs / 2) return false;
      const turn = position + this.#rounds;
      if (subject.kind !== 'group' || costBasis !== wellBasis || cost === 'unknown') return true;
      if (turn % calmEveryRounds === 0) return true;
      if (size > looksEachSecond && turn % 2 === 0 && followsLastRound) return false;
      return !figures.looksWell(subject.value, LIMITS.lagOfTroubleMs);
    };
  }

  #basisOf(troubles: readonly RowTrouble[]): string {
    return `${this.#costs.generation} ${troubles.map(({ text }) => text)}`;
  }

  #present(): Present {
    const { nodeApi, clock } = this.#ports;
    return presentOf(
      nodeApi.state(),
      nodeApi.nodeHealth(),
      nodeApi.status().leader,
      nodeApi.figures().timing,
      clock.now().wallMs,
    );
  }

  #seen(present: Present): Seen {
    const { nodeApi } = this.#ports;
    return { state: nodeApi.state(), figures: nodeApi.figures(), present };
  }

  /** Evaluates one group, and returns the amount of work for time slicing. */
  #judge(entry: Entry, subject: PulseSubject, present: Present, nowMs: number): number {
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
    entry.rateStep = Math.floor(Math.log1p(entry.bytesPerSecond ?? 0) / Math.log(RATE_STEP));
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

  /** Builds one page of rows. `entries` must be sorted by name. */
  *#page(
    entries: readonly Entry[],
    { order, offset, limit }: Pick<PulseGroupsQuery, 'order' | 'offset' | 'limit'>,
  ): Steps<PulseGroup[]> {
    const byRank = new Map<number, Entry[]>();
    yield* visit(entries, (entry) => {
      const rank = RANKS[order](entry);
      const alike = byRank.get(rank);
      if (alike === undefined) byRank.set(rank, [entry]);
      else if (alike.length < offset + limit) alike.push(entry);
    });
    const ranks = [
      ...Float64Array.from(byRank.keys())
        .sort()
        .subarray(0, offset + limit),
    ];
    return yield* this.#rows(ranks.flatMap((rank) => byRank.get(rank) ?? []).slice(offset, offset + limit));
  }

  *#rows(entries: readonly Entry[]): Steps<PulseGroup[]> {
    const present = this.#present();
    const rows: PulseGroup[] = [];
    let seen: Seen | null = null;
    for (const [position, entry] of entries.entries()) {
      seen ??= this.#seen(present);
      const row = this.#row(entry, seen);
      if (row !== null) rows.push(row);
      // A row whose cost is not `nothing` needs its own forecast, which is slow, so yield after each such row.
      if (entry.cost === 'nothing' && (position + 1) % CALM_ROWS_PER_STEP !== 0) continue;
      seen = null;
      yield LARGE_STEP;
    }
    return rows;
  }

  /** Builds an entry's full row from the current state; null if the group has been removed. */
  #row(entry: Entry, seen: Seen): PulseGroup | null {
    const now = current(seen.state, entry.subject);
    if (now === null) return null;
    const servers = serversOf(now, seen.figures);
    const isAsJudged =
      now.value === entry.subject.value && entry.costBasis === this.#basisOf(troublesOf(now, servers));
    const row = {
      ...rowOf(now, servers, this.#alerts.get(entry.key) ?? NO_ALERTS, seen),
      nextFailure: (isAsJudged ? entry.noCost : null) ?? this.#costs.inWords(now, servers, seen),
    };
    // Update the entry from the fresh row, so that the frame's sums agree with its rows.
    entry.level = row.level;
    const cost = row.nextFailure?.cost ?? 'unknown';
    if (cost !== entry.cost) [entry.cost, entry.costBasis] = [cost, ''];
    return row;
  }
}
