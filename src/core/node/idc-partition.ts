/**
 * Raises `idcsPartitioned` when two IDCs run, but cannot reach each other. Their groups may go on taking writes, so no
 * other critical alert says that the clients of one IDC have lost the masters in the other. The nodes of an IDC stand in
 * for its clients. Followers time the partition too, because it usually moves the leadership. The alerts of
 * the groups that the cut stops are marked as its consequences.
 */

import { type Alert, type AlertFinding, isCritical, isNamed } from '../alerts/board.ts';
import { causeOf, followsCutLine, mayFollowCutLine } from '../alerts/consequences.ts';
import { isOutage } from '../alerts/outages.ts';
import { ReportedOutages } from '../alerts/reported-outages.ts';
import { aboutIdc } from '../alerts/subject.ts';
import { outageOf } from '../failover/redis/detection/outage.ts';
import type { Context } from '../leader/context.ts';
import { must } from '../primitives/assert.ts';
import type { GroupKey, SiteName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { IDC_TIMES, PAGING_TICK_MS } from '../primitives/paging-times.ts';
import { findGroup, findReplica, masterOf } from '../state/queries.ts';
import { findBrokerSetByKey, masterBrokerOf } from '../state/rocketmq/broker-set-queries.ts';
import { idcsOf } from '../state/rotations/report-queries.ts';
import type { MetadataState } from '../state/state.ts';
import type { HealthViews } from './lost-idcs.ts';
import type { NodeHealth } from './node-health.ts';
import { type Reach, SERVER_KINDS, type ServerKind, serverReach } from './server-reach.ts';
import { groupsSentence, waitsForIdc, wayOutSentences } from './stopped-groups.ts';

/** A pair's score rises with each check that finds it cut, and falls with each other. So one stray answer clears nothing. */
const SCORE = { raises: IDC_TIMES.lineCutMs / PAGING_TICK_MS, clears: 3 } as const;

type Pair = readonly [SiteName, SiteName];

type PairWatch = {
  score: number;
  /** The kinds of server that a node has reached across the line. A firewall may always keep the nodes from the others. */
  readonly crossed: Set<ServerKind>;
};

type Cut = {
  readonly alert: Alert;
  /** The groups with alerts whose servers are on both sides, and of which no server is down. */
  readonly split: ReadonlySet<GroupKey>;
  readonly reported: ReportedOutages;
};

function partitionMessage(
  state: MetadataState,
  [one, other]: Pair,
  stopped: ReadonlySet<GroupKey>,
  alerts: readonly Alert[],
): string {
  const { groups, brokerSets } = state;
  const cutOff = (clients: SiteName, masters: SiteName): string[] => {
    const keys = [
      ...[...groups.values()].filter((group) => masterOf(group)?.site === masters),
      ...[...brokerSets.values()].filter((set) => masterBrokerOf(set)?.site === masters),
    ].map(({ key }) => key);
    return groupsSentence(`Out of reach from ${clients}`, keys);
  };
  return [
    `${one} and ${other} both run, but their nodes get no answer from the servers of the other IDC.`,
    ...groupsSentence('Taking no writes', [...stopped]),
    ...cutOff(one, other),
    ...cutOff(other, one),
    'Repair the line between the IDCs; if it is up, check its load and its MTU. Restart nothing.',
    ...wayOutSentences(state, stopped, alerts),
  ].join(' ');
}

/** The IDCs with a running server that the other IDC's nodes do not reach. Null if any server is reached across the line. */
function unreachedIdcs(
  servers: Iterable<Reach>,
  pair: Pair,
  running: readonly NodeHealth[],
): Set<SiteName> | null {
  const unreached = new Set<SiteName>();
  for (const { site, byNode } of servers) {
    if (site === null || !pair.includes(site)) continue;
    const across = running.flatMap((one) => (one.site === site ? [] : (byNode.get(one.node) ?? [])));
    if (across.includes(true)) return null;
    // If this node gets no reports from the server's own IDC, it has to assume that the server runs.
    const hasLocalReport = running.some((one) => one.site === site && byNode.has(one.node));
    if (across.length > 0 && (!hasLocalReport || [...byNode.values()].includes(true))) unreached.add(site);
  }
  return unreached;
}

export class IdcPartitionWatch {
  readonly #context: Context;
  readonly #views: HealthViews;
  /** One entry for each pair of IDCs. */
  readonly #watches = new Map<string, PairWatch>();
  /** On the leader, the pairs whose alert is raised, by the id of that alert. */
  #cuts = new Map<string, Cut>();
  #hasPublished = false;
  #checkedMs = -Infinity;

  constructor(context: Context, views: HealthViews) {
    this.#context = context;
    this.#views = views;
  }

  tick(now: Instant): void {
    if (!this.#context.leadership.leading) {
      this.#cuts.clear();
      this.#hasPublished = false;
    }
    if (now.monotonicMs - this.#checkedMs < PAGING_TICK_MS) return;
    this.#checkedMs = now.monotonicMs;
    const { state } = this.#context;
    const { nodes } = this.#views.nodeHealth(now);
    if (nodes.some((node) => node.state === 'unknown')) return;
    // An evacuated IDC counts too, because its clients stay there and now need the line for every write.
    const idcs = idcsOf(state());
    const pairs = idcs.flatMap((one, at) => idcs.slice(at + 1).map((other): Pair => [one, other]));
    const cut = pairs.filter((pair) => this.#isPartitioned(pair, nodes, now));
    if (this.#context.leads(now)) this.#publish(cut, now);
  }

  /** The id of the alert about the cut line from which this alert follows, if any. */
  causeOf(alert: Alert): string | undefined {
    const { group: key, server } = alert.subject;
    if (key === undefined) return undefined;
    // A new leader keeps what its predecessor has found, until it has looked itself.
    if (!this.#hasPublished) return followsCutLine(alert) ? alert.causedBy : undefined;
    const cut = [...this.#cuts.values()].find(({ split }) => split.has(key));
    if (cut === undefined || (isCritical(alert) && !cut.reported.isReported(key))) return undefined;
    const group = findGroup(this.#context.state(), key);
    const isBesideMaster =
      server !== undefined && group !== null && findReplica(group, server)?.site === masterOf(group)?.site;
    return isBesideMaster ? undefined : causeOf(alert, cut.alert);
  }

  #publish(pairs: readonly Pair[], now: Instant): void {
    const { alerts, state } = this.#context;
    const raised = pairs.length === 0 ? [] : alerts.list();
    const found = pairs.map((pair) => ({ pair, ...this.#groupsAcross(pair, raised, now) }));
    const findings = found.map(
      ({ pair, stopped }): AlertFinding => ({
        name: 'idcsPartitioned',
        subject: aboutIdc(pair[0]),
        message: partitionMessage(state(), pair, stopped, raised),
      }),
    );
    alerts.setAll((alert) => isNamed(alert, 'idcsPartitioned'), findings, now);
    const before = this.#cuts;
    this.#cuts = new Map();
    this.#hasPublished = true;
    for (const { pair, split, stopped } of found) {
      const alert = must(alerts.find('idcsPartitioned', aboutIdc(pair[0])), 'the alert was just raised');
      const reported = before.get(alert.id)?.reported ?? new ReportedOutages(alert, raised, now);
      reported.update(alert, [...stopped], now);
      this.#cuts.set(alert.id, { alert, split, reported });
    }
  }

  /**
   * The split groups, and those among them that take no writes. A group or broker set counts as stopped before it
   * has an alert of its own, because that alert may come only after the page about the line.
   */
  #groupsAcross(
    pair: Pair,
    raised: readonly Alert[],
    now: Instant,
  ): { split: Set<GroupKey>; stopped: Set<GroupKey> } {
    const state = this.#context.state();
    const figures = this.#views.figures(now);
    const isSplit = (key: GroupKey): boolean => {
      const group = findGroup(state, key);
      const set = group === null ? findBrokerSetByKey(state, key) : null;
      const servers =
        group !== null ? figures.ofGroup(group) : set === null ? [] : figures.ofBrokerSet(set.name);
      const isOnBothSides = pair.every((idc) => servers.some(({ health }) => health.site === idc));
      return isOnBothSides && servers.every(({ health }) => health.state !== 'down');
    };
    const keysOf = (alerts: readonly Alert[]): GroupKey[] =>
      alerts.flatMap(({ subject }) => subject.group ?? []);
    const following = raised.filter(mayFollowCutLine);
    const waiting = [
      ...[...state.groups.values()].filter((group) => outageOf(this.#context, group, now) !== null),
      ...[...state.brokerSets.values()].filter((set) => pair.some((idc) => waitsForIdc(set, idc))),
    ].map(({ key }) => key);
    const split = new Set([...new Set([...keysOf(following), ...waiting])].filter(isSplit));
    const stopped = [...keysOf(following.filter(isOutage)), ...waiting].filter((key) => split.has(key));
    return { split, stopped: new Set(stopped.sort()) };
  }

  #isPartitioned(pair: Pair, nodes: readonly NodeHealth[], now: Instant): boolean {
    const watch = this.#watches.get(pair.join()) ?? { score: 0, crossed: new Set() };
    this.#watches.set(pair.join(), watch);
    const isRaised = this.#context.alerts.find('idcsPartitioned', aboutIdc(pair[0])) !== null;
    const running = nodes.filter(({ site, state }) => pair.includes(site) && state !== 'silent');
    const bothRun = pair.every((idc) => running.some(({ site }) => site === idc));
    const areNodesCut = running.some(({ site, unheard }) =>
      running.some((other) => other.site !== site && unheard.includes(other.node)),
    );
    const servers = serverReach(this.#context, this.#views.figures(now), now);
    const cutKinds = SERVER_KINDS.filter((kind) => {
      const unreached = unreachedIdcs(servers[kind], pair, running);
      if (unreached === null) watch.crossed.add(kind);
      if (unreached === null || !(isRaised || watch.crossed.has(kind))) return false;
      // One node's own fault must not page, so a second sign is needed. Missing heartbeats are a weak one: after a
      // repair, a broker may take long to connect again.
      return areNodesCut ? unreached.size > 0 : kind === 'redis' && unreached.size === pair.length;
    });
    const step = bothRun && cutKinds.length > 0 ? 1 : -1;
    watch.score = Math.max(0, Math.min(SCORE.raises, watch.score + step));
    return isRaised ? watch.score > SCORE.clears : watch.score === SCORE.raises;
  }
}
