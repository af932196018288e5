/**
 * Assembles a forecast: each group's outlook, the order of recovery, the nodes' majority, the IDCs' load, and the
 * verdict.
 */

import type { WhatIfAnswer } from '../../contract/what-if.ts';
import { counted, durationText } from '../primitives/figure-text.ts';
import type { NodeName, SiteName } from '../primitives/identifiers.ts';
import { sizeText } from '../primitives/size-text.ts';
import type { Steps } from '../primitives/steps.ts';
import { WITHOUT_MAJORITY } from '../primitives/without-majority.ts';
import { brokerByAddress } from '../state/rocketmq/broker-set-queries.ts';
import { consumerWaitSentences } from '../state/rocketmq/predictions.ts';
import { Aftermath, type AssumedFailure, isGone } from './aftermath.ts';
import { forecastBrokerSet } from './broker-sets.ts';
import { type Capacity, type IdcLoad, idcLoad, type Load } from './capacity.ts';
import { forecastGroup, NAMES_IN_USE } from './groups.ts';
import {
  type ForecastOutcome,
  listText,
  OUTCOMES,
  type Outlook,
  outlook,
  takesWrites,
  UNKNOWN_LOSS,
  UNTOUCHED,
  untouched,
  worstOf,
} from './outlook.ts';
import { masterIn, type NodeView, namesOf, type Present, type View } from './present.ts';

/**
 * The leader fails over all groups of a lost IDC concurrently. Each delays the others by about this much
 * (`bench -- mass`).
 */
const CROWDING_MS = 14;
/**
 * Groups whose write pauses differ by less than this share a rank in the order of recovery, which cannot be predicted
 * more exactly.
 */
const SAME_PLACE_MS = 250;

function underLeader(after: Aftermath, view: View, leader: NodeView | null): Outlook {
  if (view.kind === 'group') return forecastGroup(after, view, leader);
  if (view.kind === 'brokerSet') return forecastBrokerSet(after, view, leader);
  const master = masterIn(view);
  if (master === null || after.fateOf(view.set.key, master) === 'well') return untouched(master, false);
  const detail =
    'pollux is only the name server of this broker set, and elects no master. Its own controller decides, if it has one.';
  return outlook('unknown', 'routesOnly', detail, { loss: UNKNOWN_LOSS });
}

/** The worst outlook of one group over all nodes that could win the election. */
export function outlookOf(after: Aftermath, view: View): Outlook {
  const seesAll = (leader: NodeView): boolean =>
    after.heardBy(leader).length === after.running.length &&
    view.servers.every((server) => after.reaches(leader, server));
  // Leaders that reach every node and every server all decide the same, so one of them is enough.
  const leaders = after.leaders.every(seesAll) ? after.leaders.slice(0, 1) : after.leaders;
  const [first, ...others] = leaders.map((leader) => ({
    condition: `${leader.node} wins the election`,
    outlook: underLeader(after, view, leader),
  }));
  return first === undefined ? underLeader(after, view, null) : worstOf(first, others);
}

export type ForecastRow = Outlook & {
  readonly view: View;
  readonly order: number | null;
  /** The group takes no writes even without this failure. */
  readonly isDownAlready: boolean;
};

type TierForecast = WhatIfAnswer['tier'];

export type Forecast = Pick<
  WhatIfAnswer,
  'level' | 'verdict' | 'tier' | 'counts' | 'longestPauseMs' | 'loss' | 'idcs' | 'notes'
> & {
  /**
   * One row per group: first those that do not recover, then the others by their pause, then the unaffected
   * ones.
   */
  readonly rows: readonly ForecastRow[];
};

function tierForecast(after: Aftermath): TierForecast {
  const { present, running, leaders, keepsLeader } = after;
  const { leader, nodes } = present;
  const nextLeaders = leaders.map(({ node }) => node);
  const left = leaders[0] === undefined ? running : after.heardBy(leaders[0]);
  const keepsMajority = leaders.length > 0;
  const count = `${left.length} of ${nodes.length} nodes`;
  const isLast = 2 * (left.length - 1) <= nodes.length;
  const isSplit = 2 * left.length > nodes.length;
  const leads = keepsLeader
    ? `${leader} goes on leading`
    : `${listText(nextLeaders, 'or')} ${after.handsOver ? `takes over from ${leader}` : 'is elected'}${leaders.length > 1 ? ', whichever is first' : ''}`;
  const detail = keepsMajority
    ? `The tier keeps its majority with ${count}${isLast ? ', and has none to spare' : ''}. ${leads}.`
    : `The tier loses its majority, with ${count}${isSplit ? ', which do not reach each other' : ''}. ${WITHOUT_MAJORITY}`;
  return {
    keepsMajority,
    nodes: nodes.length,
    nodesLeft: left.map(({ node }) => node),
    leader,
    nextLeaders,
    leaderlessMs: keepsMajority ? after.leaderlessMs : null,
    detail,
  };
}

