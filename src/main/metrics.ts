/**
 * Fills in `/metrics`. Gauges are computed at each scrape from the node API that the listeners use, so the
 * metrics never disagree with them. `platform/metrics.ts` defines the names.
 */

import type { Observation } from '../core/detection/evidence.ts';
import type { TierEvent } from '../core/leader/effects.ts';
import type { RocketmqProbeAnswer } from '../core/leader/rocketmq-port.ts';
import type { ClientFigures } from '../core/leader/session-requests.ts';
import type { NodeApi } from '../core/node/node-api.ts';
import type { ClockPort } from '../core/node/ports.ts';
import { LIMITS, STATE_SHARES } from '../core/primitives/limits.ts';
import { type Steps, VALUE_WORK_BYTES } from '../core/primitives/steps.ts';
import type { ShareBytes } from '../core/state/budget.ts';
import { acknowledgingCount, isAutomaticStopped } from '../core/state/queries.ts';
import { stopOfBrokerSet, wasNeverMastered } from '../core/state/rocketmq/broker-set-queries.ts';
import type { BrokerSet, BrokerSetRecord } from '../core/state/rocketmq/broker-set-state.ts';
import {
  type GroupPhase,
  type HistoryRecord,
  type MetadataState,
  type StopScope,
  suspicionOutcomeSchema,
} from '../core/state/state.ts';
import { isNote } from '../core/state/tier/history.ts';
import type { GovernancePort } from '../governance/worker/governance-port.ts';
import type { MetricsPage } from '../http/endpoint.ts';
import type { OutputFigures } from '../platform/line-output.ts';
import type { NodeLogger } from '../platform/logger.ts';
import { createMetrics, type MetricsRegistry } from '../platform/metrics.ts';
import type { AnswerTimes } from '../platform/peers/answer-times.ts';
import { inSlices, LARGE_STEP } from '../platform/turns.ts';
import { brokerMeasures } from './broker-measures.ts';
import { flowMeasures } from './flow-measures.ts';
import { setHealth } from './health-measures.ts';
import { setInspection } from './inspection-measures.ts';
import type { NodeAlerts } from './node-alerts.ts';
import { rocketmqAnswers } from './rocketmq-answers.ts';
import { serviceMeasures } from './service-measures.ts';
import { setAnswerTimes, setTraffic } from './traffic-measures.ts';

const GAUGES = [
  'pollux_broker_set_master_epoch',
  'pollux_broker_set_brokers',
  'pollux_broker_set_in_sync_brokers',
  'pollux_broker_set_degraded',
  'pollux_broker_set_unproven',
  'pollux_broker_set_automatic_stopped',
] as const;

type Standing = 'mastered' | 'masterless' | 'neverMastered' | 'routesOnly';

function standingOf(set: BrokerSet): Standing {
  if (set.master !== null) return 'mastered';
  return wasNeverMastered(set) ? 'neverMastered' : 'masterless';
}

/**
 * Sets the gauges of RocketMQ's broker sets from the replicated state. The series of removed sets are
 * dropped.
 */
export function* setBrokerSets(measures: MetricsRegistry, state: MetadataState): Steps<void> {
  const { brokerSets, namedSets, registrations, topicQueues } = state;
  for (const name of GAUGES) measures.clear(name);
  const counts: Record<Standing, number> = { mastered: 0, masterless: 0, neverMastered: 0, routesOnly: 0 };
  for (const name of namedSets.keys()) if (!brokerSets.has(name)) counts.routesOnly += 1;
  for (const set of [...brokerSets.values()]) {
    yield VALUE_WORK_BYTES;
    counts[standingOf(set)] += 1;
    const labels = { broker_set: set.key };
    measures.set('pollux_broker_set_master_epoch', labels, set.masterEpoch);
    measures.set('pollux_broker_set_brokers', labels, set.brokers.size);
    measures.set('pollux_broker_set_in_sync_brokers', labels, set.syncStateSet.length);
    measures.set('pollux_broker_set_degraded', labels, Number(set.degraded));
    measures.set('pollux_broker_set_unproven', labels, Number(set.unproven));
    const isStopped = stopOfBrokerSet(state, set) !== null;
    measures.set('pollux_broker_set_automatic_stopped', labels, Number(isStopped));
  }
  for (const [standing, count] of Object.entries(counts))
    measures.set('pollux_broker_sets', { standing }, count);
  measures.set('pollux_broker_registrations', {}, registrations.size);
  measures.set('pollux_registered_topics', {}, topicQueues.size);
}

