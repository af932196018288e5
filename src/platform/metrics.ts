/**
 * The metrics of a node. The list is closed: a metric that is not here cannot be written. `docs/reference/metrics.md`
 * is generated from it. A node also exports prom-client's default process metrics. The label `vantage` names the
 * observing node.
 */

import { monitorEventLoopDelay } from 'node:perf_hooks';
import { collectDefaultMetrics, Gauge, Registry } from 'prom-client';
import type { Steps } from '../core/primitives/steps.ts';
import { MetricSeries, type MetricShape } from './series.ts';
import { inSlices, joinInSteps } from './turns.ts';

export const METRICS = {
  pollux_node_leader: { kind: 'gauge', help: '1 on the node that leads, 0 elsewhere.', labels: [] },
  pollux_node_current: {
    kind: 'gauge',
    help: '1 while the node can confirm that its state is up to date.',
    labels: [],
  },
  pollux_node_term: { kind: 'gauge', help: 'The current Raft term.', labels: [] },
  pollux_node_commit_index: { kind: 'gauge', help: 'Highest log index known to be committed.', labels: [] },
  pollux_node_applied_index: { kind: 'gauge', help: 'Highest log index that was applied.', labels: [] },
  pollux_node_last_index: { kind: 'gauge', help: 'Highest log index of the node.', labels: [] },
  pollux_node_snapshot_index: { kind: 'gauge', help: 'Log index of the newest snapshot.', labels: [] },
  pollux_groups: { kind: 'gauge', help: 'Broker groups by phase.', labels: ['phase'] },
  pollux_group_epoch: { kind: 'gauge', help: 'Epoch of a broker group.', labels: ['group'] },
  pollux_group_degraded: {
    kind: 'gauge',
    help: '1 while the group acknowledges with fewer replicas than its policy asks for.',
    labels: ['group'],
  },
  pollux_group_active: {
    kind: 'gauge',
    help: '1 while the group has a master; 0 during a failover, and while its master is down or silent.',
    labels: ['group'],
  },
  pollux_group_sync_set_members: {
    kind: 'gauge',
    help: 'Slaves in the sync set, which may acknowledge writes.',
    labels: ['group'],
  },
  pollux_group_wait_count: {
    kind: 'gauge',
    help: 'Slaves that must acknowledge a write.',
    labels: ['group'],
  },
  pollux_group_blocked: {
    kind: 'gauge',
    help: '1 while the master refuses writes, or too few slaves are left to acknowledge them.',
    labels: ['group'],
  },
  pollux_group_automatic_stopped: {
    kind: 'gauge',
    help: '1 while an operator has paused automatic action for the group.',
    labels: ['group'],
  },
  pollux_group_cooling_down: {
    kind: 'gauge',
    help: '1 during the cool-down after an automatic failover.',
    labels: ['group'],
  },
  pollux_group_watch_only: {
    kind: 'gauge',
    help: '1 while somebody else controls the group and pollux only watches it.',
    labels: ['group'],
  },
  pollux_group_written_bytes_per_second: {
    kind: 'gauge',
    help: 'Write rate of the master over the last 15 s; absent if this node cannot measure it.',
    labels: ['group'],
  },
  pollux_broker_set_written_bytes_per_second: {
    kind: 'gauge',
    help: 'Write rate of the master of a RocketMQ broker set; absent if this node cannot measure it.',
    labels: ['broker_set'],
  },
  pollux_inspection_probe_success: {
    kind: 'gauge',
    help: '1 if the last probe message from the IDC was written and consumed; absent without a recent probe.',
    labels: ['group', 'idc'],
  },
  pollux_inspection_probe_seconds: {
    kind: 'gauge',
    help: 'Time to write and consume the last probe message from the IDC; absent if it failed.',
    labels: ['group', 'idc'],
  },
  pollux_master_memory_used_bytes: {
    kind: 'gauge',
    help: 'Memory that the master of a Redis group with topics uses; on the leader.',
    labels: ['group'],
  },
  pollux_master_memory_limit_bytes: {
    kind: 'gauge',
    help: 'The maxmemory of the master of a Redis group with topics, if it has one; on the leader.',
    labels: ['group'],
  },
  pollux_master_disk_used_ratio: {
    kind: 'gauge',
    help: 'Used share of the disk that holds the commit log of a RocketMQ master; on the leader.',
    labels: ['group'],
  },
  // The label is not named `cluster`, because many Prometheus setups give that label to every target.
  pollux_cluster_written_per_second: {
    kind: 'gauge',
    help: 'Messages written to the topics of a cluster in a second; on the leader.',
    labels: ['broker_cluster'],
  },
  pollux_topic_written_per_second: {
    kind: 'gauge',
    help: 'Messages written to a topic in a second; on the leader.',
    labels: ['broker_cluster', 'topic'],
  },
  pollux_topics_left_off: {
    kind: 'gauge',
    help: 'Topics that have no series, because there are too many; on the leader.',
    labels: [],
  },
  pollux_idc_capacity_bytes_per_second: {
    kind: 'gauge',
    help: 'Write rate that an IDC is declared to carry; absent if none is declared.',
    labels: ['idc'],
  },
  pollux_idc_written_bytes_per_second: {
    kind: 'gauge',
    help: 'Total write rate of the masters in an IDC; absent if this node can measure none of them.',
    labels: ['idc'],
  },
  pollux_idc_masters: {
    kind: 'gauge',
    help: 'Masters of groups and of broker sets in an IDC.',
    labels: ['idc'],
  },
  pollux_replica_lag_seconds: {
    kind: 'gauge',
    help: 'Lower bound on the replication lag of a slave; absent if this node cannot measure it.',
    labels: ['group', 'replica'],
  },
  pollux_moves_total: {
    kind: 'counter',
    help: 'Moves of masters that ended while this node led, by reason and outcome.',
    labels: ['reason', 'outcome'],
  },
  pollux_move_phase_seconds: {
    kind: 'histogram',
    help: 'Duration of a phase of a failover or switchover; recorded by the leader at its end.',
    labels: ['phase'],
    buckets: [0.01, 0.03, 0.1, 0.3, 1, 3, 10, 60],
  },
  pollux_confirmations_total: {
    kind: 'counter',
    help: 'Confirmation rounds about a suspected master, by verdict.',
    labels: ['verdict'],
  },
  pollux_suspicions_total: {
    kind: 'counter',
    help: 'Suspicions of a master that led to a confirmation round, by outcome.',
    labels: ['outcome'],
  },
  pollux_moves: {
    kind: 'gauge',
    help: 'Moves of masters that the history keeps, by reason and outcome.',
    labels: ['reason', 'outcome'],
  },
  pollux_automatic_stops: {
    kind: 'gauge',
    help: 'Pauses of automatic action, by scope.',
    labels: ['scope'],
  },
  pollux_members_joined: {
    kind: 'gauge',
    help: 'Nodes of the tier that have ever taken part.',
    labels: [],
  },
  pollux_backup_last_success_seconds: {
    kind: 'gauge',
    help: 'Unix time of the newest scheduled backup of this node; 0 while there is none.',
    labels: [],
  },
  pollux_topics: { kind: 'gauge', help: 'Topics of the tier.', labels: [] },
  pollux_clients: {
    kind: 'gauge',
    help: 'Producers, consumers, and listed consumers without a session; on the leader.',
    labels: ['role'],
  },
  pollux_clients_refused_total: {
    kind: 'counter',
    help: 'Session reports of SDK clients that the leader refused, and sessions that it evicted, because it was at its limits.',
    labels: [],
  },
  pollux_client_messages_total: {
    kind: 'counter',
    help: 'Sends and handler runs that clients reported while this node led.',
    labels: ['role', 'outcome'],
  },
  pollux_consumer_queues: {
    kind: 'gauge',
    help: 'Queues that are assigned to consumers, held by them, or unread; on the leader.',
    labels: ['state'],
  },
  pollux_consumer_queue_moves_total: {
    kind: 'counter',
    help: 'Queues that rebalances on this node moved away from an active member.',
    labels: [],
  },
  pollux_state_bytes: {
    kind: 'gauge',
    help: 'Bytes of the replicated state, by the part of its byte budget that they count towards.',
    labels: ['share'],
  },
  pollux_state_limit_bytes: {
    kind: 'gauge',
    help: 'The byte limit of each part of the replicated state.',
    labels: ['share'],
  },
  pollux_alert: {
    kind: 'gauge',
    help: '1 for each active alert, on every node. Labels that its subject lacks are empty.',
    labels: [
      'name',
      'severity',
      'subject',
      'node',
      'group',
      'broker_set',
      'server',
      'topic',
      'consumer_group',
      'application',
      'owner',
      'class',
      'silenced',
    ],
  },
  pollux_alert_lost_idc: {
    kind: 'gauge',
    help: '1 for the alert idcLost and for each alert that follows from it, on every node.',
    labels: ['name', 'severity', 'subject', 'node', 'group', 'broker_set', 'server', 'lost_idc'],
  },
  pollux_alert_cut_line: {
    kind: 'gauge',
    help: '1 for each critical alert that follows from the alert idcsPartitioned, on every node.',
    labels: ['name', 'group', 'broker_set'],
  },
  pollux_alert_info: {
    kind: 'gauge',
    help: '1 for each name of an active critical alert, with the texts that the shipped rules put into a page.',
    labels: ['name', 'impact', 'meaning', 'remedy'],
  },
  pollux_alert_cause: {
    kind: 'gauge',
    help: '1 for the cause that an active alert about a backlog names, on every node.',
    labels: ['name', 'application', 'topic', 'consumer_group', 'cause'],
  },
  pollux_flow_backlog_messages: {
    kind: 'gauge',
    help: "Messages that an application's consumer group has not acknowledged in a topic; on the leader.",
    labels: ['application', 'owner', 'topic', 'consumer_group'],
  },
  pollux_flow_oldest_age_seconds: {
    kind: 'gauge',
    help: 'The age of the oldest of these messages; on the leader.',
    labels: ['application', 'owner', 'topic', 'consumer_group'],
  },
  pollux_flow_written_per_second: {
    kind: 'gauge',
    help: 'Messages written to the topic in a second; on the leader.',
    labels: ['application', 'owner', 'topic', 'consumer_group'],
  },
  pollux_flow_consumed_per_second: {
    kind: 'gauge',
    help: 'Messages that the consumer group handles in a second; on the leader.',
    labels: ['application', 'owner', 'topic', 'consumer_group'],
  },
  pollux_flow_dead_letters: {
    kind: 'gauge',
    help: "The consumer group's dead letters; on the leader.",
    labels: ['application', 'owner', 'topic', 'consumer_group'],
  },
  pollux_flow_cause: {
    kind: 'gauge',
    help: "1 for the cause of the consumer group's backlog; on the leader.",
    labels: ['application', 'owner', 'topic', 'consumer_group', 'cause'],
  },
  pollux_flows_left_off: {
    kind: 'gauge',
    help: 'Flows that have no series, because there are too many; on the leader.',
    labels: [],
  },
  pollux_service_hosts: {
    kind: 'gauge',
    help: "A service's hosts, by whether they are `read` or `unreadable`; on the leader.",
    labels: ['application', 'owner', 'state'],
  },
  pollux_service_passed_per_second: {
    kind: 'gauge',
    help: "Calls of a service's resource that pass in a second, as the last minute's mean; on the leader.",
    labels: ['application', 'owner', 'resource'],
  },
  pollux_service_blocked_per_second: {
    kind: 'gauge',
    help: "Calls of the resource that are blocked in a second, as the last minute's mean; on the leader.",
    labels: ['application', 'owner', 'resource'],
  },
  pollux_service_failed_per_second: {
    kind: 'gauge',
    help: "Calls of the resource that fail in a second, as the last minute's mean; on the leader.",
    labels: ['application', 'owner', 'resource'],
  },
  pollux_service_open_breakers: {
    kind: 'gauge',
    help: "Hosts at which the resource's breaker is open; on the leader.",
    labels: ['application', 'owner', 'resource'],
  },
  pollux_alerts: { kind: 'gauge', help: 'Active alerts by code; on the leader.', labels: ['code'] },
  pollux_node_alerts: {
    kind: 'gauge',
    help: '1 for each alert about a node, as this node sees it.',
    labels: ['peer', 'cause'],
  },
  pollux_health: {
    kind: 'gauge',
    help: 'The tier as this node sees it: 0 ok, 1 warning, 2 critical.',
    labels: [],
  },
  pollux_servers: {
    kind: 'gauge',
    help: 'Servers and brokers by their state in the status of this node.',
    labels: ['state'],
  },
  pollux_replicas: {
    kind: 'gauge',
    help: 'Replicas that this node considers alive, suspect or unknown.',
    labels: ['standing'],
  },
  pollux_replica_answer_seconds: {
    kind: 'gauge',
    help: 'Smoothed answer time of a replica at one node; the leader also exports those of other nodes.',
    labels: ['group', 'replica', 'vantage'],
  },
  pollux_replica_evidence_age_seconds: {
    kind: 'gauge',
    help: 'Time since the newest evidence of a replica, as seen from a node.',
    labels: ['group', 'replica', 'vantage'],
  },
  pollux_replica_probe_seconds: {
    kind: 'histogram',
    help: 'Round-trip time of the probes from this node, by replica.',
    labels: ['group', 'replica', 'vantage'],
    buckets: [0.001, 0.003, 0.01, 0.03, 0.1, 0.3],
  },
  pollux_replica_probe_failures_total: {
    kind: 'counter',
    help: 'Probes from this node that a replica did not answer, or answered with an error.',
    labels: ['group', 'replica', 'vantage', 'outcome'],
  },
  pollux_replica_resyncs_total: {
    kind: 'counter',
    help: 'Full resyncs of a replica that this node saw begin.',
    labels: ['group', 'replica', 'vantage'],
  },
  pollux_replicas_syncing: {
    kind: 'gauge',
    help: 'Replicas in a full resync, as this node sees them.',
    labels: [],
  },
  pollux_broker_sets: {
    kind: 'gauge',
    help: 'RocketMQ broker sets: with a master, without one, awaiting their first, or in routes only.',
    labels: ['standing'],
  },
  pollux_broker_set_master_epoch: {
    kind: 'gauge',
    help: 'Master epoch of a RocketMQ broker set.',
    labels: ['broker_set'],
  },
  pollux_broker_set_mastered: {
    kind: 'gauge',
    help: '1 while the broker set has a master; 0 also while its master is down or silent.',
    labels: ['broker_set'],
  },
  pollux_broker_set_blocked: {
    kind: 'gauge',
    help: '1 while writes wait, because too few slaves of the broker set are left to acknowledge them.',
    labels: ['broker_set'],
  },
  pollux_broker_set_brokers: {
    kind: 'gauge',
    help: 'Brokers of the set that have an id.',
    labels: ['broker_set'],
  },
  pollux_broker_set_in_sync_brokers: {
    kind: 'gauge',
    help: 'Members of the sync state set, including the master.',
    labels: ['broker_set'],
  },
  pollux_broker_set_degraded: {
    kind: 'gauge',
    help: '1 while the policy requires a member in sync outside the IDC of the master, and there is none.',
    labels: ['broker_set'],
  },
  pollux_broker_set_unproven: {
    kind: 'gauge',
    help: '1 while it is not known which broker of the set holds all acknowledged messages.',
    labels: ['broker_set'],
  },
  pollux_broker_set_automatic_stopped: {
    kind: 'gauge',
    help: '1 while an operator has paused automatic action for the broker set.',
    labels: ['broker_set'],
  },
  pollux_broker_registrations: {
    kind: 'gauge',
    help: 'Brokers registered with the NameServer.',
    labels: [],
  },
  pollux_registered_topics: {
    kind: 'gauge',
    help: 'RocketMQ topics that registered brokers have.',
    labels: [],
  },
  pollux_broker_set_elections_total: {
    kind: 'counter',
    help: 'Elections committed while this node led. The outcome nobody means that no successor was found.',
    labels: ['reason', 'outcome'],
  },
  pollux_broker_set_phase_seconds: {
    kind: 'histogram',
    help: 'Time from suspicion to election, and from election until the set takes writes; on the leader.',
    labels: ['phase'],
    buckets: [0.01, 0.03, 0.1, 0.3, 1, 3, 10, 60],
  },
  pollux_broker_set_confirmations_total: {
    kind: 'counter',
    help: 'Confirmation rounds about the suspected master of a broker set, by verdict.',
    labels: ['verdict'],
  },
  pollux_broker_set_suspicions_total: {
    kind: 'counter',
    help: 'Suspicions of the master of a broker set that led to a confirmation round, by outcome.',
    labels: ['outcome'],
  },
  pollux_broker_role_changes_total: {
    kind: 'counter',
    help: 'Role changes that brokers acknowledged, or answered with an error, while this node led.',
    labels: ['outcome'],
  },
  pollux_sync_state_set_changes_total: {
    kind: 'counter',
    help: 'Changes of sync state sets that masters asked for while this node led: committed, or why not.',
    labels: ['outcome'],
  },
  pollux_broker_registrations_taken_total: {
    kind: 'counter',
    help: 'Changed registrations that were committed while this node led.',
    labels: [],
  },
  pollux_broker_registrations_expired_total: {
    kind: 'counter',
    help: 'Brokers removed from the routes while this node led: found dead, or silent past their timeout.',
    labels: ['cause'],
  },
  pollux_broker_evidence_age_seconds: {
    kind: 'gauge',
    help: 'Time since a node last had contact with a RocketMQ broker.',
    labels: ['broker_set', 'broker', 'vantage'],
  },
  pollux_broker_answer_seconds: {
    kind: 'histogram',
    help: 'Round-trip time of the requests from this node, by RocketMQ broker.',
    labels: ['broker_set', 'broker', 'vantage'],
    buckets: [0.001, 0.003, 0.01, 0.03, 0.1, 0.3],
  },
  pollux_broker_answer_failures_total: {
    kind: 'counter',
    help: 'Requests from this node that a RocketMQ broker did not answer, or answered with an error.',
    labels: ['broker_set', 'broker', 'vantage', 'outcome'],
  },
  pollux_listener_connections: {
    kind: 'gauge',
    help: 'Open connections of a listener.',
    labels: ['listener'],
  },
  pollux_listener_connection_limit: {
    kind: 'gauge',
    help: 'Current connection limit of a listener, given the file descriptors that are left for it.',
    labels: ['listener'],
  },
  pollux_listener_held_bytes: {
    kind: 'gauge',
    help: 'Bytes of requests and unread answers that count towards the budget of a listener.',
    labels: ['listener'],
  },
  pollux_cut_connections_total: {
    kind: 'counter',
    help: 'Connections that were refused or cut off at a limit.',
    labels: ['listener', 'reason'],
  },
  pollux_refused_logins_total: {
    kind: 'counter',
    help: 'Refused tokens, passwords and peers, and requests from outside the operator address ranges.',
    labels: ['listener'],
  },
  pollux_rate_limited_requests_total: {
    kind: 'counter',
    help: 'Requests and TLS handshakes that were refused because their address or token exceeded its rate.',
    labels: ['listener', 'by'],
  },
  pollux_broker_requests_withheld_total: {
    kind: 'counter',
    help: 'Requests that this node did not send to a RocketMQ broker, because its address is not allowed or has never answered, or too many requests were open.',
    labels: ['reason'],
  },
  pollux_peer_connected: { kind: 'gauge', help: '1 while a peer is connected.', labels: ['peer'] },
  pollux_peer_answer_seconds: {
    kind: 'gauge',
    help: 'Round trip of the last ping to a peer; left out while it does not answer.',
    labels: ['peer'],
  },
  pollux_peer_queued_bytes: { kind: 'gauge', help: 'Bytes that wait for a peer.', labels: ['peer'] },
  pollux_peer_sent_messages_total: { kind: 'counter', help: 'Messages sent to a peer.', labels: ['peer'] },
  pollux_peer_dropped_messages_total: {
    kind: 'counter',
    help: 'Messages for a peer that were dropped: no connection, or too many waited.',
    labels: ['peer'],
  },
  pollux_logger_waiting_bytes: {
    kind: 'gauge',
    help: 'Log lines that wait for the disk of the log file, or for the reader of standard error.',
    labels: [],
  },
  pollux_logger_dropped_lines_total: {
    kind: 'counter',
    help: 'Log lines that were dropped because too many waited.',
    labels: [],
  },
  pollux_log_entries_total: { kind: 'counter', help: 'Entries written to the disk log.', labels: [] },
  pollux_log_persist_seconds: {
    kind: 'histogram',
    help: 'Time from handing a batch to the disk log until it was synced.',
    labels: [],
  },
  pollux_stalled_seconds_total: {
    kind: 'counter',
    help: 'Time for which the process was stalled, or by which its clock jumped.',
    labels: [],
  },
} as const satisfies Record<string, MetricShape>;