const byPause = (one: ForecastRow, other: ForecastRow): number => (one.pauseMs ?? 0) - (other.pauseMs ?? 0);

/** Ranks the groups that fail over. Each gets the time at which the last group of its rank has recovered. */
function* ordered(rows: readonly ForecastRow[]): Steps<ForecastRow[]> {
  const places: ForecastRow[][] = [];
  for (const row of rows.filter(({ outcome }) => outcome === 'failsOver').sort(byPause)) {
    const place = places.at(-1);
    if (place?.[0] !== undefined && byPause(row, place[0]) < SAME_PLACE_MS) place.push(row);
    else places.push([row]);
  }
  const all = rows.filter(({ outcome }) => outcome !== 'failsOver');
  let doneMs = 0;
  for (const [at, place] of places.entries()) {
    doneMs = Math.max(doneMs, place.at(-1)?.pauseMs ?? 0) + CROWDING_MS * (place.length - 1);
    for (const row of place) {
      all.push({ ...row, order: at + 1, pauseMs: doneMs });
      yield 1;
    }
  }
  const rank = ({ outcome, cause }: ForecastRow): number =>
    cause === UNTOUCHED ? 1 : -OUTCOMES.indexOf(outcome);
  return all.sort((one, other) => rank(one) - rank(other) || byPause(one, other));
}

/**
 * The IDC that carries a group's load after the failure. A group that stays down counts towards the IDC where it would
 * recover, because its load will return.
 */
function siteAfter(after: Aftermath, { view, nextMaster }: ForecastRow): SiteName | null {
  const { key } = namesOf(view);
  const server = nextMaster ?? view.servers.find((one) => !isGone(after.fateOf(key, one)));
  return server?.site ?? null;
}

function* idcLoads(
  after: Aftermath,
  rows: readonly ForecastRow[],
  capacityOf: (idc: SiteName) => Capacity,
): Steps<IdcLoad[]> {
  const empty = (): Load => ({ masters: 0, unmeasured: 0, bytesPerSecond: 0 });
  const idcs = [...after.present.sites.values()]
    .filter(({ name, kind }) => kind === 'idc' && !after.isSiteLost(name))
    .map(({ name }) => ({ name, now: empty(), later: empty(), gains: false }));
  const add = (load: Load, rate: number | null): void => {
    load.masters += 1;
    if (rate === null) load.unmeasured += 1;
    else load.bytesPerSecond += rate;
  };
  for (const row of rows) {
    const from = masterIn(row.view)?.site;
    const to = siteAfter(after, row);
    for (const idc of idcs) {
      if (idc.name === from) add(idc.now, row.view.bytesPerSecond ?? null);
      if (idc.name !== to || from === undefined) continue;
      add(idc.later, row.view.bytesPerSecond ?? null);
      idc.gains ||= from !== to;
    }
    yield 1;
  }
  return idcs.map(({ name, now, later, gains }) => idcLoad(name, now, later, gains, capacityOf(name)));
}

type Sums = Pick<Forecast, 'counts' | 'longestPauseMs' | 'loss' | 'rows' | 'tier' | 'idcs'>;

function groupsText({ counts, longestPauseMs, rows }: Sums): string {
  const down = counts.blocked + counts.staysDown;
  const already = rows.filter(({ isDownAlready }) => isDownAlready).length;
  const slowed = rows.filter(({ outcome, pauseMs }) => outcome === 'goesOn' && pauseMs === 0).length;
  const back = counts.failsOver + counts.goesOn - slowed;
  const within = `within about ${durationText(longestPauseMs ?? 0)}`;
  const parts = [
    [
      down,
      `${counted(down, 'group takes', 'groups take')} no writes${already > 0 ? ` (${already} already now)` : ''}`,
    ],
    [back, `${counted(back, 'group is back by itself', 'groups are back by themselves')} ${within}`],
    [slowed, `${counted(slowed, 'group is', 'groups are')} slowed down`],
    [counts.unknown, `${counted(counts.unknown, 'group')} cannot be foreseen`],
  ] as const;
  const said = parts.filter(([count]) => count > 0).map(([, text]) => text);
  if (said.length === 0)
    return rows.length === 0 ? 'there is no group to be affected' : 'no group stops taking writes';
  return listText(counts.unaffected === 0 ? said : [...said, counted(counts.unaffected, 'goes on', 'go on')]);
}

function lossText({ loss, rows }: Sums): string {
  const forced = rows.some((row) => row.loss.kind === 'ifForced') ? ', unless a failover is forced' : '';
  if (loss.groups === 0) return `Nothing acknowledged is lost${forced}.`;
  const amount = loss.bytes === null ? '' : `, about ${sizeText(loss.bytes)}`;
  return `${counted(loss.groups, 'group')} may lose acknowledged writes${amount}.`;
}