/** Exports how long ago each RocketMQ broker was last heard from, by this node and by the others. */
function* setBrokerEvidence(
  measures: MetricsRegistry,
  nodeApi: Pick<NodeApi, 'state' | 'brokerEvidence'>,
): Steps<void> {
  measures.clear('pollux_broker_evidence_age_seconds');
  for (const { key, cluster, name, brokers } of [...nodeApi.state().brokerSets.values()]) {
    yield VALUE_WORK_BYTES;
    const ids = new Map([...brokers.values()].map(({ id, address }) => [address, id]));
    const refs = [...ids.keys()].map((address) => ({ cluster, name, address }));
    for (const { ref, observer, ageMs } of nodeApi.brokerEvidence(refs)) {
      const labels = { broker_set: key, broker: ids.get(ref.address) ?? 0, vantage: observer };
      measures.set('pollux_broker_evidence_age_seconds', labels, ageMs / 1_000);
    }
  }
}

type BrokerSetMeasures = {
  logged(event: string, fields: Readonly<Record<string, unknown>>): void;
};

/**
 * Counts the events of RocketMQ's broker sets while this node leads, from the log lines that it writes for
 * committed commands. `records` gives the stored elections, and `wallMs` the current time.
 */
export function brokerSetMeasures(
  measures: MetricsRegistry,
  records: () => readonly BrokerSetRecord[],
  wallMs: () => number,
): BrokerSetMeasures {
  const observe = (phase: string, fromMs: number | undefined, toMs: number): void => {
    // The two times may come from the clocks of different leaders. A negative span is clock skew, and is
    // skipped.
    if (fromMs !== undefined && toMs >= fromMs)
      measures.observe('pollux_broker_set_phase_seconds', { phase }, (toMs - fromMs) / 1_000);
  };
  const ended = (recordId: unknown, outcome: 'elected' | 'nobody'): void => {
    const record = records().findLast(({ id }) => id === recordId);
    if (record === undefined) return;
    const { reason, evidence } = record;
    measures.add('pollux_broker_set_elections_total', { reason, outcome }, 1);
    if (reason !== 'masterLost') return;
    measures.add('pollux_broker_set_suspicions_total', { outcome: 'carriedOut' }, 1);
    if (outcome === 'elected') observe('electing', evidence[0]?.wallMs, record.wallMs);
  };
  const writesResumed = (set: unknown, epoch: unknown): void => {
    const record = records().findLast(({ name, masterEpoch }) => name === set && masterEpoch === epoch);
    if (record !== undefined) observe('promoting', record.wallMs, wallMs());
  };
  return {
    logged(event, { outcome, verdict, recordId, code, cause, set, masterEpoch }) {
      switch (event) {
        case 'brokerSet.elected':
          ended(recordId, 'elected');
          return;
        case 'brokerSet.masterless':
          ended(recordId, 'nobody');
          return;
        case 'brokerSet.judged':
          measures.add('pollux_broker_set_confirmations_total', { verdict: String(verdict) }, 1);
          return;
        case 'brokerSet.suspicionEnded':
          measures.add('pollux_broker_set_suspicions_total', { outcome: String(outcome) }, 1);
          return;
        case 'brokerSet.roleTold':
          measures.add('pollux_broker_role_changes_total', { outcome: 'acknowledged' }, 1);
          return;
        case 'brokerSet.takesWrites':
          writesResumed(set, masterEpoch);
          return;
        case 'brokerSet.roleRefused':
          measures.add('pollux_broker_role_changes_total', { outcome: 'refused' }, 1);
          return;
        case 'brokerSet.inSync':
          measures.add('pollux_sync_state_set_changes_total', { outcome: 'committed' }, 1);
          return;
        case 'brokerSet.alterRefused':
          measures.add('pollux_sync_state_set_changes_total', { outcome: String(code) }, 1);
          return;
        case 'registration.taken':
          measures.add('pollux_broker_registrations_taken_total', {}, 1);
          return;
        case 'registration.expired':
          measures.add('pollux_broker_registrations_expired_total', { cause: String(cause) }, 1);
          return;
        default:
          return;
      }
    },
  };
}