type Metrics = typeof METRICS;
export type MetricName = keyof Metrics;
type NameOf<Kind extends MetricShape['kind']> = {
  [Name in MetricName]: Metrics[Name]['kind'] extends Kind ? Name : never;
}[MetricName];
type LabelsOf<Name extends MetricName> = Readonly<Record<Metrics[Name]['labels'][number], string | number>>;

export type MetricsRegistry = {
  readonly contentType: string;
  /** The page that Prometheus reads. */
  page(): Promise<Buffer>;
  set<Name extends NameOf<'gauge'>>(name: Name, labels: LabelsOf<Name>, value: number): void;
  /** Removes all values of a gauge, because their subjects may no longer exist. */
  clear(name: NameOf<'gauge'>): void;
  add<Name extends NameOf<'counter'>>(name: Name, labels: LabelsOf<Name>, by: number): void;
  /** Sets a counter to a total that is counted elsewhere. */
  setTotal<Name extends NameOf<'counter'>>(name: Name, labels: LabelsOf<Name>, total: number): void;
  /** Forgets the values of one counter or histogram under these labels. */
  forget<Name extends NameOf<'counter' | 'histogram'>>(name: Name, labels: LabelsOf<Name>): void;
  observe<Name extends NameOf<'histogram'>>(name: Name, labels: LabelsOf<Name>, seconds: number): void;
  /** Shows a histogram under these labels before anything was observed. */
  zero<Name extends NameOf<'histogram'>>(name: Name, labels: LabelsOf<Name>): void;
};

