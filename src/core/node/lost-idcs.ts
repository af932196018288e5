/**
 * Raises `idcLost` when neither a node nor a server of an IDC answers, and marks the other alerts that this loss has
 * caused. The alert only informs operators: the death of each master is still confirmed separately.
 */

import { type Alert, type AlertFinding, isCritical, isNamed } from '../alerts/board.ts';
import { causeOf } from '../alerts/consequences.ts';
import { isOutage } from '../alerts/outages.ts';
import { ReportedOutages } from '../alerts/reported-outages.ts';
import { aboutIdc } from '../alerts/subject.ts';
import { outageOf } from '../failover/redis/detection/outage.ts';
import type { Context } from '../leader/context.ts';
import { counted } from '../primitives/figure-text.ts';
import { type GroupKey, type GroupName, groupKey, type SiteName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { IDC_TIMES, PAGING_TICK_MS } from '../primitives/paging-times.ts';
import { publishedWaitCount } from '../promotion/write-rule.ts';
import { majorityOf } from '../raft/quorum.ts';
import { activeSyncSet, findGroup, findReplica } from '../state/queries.ts';
import { masterBrokerOf } from '../state/rocketmq/broker-set-queries.ts';
import type { Broker } from '../state/rocketmq/broker-set-state.ts';
import { consumerWaitSentences } from '../state/rocketmq/predictions.ts';
import { stateOfIdc } from '../state/site-moves/drill-queries.ts';
import type { MetadataState } from '../state/state.ts';
import type { NodeHealth, NodesView } from './node-health.ts';
import type { GroupFigures, ServerFigures, ServerHealth } from './server-health.ts';
import { groupsSentence, waitsForIdc, wayOutSentences } from './stopped-groups.ts';

/**
 * The search for lost IDCs (the survey) checks at most this many groups in one tick, because failovers run on the same
 * thread.
 */
const GROUPS_PER_TICK = 32;
/** How often the sites of routes-only brokers are noted, and for how long a broker that has left is remembered. */
const REGISTERED = { everyMs: 10_000, keptMs: 30_000 } as const;

export type HealthViews = {
  nodeHealth(now: Instant): NodesView;
  figures(now: Instant): GroupFigures;
};

/** What a survey has found out about an IDC whose nodes are silent. "Groups" includes broker sets. */
type Loss = {
  readonly idc: SiteName;
  /** The groups with a server in the IDC that is known to be gone. */
  readonly affected: Set<GroupKey>;
  /**
   * The affected groups that have also lost a server in another IDC. That is a second failure, so their alerts are not
   * marked as consequences of the lost IDC.
   */
  readonly failedElsewhere: Set<GroupKey>;
  /** The affected groups that take no writes, whether or not an alert says so yet. */
  readonly stopped: Set<GroupKey>;
};

type SurveyedGroup = {
  readonly key: GroupKey;
  readonly servers: readonly ServerHealth[];
  /** Whether a broker in the IDC was removed from the routes, and is therefore not among `servers`. */
  readonly hasLostRegistration?: boolean;
  /** Whether the group is known to take no writes, even if its master answers. */
  readonly isBlocked?: boolean;
};

type RegisteredSet = { readonly key: GroupKey; readonly seenMs: number };

const isGone = ({ state }: ServerHealth): boolean => state === 'down' || state === 'silent';
const answers = (server: ServerHealth): boolean => !isGone(server) && server.state !== 'unknown';
const healthOf = (servers: readonly ServerFigures[]): ServerHealth[] => servers.map(({ health }) => health);

/** For how long no node has heard any of these nodes. */
const silenceMsOf = (nodes: readonly NodeHealth[]): number =>
  Math.min(...nodes.map(({ state, heardMsAgo }) => (state === 'silent' ? (heardMsAgo ?? Infinity) : 0)));

/** The masters of all RocketMQ sets, because consumers in a lost IDC also hold queues of sets without a broker there. */
function rocketmqMasters({ namedSets, brokerSets }: MetadataState): (Broker | null)[] {
  const mastered = [...namedSets.values()].filter(({ addresses }) => addresses.has(0));
  return mastered.map(({ name }) => {
    const set = brokerSets.get(name);
    return set === undefined ? null : masterBrokerOf(set);
  });
}

/** Whether the group's master has fewer slaves outside the lost IDC than its clients were told to wait for. */
function missesFixedWait(state: MetadataState, key: GroupKey, idc: SiteName): boolean {
  const group = findGroup(state, key);
  const members = group?.kind === 'redis' && !group.watchOnly ? activeSyncSet(group)?.members : undefined;
  if (group === null || members === undefined) return false;
  const left = members.filter(({ replica }) => findReplica(group, replica)?.site !== idc);
  return left.length < publishedWaitCount(group);
}

function lossMessage(
  state: MetadataState,
  loss: Loss,
  alerts: readonly Alert[],
  { nodes }: NodesView,
): string {
  const { stopped } = loss;
  const degraded = new Set(
    alerts.filter((alert) => isNamed(alert, 'degraded', 'singleCopy')).map(({ subject }) => subject.group),
  );
  const affected = [...loss.affected];
  const withoutAcknowledgement = affected.filter(
    (key) => !stopped.has(key) && missesFixedWait(state, key, loss.idc),
  );
  const isAllWell = stopped.size + withoutAcknowledgement.length === 0;
  const voters = nodes.filter(({ isLearner }) => !isLearner);
  const isLastMajority = voters.filter(({ state }) => state !== 'silent').length <= majorityOf(voters.length);
  return [
    ...(isAllWell ? ['Writes go on so far.'] : groupsSentence('Taking no writes', [...stopped])),
    ...groupsSentence(
      'Taking writes, but acknowledging none to clients that send WAIT with a fixed count',
      withoutAcknowledgement,
    ),
    `IDC ${loss.idc} is lost: none of its nodes and servers answers. That affects ${counted(affected.length, 'group')}.`,
    ...groupsSentence(
      'Writing with fewer copies than the policy asks for',
      affected.filter((key) => degraded.has(key) && !stopped.has(key)),
    ),
    ...consumerWaitSentences(rocketmqMasters(state)),
    ...(isLastMajority ? ['The remaining nodes are the last majority: stop no other node.'] : []),
    'Check the power and the network of the IDC.',
    ...(withoutAcknowledgement.length > 0 ? ['Until it is back, lower the fixed WAIT counts.'] : []),
    ...wayOutSentences(state, stopped, alerts),
  ].join(' ');
}

export class LostIdcWatch {
  readonly #context: Context;
  readonly #views: HealthViews;
  readonly #otherCauseOf: (alert: Alert) => string | undefined;
  /**
   * The routes-only broker sets with a broker at each site. The state forgets such a broker when it dies, so every node
   * remembers where it was. The limit of registrations bounds these maps.
   */
  readonly #registered = new Map<SiteName, Map<GroupName, RegisteredSet>>();
  readonly #reported = new Map<SiteName, ReportedOutages>();
  #registeredMs = -Infinity;
  #survey: Generator<void, void> | null = null;
  #surveyedMs = -Infinity;
  #now: Instant = { monotonicMs: 0, wallMs: 0 };

  /** `otherCauseOf` gives the `causedBy` of an alert that no lost IDC explains. */
  constructor(context: Context, views: HealthViews, otherCauseOf: (alert: Alert) => string | undefined) {
    this.#otherCauseOf = otherCauseOf;
    this.#context = context;
    this.#views = views;
  }

  tick(now: Instant): void {
    this.#now = now;
    if (now.monotonicMs - this.#registeredMs >= REGISTERED.everyMs) this.#noteRegistrations(now);
    if (!this.#context.leadership.leading) {
      this.#survey = null;
      this.#reported.clear();
    }
    if (!this.#context.leads(now)) return;
    if (this.#survey === null && now.monotonicMs - this.#surveyedMs >= PAGING_TICK_MS) {
      this.#surveyedMs = now.monotonicMs;
      this.#survey = this.#surveyIdcs();
    }
    for (let step = 0; step < GROUPS_PER_TICK && this.#survey !== null; step += 1)
      if (this.#survey.next().done === true) this.#survey = null;
  }

  #isRaised(idc: SiteName): boolean {
    return this.#context.alerts.find('idcLost', aboutIdc(idc)) !== null;
  }

  #noteRegistrations(now: Instant): void {
    this.#registeredMs = now.monotonicMs;
    const { registrations, brokerSets } = this.#context.state();
    for (const { site, cluster, name } of registrations.values()) {
      if (site === null || brokerSets.has(name)) continue;
      const sets = this.#registered.get(site) ?? new Map<GroupName, RegisteredSet>();
      sets.set(name, { key: groupKey(cluster, name), seenMs: now.monotonicMs });
      this.#registered.set(site, sets);
    }
    for (const [site, sets] of this.#registered) {
      if (this.#isRaised(site)) continue;
      for (const [name, { seenMs }] of sets)
        if (now.monotonicMs - seenMs >= REGISTERED.keptMs) sets.delete(name);
    }
  }

  /**
   * Searches for lost IDCs, and yields after each group to spread the work over ticks. No group is checked while every
   * IDC has a node that answers.
   */
  *#surveyIdcs(): Generator<void, void> {
    const { state } = this.#context;
    const view = this.#views.nodeHealth(this.#now);
    if (view.nodes.some((node) => node.state === 'unknown')) return;
    const losses: Loss[] = [];
    for (const { name: idc, kind } of [...state().sites.values()]) {
      const nodes = view.nodes.filter(({ site }) => site === idc);
      // An evacuated IDC may be shut down on purpose.
      if (kind !== 'idc' || stateOfIdc(state(), idc) === 'drained') continue;
      // An operator may replace the nodes of a lost IDC by nodes elsewhere. Its servers are then still lost.
      if (nodes.length === 0 ? !this.#isRaised(idc) : silenceMsOf(nodes) < IDC_TIMES.nodesSilentMs) continue;
      const loss = yield* this.#lossOf(idc, silenceMsOf(nodes));
      if (loss !== null) losses.push(loss);
    }
    this.#publish(losses, view);
  }

  /** Returns null if a server of the IDC answers, or if none is known to be gone. */
  *#lossOf(idc: SiteName, nodesSilentMs: number): Generator<void, Loss | null> {
    const loss: Loss = { idc, affected: new Set(), failedElsewhere: new Set(), stopped: new Set() };
    const isRaised = this.#isRaised(idc);
    for (const { key, servers, hasLostRegistration, isBlocked } of this.#groups(idc, nodesSilentMs)) {
      const inside = servers.filter(({ site }) => site === idc);
      const outside = servers.filter(({ site }) => site !== idc);
      if (inside.some(answers)) return null;
      // After a stall of this node all servers are `unknown` for a moment. That must not clear the alert.
      if (hasLostRegistration || inside.some((server) => isRaised || isGone(server))) {
        loss.affected.add(key);
        if (outside.some(isGone)) loss.failedElsewhere.add(key);
        if (isBlocked || !outside.some((server) => server.role === 'master' && !isGone(server)))
          loss.stopped.add(key);
      }
      yield;
    }
    return loss.affected.size > 0 ? loss : null;
  }

  *#groups(idc: SiteName, nodesSilentMs: number): Generator<SurveyedGroup> {
    const { groups, brokerSets } = this.#context.state();
    const figures = (): GroupFigures => this.#views.figures(this.#now);
    for (const group of groups.values()) {
      const isBlocked = outageOf(this.#context, group, this.#now) !== null;
      yield { key: group.key, servers: healthOf(figures().ofGroup(group)), isBlocked };
    }
    for (const set of brokerSets.values())
      yield {
        key: set.key,
        servers: healthOf(figures().ofBrokerSet(set.name)),
        isBlocked: waitsForIdc(set, idc),
      };
    for (const [name, { key }] of this.#registered.get(idc) ?? []) {
      const brokers = healthOf(figures().ofBrokerSet(name));
      // A routes-only broker counts as up until its registration expires. So it shows that its IDC is alive only if it
      // was heard after the IDC's nodes fell silent.
      const servers = brokers.filter(
        ({ site, heardMsAgo }) => site !== idc || (heardMsAgo ?? Infinity) < nodesSilentMs - PAGING_TICK_MS,
      );
      yield { key, servers, hasLostRegistration: !brokers.some(({ site }) => site === idc) };
    }
  }

  #publish(losses: readonly Loss[], view: NodesView): void {
    const { alerts } = this.#context;
    for (const { affected, stopped } of losses)
      for (const { subject } of alerts.list().filter(isOutage))
        if (subject.group !== undefined && affected.has(subject.group)) stopped.add(subject.group);
    const findings = losses.map(
      (loss): AlertFinding => ({
        name: 'idcLost',
        subject: aboutIdc(loss.idc),
        message: lossMessage(this.#context.state(), loss, alerts.list(), view),
      }),
    );
    alerts.setAll((alert) => isNamed(alert, 'idcLost'), findings, this.#now);
    this.#noteReported(losses);
    alerts.attribute((alert) => {
      const loss = losses.find((one) => this.#explains(one, alert));
      if (loss === undefined) return this.#otherCauseOf(alert);
      return causeOf(alert, alerts.find('idcLost', aboutIdc(loss.idc)));
    });
  }

  #noteReported(losses: readonly Loss[]): void {
    const { alerts } = this.#context;
    for (const idc of this.#reported.keys()) if (!this.#isRaised(idc)) this.#reported.delete(idc);
    for (const { idc, stopped } of losses) {
      const idcLost = alerts.find('idcLost', aboutIdc(idc));
      if (idcLost === null) continue;
      const reported = this.#reported.get(idc) ?? new ReportedOutages(idcLost, alerts.list(), this.#now);
      reported.update(idcLost, [...stopped], this.#now);
      this.#reported.set(idc, reported);
    }
  }

  #explains({ idc, affected, failedElsewhere }: Loss, alert: Alert): boolean {
    const { group: key, server } = alert.subject;
    if (key === undefined || !affected.has(key)) return false;
    if (isCritical(alert) && this.#reported.get(idc)?.isReported(key) !== true) return false;
    if (server === undefined) return !failedElsewhere.has(key);
    const group = findGroup(this.#context.state(), key);
    return group !== null && findReplica(group, server)?.site === idc;
  }
}