/**
 * Counts moves of masters (failovers and switchovers) and suspicions that a master is down, when they end. Only the
 * leader of that moment counts, so that the sum over all nodes is right. Phase durations come from the move's history
 * record. Moves that ended before this process started are not counted.
 */
type MoveMeasures = {
  published(event: TierEvent): void;
  logged(event: string, fields: Readonly<Record<string, unknown>>): void;
};

/**
 * The durations of a move: from the suspicion to the first phase, of each phase, and in total. A move without
 * a suspicion has only its phases.
 */
function phasesOf({ evidence, steps }: HistoryRecord): [phase: string, ms: number][] {
  const at = (name: string) => steps.find(({ step }) => step === name)?.wallMs;
  const fencing = at('fencing');
  const promoting = at('promoting');
  const active = at('active');
  // The first evidence of a record is the leader's own suspicion.
  const suspected = evidence[0]?.wallMs;
  const spans: [string, number | undefined, number | undefined][] = [
    ['confirming', suspected, fencing],
    ['fencing', fencing, promoting],
    ['promoting', promoting, active],
    ['whole', suspected ?? fencing, active],
  ];
  // Two steps may be dated by the clocks of different leaders. A negative span is clock skew, and is skipped.
  return spans.flatMap(([phase, from, to]) =>
    from === undefined || to === undefined || to < from ? [] : [[phase, to - from]],
  );
}

function moveMeasures(
  measures: MetricsRegistry,
  nodeApi: Pick<NodeApi, 'state' | 'status'>,
  startedWallMs: number,
): MoveMeasures {
  let counted = new Set<string>();
  return {
    published(event) {
      if (event.type !== 'groupPhase') return;
      const leads = nodeApi.status().role === 'leader';
      const { history } = nodeApi.state();
      if (counted.size >= 2 * LIMITS.historyRecords)
        counted = new Set(history.map(({ id }) => id).filter((id) => counted.has(id)));
      for (const record of history) {
        if (record.group !== event.group || record.outcome === 'running' || isNote(record)) continue;
        if (counted.has(record.id) || (record.steps.at(-1)?.wallMs ?? 0) < startedWallMs) continue;
        counted.add(record.id);
        // Only the leader counts. Followers remember the record, so that they do not count it if they become
        // the leader.
        if (!leads) continue;
        const { reason, outcome } = record;
        measures.add('pollux_moves_total', { reason, outcome }, 1);
        for (const [phase, ms] of phasesOf(record))
          measures.observe('pollux_move_phase_seconds', { phase }, ms / 1_000);
      }
    },
    logged(event, { outcome, by, verdict }) {
      if (event === 'suspicion.ended')
        measures.add('pollux_suspicions_total', { outcome: String(outcome) }, 1);
      if (event === 'failover.fencing' && by === 'pollux')
        measures.add('pollux_suspicions_total', { outcome: 'carriedOut' }, 1);
      if (event === 'master.judged')
        measures.add('pollux_confirmations_total', { verdict: String(verdict) }, 1);
    },
  };
}

type PeerFigures = {
  readonly connected: boolean;
  readonly queuedBytes: number;
  readonly sentMessages: number;
  readonly droppedMessages: number;
};