const CHUNK_CHARACTERS = 32 * 1024;

/** A large tier's page has tens of megabytes, so it is encoded in steps. */
function* encodePage(ofProcess: string, metrics: Iterable<MetricSeries>): Steps<Buffer> {
  const chunks: Buffer[] = [];
  let chunk = ofProcess;
  for (const metric of metrics) {
    chunk += '\n';
    for (const text of metric.texts()) {
      chunk += text;
      if (chunk.length < CHUNK_CHARACTERS) continue;
      chunks.push(Buffer.from(chunk));
      chunk = '';
      yield CHUNK_CHARACTERS;
    }
  }
  return yield* joinInSteps([...chunks, Buffer.from(chunk)]);
}

/**
 * How often the event loop's lag is sampled. At the library's default of 10 ms, sampling would dominate an idle node's
 * CPU time.
 */
const LAG_LOOK_INTERVAL_MS = 100;

/**
 * Node records the time between two samples, and prom-client reports that as lag without subtracting the sampling
 * interval. These gauges replace prom-client's. Each covers the time since the last scrape.
 */
function correctLoopLag(registry: Registry): void {
  const delays = monitorEventLoopDelay({ resolution: LAG_LOOK_INTERVAL_MS });
  delays.enable();
  const figures = Object.entries({
    min: () => delays.min,
    max: () => delays.max,
    mean: () => delays.mean,
    p50: () => delays.percentile(50),
    p90: () => delays.percentile(90),
    p99: () => delays.percentile(99),
  });
  for (const [position, [figure, nanoseconds]] of figures.entries()) {
    const name = `nodejs_eventloop_lag_${figure}_seconds`;
    registry.removeSingleMetric(name);
    const gauge: Gauge = new Gauge({
      name,
      help: `Lag of the event loop since this page was last read: ${figure}.`,
      registers: [registry],
      collect: () => {
        gauge.set(delays.count === 0 ? 0 : Math.max(0, nanoseconds() / 1e9 - LAG_LOOK_INTERVAL_MS / 1_000));
        if (position === figures.length - 1) delays.reset();
      },
    });
  }
}

export function createMetrics(): MetricsRegistry {
  const registry = new Registry();
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: LAG_LOOK_INTERVAL_MS });
  correctLoopLag(registry);
  const metrics = new Map(
    Object.entries<MetricShape>(METRICS).map(([name, shape]) => [name, new MetricSeries(name, shape)]),
  );
  return {
    contentType: registry.contentType,
    page: async () => inSlices(encodePage(await registry.metrics(), metrics.values())),
    set: (name, labels, value) => metrics.get(name)?.set(labels, value),
    clear: (name) => metrics.get(name)?.clear(),
    add: (name, labels, by) => metrics.get(name)?.add(labels, by),
    setTotal: (name, labels, total) => metrics.get(name)?.set(labels, total),
    forget: (name, labels) => metrics.get(name)?.forget(labels),
    zero: (name, labels) => metrics.get(name)?.add(labels, 0),
    observe: (name, labels, seconds) => metrics.get(name)?.observe(labels, seconds),
  };
}