/** How long RocketMQ's consumers wait after the loss of an IDC. That also concerns sets whose writes never pause. */
function consumerSentences({ failure, present }: Aftermath, rows: readonly ForecastRow[]): string[] {
  if (failure.kind !== 'siteLost' || present.sites.get(failure.site)?.kind !== 'idc') return [];
  const masters = rows.flatMap(({ view, nextMaster }) => {
    if (view.kind === 'group' || nextMaster === null) return [];
    return [view.kind === 'brokerSet' ? brokerByAddress(view.set, nextMaster.address) : null];
  });
  return consumerWaitSentences(masters);
}

function verdictOf(after: Aftermath, question: string, sums: Sums): Pick<Forecast, 'level' | 'verdict'> {
  const { counts, tier, idcs, loss, rows } = sums;
  const overloaded = idcs.filter(({ carries }) => carries === 'no').map(({ idc }) => idc);
  const verdict = [
    `If ${question}, ${groupsText(sums)}.`,
    lossText(sums),
    ...consumerSentences(after, rows),
    ...(tier.keepsMajority ? [] : ['The tier loses its majority.']),
    ...(overloaded.length === 0 ? [] : [`${listText(overloaded)} cannot carry the load.`]),
  ].join(' ');
  if (counts.blocked + counts.staysDown > 0 || !tier.keepsMajority) return { level: 'critical', verdict };
  const isWeakened = rows.some(
    ({ degraded, cause, command }) => degraded || cause === NAMES_IN_USE || command !== null,
  );
  const isAmiss = isWeakened || counts.unknown + loss.groups + overloaded.length > 0;
  return { level: isAmiss ? 'warning' : 'ok', verdict };
}

function notesOf({ present, failure }: Aftermath, views: readonly View[]): string[] {
  const silent = present.nodes.filter(({ isUp }) => !isUp).map(({ node }) => node);
  const down = views.reduce((sum, { servers }) => sum + servers.filter(({ isUp }) => !isUp).length, 0);
  const idcs =
    failure.kind === 'linkCut' ? failure.sites.filter((site) => present.sites.get(site)?.kind === 'idc') : [];
  const notes = [
    [silent.length > 0, `Silent already: ${listText(silent)}.`],
    [down > 0, `${counted(down, 'server does', 'servers do')} not answer already.`],
    [present.stops.length > 0, `Automation is paused somewhere; 'pollux automation list' says where.`],
    [idcs.length === 2, 'Applications reach only the masters of their own IDC while the link is cut.'],
    [
      failure.kind === 'dnsGone',
      'A node or application that starts during the outage cannot resolve any host name.',
    ],
  ] as const;
  return notes.filter(([applies]) => applies).map(([, note]) => note);
}

export type ForecastQuestion = {
  readonly failure: AssumedFailure;
  /** The failure in words, to follow "If". */
  readonly text: string;
};

/** Computes the whole forecast. It yields after each group, so that the caller can run it in slices. */
export function* forecast(
  present: Present,
  views: readonly View[],
  { failure, text }: ForecastQuestion,
  capacityOf: (idc: SiteName) => Capacity,
): Steps<Forecast> {
  const seeing = new Set<NodeName>();
  for (const { servers } of views) {
    for (const { reachedBy } of servers) for (const node of reachedBy) seeing.add(node);
    yield 1;
  }
  const after = new Aftermath(present, failure, seeing);
  const anyway = new Aftermath(present, { kind: 'none' }, seeing);
  const counts = { unaffected: 0, goesOn: 0, failsOver: 0, unknown: 0, blocked: 0, staysDown: 0 };
  const unordered: ForecastRow[] = [];
  for (const view of views) {
    const found = outlookOf(after, view);
    const isDown = (outcome: ForecastOutcome): boolean => outcome !== 'unknown' && !takesWrites(outcome);
    const isDownAlready = isDown(found.outcome) && isDown(outlookOf(anyway, view).outcome);
    counts[found.outcome] += 1;
    unordered.push({ ...found, view, order: null, isDownAlready });
    yield 1;
  }
  const rows = yield* ordered(unordered);
  yield 1;
  const pausesMs = rows.flatMap(({ outcome, pauseMs }) => (takesWrites(outcome) && pauseMs ? [pauseMs] : []));
  const losses = rows.filter(({ loss }) => loss.kind === 'possible').map(({ loss }) => loss.bytes);
  const sums: Sums = {
    counts,
    rows,
    longestPauseMs: pausesMs.length === 0 ? null : pausesMs.reduce((one, other) => Math.max(one, other)),
    loss: {
      groups: losses.length,
      bytes: losses.reduce((sum, bytes) => (sum === null || bytes === null ? null : sum + bytes), 0),
    },
    tier: tierForecast(after),
    idcs: yield* idcLoads(after, rows, capacityOf),
  };
  return { ...sums, ...verdictOf(after, text, sums), notes: notesOf(after, views) };
}