export type NodeMetrics = {
  /** A call must not overlap another, because each clears the gauges that the other is setting. */
  page(): Promise<MetricsPage>;
  backedUp(wallMs: number): void;
  /** Records that one batch of Raft entries has reached the disk. */
  persisted(entries: number, tookMs: number): void;
  stalled(stalledMs: number): void;
  /** Records the result of one of this node's own probes. */
  observed(observation: Observation): void;
  /** Records the result of a probe of a RocketMQ broker. */
  brokerAnswered(address: string, answer: RocketmqProbeAnswer): void;
  published(event: TierEvent): void;
  logged(event: string, fields: Readonly<Record<string, unknown>>): void;
};

type MetricSources = {
  readonly nodeApi: NodeApi;
  readonly peers: () => ReadonlyMap<string, PeerFigures>;
  readonly answerTimes?: () => ReadonlyMap<string, AnswerTimes>;
  readonly clock: ClockPort;
  readonly alerts?: Pick<NodeAlerts, 'list'>;
  readonly guards?: { show(measures: MetricsRegistry): void };
  readonly governance?: () => GovernancePort;
  readonly stateBytes?: () => ShareBytes;
  readonly logger?: Pick<NodeLogger, 'figures'>;
};

/**
 * Starts rare counters at 0. Prometheus sees no increase in a series that begins at 1, and would miss the
 * first failover.
 */
function showRareEvents(measures: MetricsRegistry): void {
  for (const reason of ['masterLost', 'masterRestarted', 'switchover', 'operatorFailover'])
    measures.add('pollux_moves_total', { reason, outcome: 'completed' }, 0);
  for (const reason of ['masterLost', 'masterBack', 'operator', 'drill', 'handover'])
    measures.add('pollux_broker_set_elections_total', { reason, outcome: 'elected' }, 0);
  for (const outcome of suspicionOutcomeSchema.options)
    measures.add('pollux_suspicions_total', { outcome }, 0);
  for (const phase of ['confirming', 'fencing', 'promoting', 'whole'])
    measures.zero('pollux_move_phase_seconds', { phase });
}

export function nodeMetrics(sources: MetricSources): NodeMetrics {
  const { nodeApi, peers, clock, guards, logger, stateBytes } = sources;
  const measures = createMetrics();
  showRareEvents(measures);
  const brokers = brokerMeasures(measures, () => nodeApi.status().node);
  const moves = moveMeasures(measures, nodeApi, clock.now().wallMs);
  const answers = rocketmqAnswers(measures, nodeApi);
  const sets = brokerSetMeasures(
    measures,
    () => nodeApi.state().brokerSetHistory,
    () => clock.now().wallMs,
  );
  const setFlows = flowMeasures(measures, sources);
  const setServices = serviceMeasures(measures, sources);
  return {
    page: async () => {
      await Promise.all([setFlows(), setServices(), setInspection(measures, sources)]);
      await inSlices(setLargeGauges(measures, sources, [brokers, answers]));
      setConsensus(measures, nodeApi);
      setPeers(measures, peers());
      setAnswerTimes(measures, sources.answerTimes?.().get(nodeApi.status().node));
      if (nodeApi.clientFigures !== undefined) setClients(measures, nodeApi.clientFigures());
      guards?.show(measures);
      if (logger !== undefined) setLogger(measures, logger.figures());
      if (stateBytes !== undefined) setBudget(measures, stateBytes());
      return { contentType: measures.contentType, bytes: await measures.page() };
    },
    persisted: (entries, tookMs) => {
      measures.add('pollux_log_entries_total', {}, entries);
      measures.observe('pollux_log_persist_seconds', {}, tookMs / 1_000);
    },
    backedUp: (wallMs) => measures.set('pollux_backup_last_success_seconds', {}, wallMs / 1_000),
    observed: (observation) => brokers.observed(observation),
    published: (event) => moves.published(event),
    brokerAnswered: (address, answer) => answers.answered(address, answer),
    logged: (event, fields) => {
      moves.logged(event, fields);
      sets.logged(event, fields);
    },
    stalled: (stalledMs) => measures.add('pollux_stalled_seconds_total', {}, stalledMs / 1_000),
  };
}

/** Sets the gauges whose cost grows with the state. This runs on Raft's thread, so it yields often. */
function* setLargeGauges(
  measures: MetricsRegistry,
  { nodeApi, clock, alerts }: MetricSources,
  ofServers: readonly { keepOnly(state: MetadataState): void }[],
): Steps<void> {
  for (const series of ofServers) {
    series.keepOnly(nodeApi.state());
    yield LARGE_STEP;
  }
  setState(measures, nodeApi);
  yield* setGroups(measures, nodeApi.state(), clock.now().wallMs);
  yield* setBrokerSets(measures, nodeApi.state());
  yield* setBrokerEvidence(measures, nodeApi);
  yield* setHealth(measures, nodeApi, alerts?.list() ?? [], clock.now().wallMs);
  yield* setEvidence(measures, nodeApi);
  yield* setTraffic(measures, nodeApi);
}

function setClients(measures: MetricsRegistry, figures: ClientFigures): void {
  for (const [role, count] of Object.entries(figures.clients))
    measures.set('pollux_clients', { role }, count);
  for (const [state, count] of Object.entries(figures.queues))
    measures.set('pollux_consumer_queues', { state }, count);
  for (const [role, outcomes] of Object.entries(figures.messages)) {
    for (const [outcome, count] of Object.entries(outcomes))
      measures.setTotal('pollux_client_messages_total', { role, outcome }, count);
  }
  measures.setTotal('pollux_clients_refused_total', {}, figures.refusedClients);
  measures.setTotal('pollux_consumer_queue_moves_total', {}, figures.movedQueues);
}

function setLogger(measures: MetricsRegistry, { waitingBytes, droppedLines }: OutputFigures): void {
  measures.set('pollux_logger_waiting_bytes', {}, waitingBytes);
  measures.setTotal('pollux_logger_dropped_lines_total', {}, droppedLines);
}

function setConsensus(measures: MetricsRegistry, nodeApi: NodeApi): void {
  const { role, term, commitIndex, appliedIndex, lastIndex, snapshotIndex } = nodeApi.status();
  measures.set('pollux_node_leader', {}, role === 'leader' ? 1 : 0);
  measures.set('pollux_node_current', {}, nodeApi.isCurrent() ? 1 : 0);
  measures.set('pollux_node_term', {}, term);
  measures.set('pollux_node_commit_index', {}, commitIndex);
  measures.set('pollux_node_applied_index', {}, appliedIndex);
  measures.set('pollux_node_last_index', {}, lastIndex);
  measures.set('pollux_node_snapshot_index', {}, snapshotIndex);
}

const PHASES: Readonly<Record<GroupPhase['kind'], number>> = { active: 0, fencing: 0, promoting: 0 };
const SCOPES: Readonly<Record<StopScope['kind'], number>> = { all: 0, idc: 0, group: 0 };

/**
 * Counts by kind. A kind with no items is exported as 0, so that an alert rule can tell "none" from "not
 * measured".
 */
function countsOf<Kind extends string>(
  none: Readonly<Record<Kind, number>>,
  kinds: Iterable<Kind>,
): readonly [string, number][] {
  const counts: Record<Kind, number> = { ...none };
  for (const kind of kinds) counts[kind] += 1;
  return Object.entries<number>(counts);
}

function setState(measures: MetricsRegistry, nodeApi: NodeApi): void {
  const { groups, topics, joined, stops, history } = nodeApi.state();
  measures.set('pollux_topics', {}, topics.size);
  measures.set('pollux_members_joined', {}, joined.size);
  const phases = [...groups.values()].map(({ phase }) => phase.kind);
  for (const [phase, count] of countsOf(PHASES, phases)) measures.set('pollux_groups', { phase }, count);
  const scopes = stops.map(({ scope }) => scope.kind);
  for (const [scope, count] of countsOf(SCOPES, scopes))
    measures.set('pollux_automatic_stops', { scope }, count);

  measures.clear('pollux_moves');
  const moves = new Map<string, { reason: string; outcome: string; count: number }>();
  for (const record of history) {
    if (isNote(record)) continue;
    const { reason, outcome } = record;
    const kind = `${reason} ${outcome}`;
    moves.set(kind, { reason, outcome, count: (moves.get(kind)?.count ?? 0) + 1 });
  }
  for (const { reason, outcome, count } of moves.values())
    measures.set('pollux_moves', { reason, outcome }, count);
}

function setBudget(measures: MetricsRegistry, used: ShareBytes): void {
  for (const share of STATE_SHARES) {
    measures.set('pollux_state_bytes', { share }, used[share]);
    measures.set('pollux_state_limit_bytes', { share }, LIMITS[share]);
  }
}

const GROUP_GAUGES = [
  'pollux_group_epoch',
  'pollux_group_degraded',
  'pollux_group_sync_set_members',
  'pollux_group_wait_count',
  'pollux_group_automatic_stopped',
  'pollux_group_cooling_down',
  'pollux_group_watch_only',
] as const;

/** Sets the gauges of each group. The series of removed groups are dropped. */
function* setGroups(measures: MetricsRegistry, state: MetadataState, wallMs: number): Steps<void> {
  for (const name of GROUP_GAUGES) measures.clear(name);
  for (const group of [...state.groups.values()]) {
    yield VALUE_WORK_BYTES;
    const { cooldown, cooldownMs } = group;
    const labels = { group: group.key };
    const set = group.syncSets.at(-1);
    const members = set?.members.length ?? 0;
    const waitCount = set === undefined ? 0 : acknowledgingCount(set);
    const cools = cooldown !== null && wallMs < cooldown.sinceWallMs + cooldownMs;
    measures.set('pollux_group_epoch', labels, group.epoch);
    measures.set('pollux_group_degraded', labels, Number(set?.degraded === true));
    measures.set('pollux_group_sync_set_members', labels, members);
    measures.set('pollux_group_wait_count', labels, waitCount);
    measures.set('pollux_group_automatic_stopped', labels, Number(isAutomaticStopped(state, group) !== null));
    measures.set('pollux_group_cooling_down', labels, Number(cools));
    measures.set('pollux_group_watch_only', labels, Number(group.watchOnly));
  }
}

function* setEvidence(measures: MetricsRegistry, nodeApi: NodeApi): Steps<void> {
  const { node } = nodeApi.status();
  const standings = { alive: 0, suspect: 0, unknown: 0 };
  let syncing = 0;
  measures.clear('pollux_replica_answer_seconds');
  measures.clear('pollux_replica_evidence_age_seconds');
  for (const group of [...nodeApi.state().groups.keys()]) {
    yield VALUE_WORK_BYTES;
    for (const { replica, observer, answerMs, ageMs, standing, outcome } of nodeApi.evidence(group)) {
      const labels = { group, replica, vantage: observer };
      measures.set('pollux_replica_evidence_age_seconds', labels, ageMs / 1_000);
      if (answerMs !== null) measures.set('pollux_replica_answer_seconds', labels, answerMs / 1_000);
      if (observer !== node) continue;
      standings[standing] += 1;
      if (outcome.kind === 'answered' && outcome.report.follows?.syncing === true) syncing += 1;
    }
  }
  for (const [standing, count] of Object.entries(standings))
    measures.set('pollux_replicas', { standing }, count);
  measures.set('pollux_replicas_syncing', {}, syncing);
}

function setPeers(measures: MetricsRegistry, peers: ReadonlyMap<string, PeerFigures>): void {
  for (const [peer, { connected, queuedBytes, sentMessages, droppedMessages }] of peers) {
    measures.set('pollux_peer_connected', { peer }, connected ? 1 : 0);
    measures.set('pollux_peer_queued_bytes', { peer }, queuedBytes);
    measures.setTotal('pollux_peer_sent_messages_total', { peer }, sentMessages);
    measures.setTotal('pollux_peer_dropped_messages_total', { peer }, droppedMessages);
  }
}
