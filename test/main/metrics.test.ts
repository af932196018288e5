import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { capacityKey } from '../../src/contract/choices.ts';
import { aboutGroup, aboutIdc } from '../../src/core/alerts/subject.ts';
import type { Observation } from '../../src/core/detection/evidence.ts';
import {
  epoch,
  incarnation,
  lineage,
  nodeName,
  replicaId,
  siteName,
} from '../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../src/core/primitives/limits.ts';
import { accepted } from '../../src/core/primitives/refusal.ts';
import { finish } from '../../src/core/primitives/steps.ts';
import type { HistoryRecord } from '../../src/core/state/state.ts';
import type { GovernancePort } from '../../src/governance/worker/governance-port.ts';
import { readConfiguration } from '../../src/main/config.ts';
import { ListenerGuards } from '../../src/main/guards.ts';
import { brokerSetMeasures, nodeMetrics, setBrokerSets } from '../../src/main/metrics.ts';
import { createMetrics, METRICS } from '../../src/platform/metrics.ts';
import { World } from '../core/sessions/fixture.ts';
import { applicationOf } from '../core/state/applications/application-fixture.ts';
import {
  addressOf,
  alterSyncStateSet,
  applyId,
  BROKER_A,
  BROKER_B,
  CLUSTER,
  elect,
  IDC_A,
  loseMaster,
  registration,
} from '../core/state/broker-set-fixture.ts';
import { bootstrap, Ledger } from '../core/state/ledger.ts';
import { IDLE_GOVERNANCE } from '../http/fake-governance.ts';
import { fakeNode, keyOf, must, serverRow } from '../http/fake-node.ts';
import { recordingLogger } from '../platform/recording-logger.ts';
import { alertOf } from '../support/alerts.ts';
import { repositoryRoot } from '../support/repository.ts';

describe('node metrics', () => {
  const PEERS = new Map([
    ['node-b', { connected: true, queuedBytes: 12, sentMessages: 34, droppedMessages: 5 }],
  ]);

  const answerTimes = () => new Map([['node-a', new Map([['node-w', 2]])]]);

  /** Only the fields that metrics are made of. */
  const VIEWS: Readonly<Record<string, unknown>> = {
    flowList: {
      leftOff: 0,
      flows: [
        {
          cluster: 'main',
          application: 'shop',
          owner: 'team-shop',
          topic: 'orders',
          consumerGroup: 'billing',
          backlog: 7,
          oldestAgeMs: 1_500,
          writtenPerSecond: 2,
          consumedPerSecond: 1,
          deadLetters: 0,
          cause: 'slow',
        },
      ],
    },
    serviceMeasures: [
      {
        application: 'main/shop',
        owner: 'team-shop',
        readHosts: 2,
        unreadHosts: 1,
        resources: [{ resource: 'GET:/"pay"', passed: 6, blocked: 90, failed: 6, openAt: ['10.1.0.9:8719'] }],
      },
    ],
    inspection: {
      groups: [
        {
          cluster: 'main',
          group: 'orders-a',
          probes: [{ idc: 'idc-a', light: 'ok', tookMs: 2 }],
          memory: { usedBytes: 30, limitBytes: 100 },
        },
        {
          cluster: 'main',
          group: 'unlimited',
          probes: [],
          memory: { usedBytes: 40, limitBytes: null },
          disk: { usedBytes: 9, usedShare: null },
        },
        { cluster: 'mq', group: 'broker-a', probes: [], memory: null, disk: { usedShare: 0.25 } },
      ],
      clusters: [
        { cluster: 'main', written: { perSecond: 0 } },
        { cluster: 'mq', written: { perSecond: null } },
      ],
    },
    topicMeasures: {
      leftOff: 3,
      topics: [
        { cluster: 'main', topic: 'orders', writtenPerSecond: 0 },
        { cluster: 'mq', topic: 'orders', writtenPerSecond: null },
      ],
    },
  };
  const sampling = { ...IDLE_GOVERNANCE, view: async (name) => accepted(VIEWS[name]) } as GovernancePort;

  function scenery(governance = IDLE_GOVERNANCE) {
    const node = fakeNode();
    const seenFrom = (vantage: string, answerMs: number | null, standing: 'alive' | 'suspect') => ({
      observer: nodeName(vantage),
      group: keyOf('orders-a'),
      replica: replicaId('orders-a-1'),
      outcome: { kind: 'silent' as const, waitedMs: 5 },
      ageMs: 250,
      answerMs,
      standing,
    });
    node.evidenceRows = [seenFrom('node-a', 1.5, 'alive'), seenFrom('node-b', null, 'suspect')];
    node.alertRows = [alertOf('held', aboutGroup(keyOf('orders-a')), 'x', 1)];
    const clock = { now: () => ({ monotonicMs: 0, wallMs: 5_000 }) };
    const configuration = readConfiguration(`${repositoryRoot}/deploy/site.example.yaml`);
    const guards = new ListenerGuards(configuration, {
      clock,
      logger: recordingLogger(),
      auditLog: recordingLogger(),
      state: () => node.state(),
    });
    guards.ofListener('http');
    const metrics = nodeMetrics({
      nodeApi: node,
      peers: () => PEERS,
      answerTimes,
      clock,
      guards,
      governance: () => governance,
      stateBytes: () => LIMITS,
    });
    const page = async (): Promise<readonly string[]> => String((await metrics.page()).bytes).split('\n');
    return { node, metrics, page };
  }

  const ref = { group: keyOf('orders-a'), replica: replicaId('orders-a-1') };
  const silent: Observation = { ref, fresh: false, outcome: { kind: 'silent', waitedMs: 300 } };
  const answered = (syncing: boolean): Observation => ({
    ref,
    fresh: false,
    outcome: {
      kind: 'answered',
      answerMs: 2,
      report: {
        incarnation: incarnation('run'),
        role: 'slave',
        loading: false,
        lineage: lineage('one'),
        secondLineage: null,
        secondOffset: -1n,
        offset: 1n,
        follows: { address: 'x:1', linkUp: !syncing, syncing, lastReceivedSecondsAgo: 0 },
        connectedSlaves: 0,
        epoch: null,
      },
    },
  });

  type Scenery = ReturnType<typeof scenery>;

  /** A suspicion that is confirmed and carried out, as the loop tells of it. */
  function fail(
    node: Scenery['node'],
    metrics: Scenery['metrics'],
    changes: Partial<HistoryRecord> = {},
  ): void {
    metrics.logged('master.judged', { group: ref.group, verdict: 'dead' });
    metrics.logged('failover.fencing', { group: ref.group, by: 'pollux' });
    const step = (name: string, wallMs: number) => ({ step: name, wallMs, detail: '' });
    const suspected = { node: nodeName('node-a'), site: siteName('idc-a'), verdict: 'dead' } as const;
    node.store.history = [
      ...node.store.history,
      {
        id: 'move-9',
        group: ref.group,
        reason: 'masterLost',
        epoch: epoch(2),
        from: ref.replica,
        to: null,
        by: 'pollux',
        evidence: [{ ...suspected, detail: 'suspected: silent', wallMs: 6_000 }],
        steps: [step('fencing', 6_300), step('promoting', 6_340), step('active', 6_350)],
        candidates: [],
        loss: { predictedBytes: 0n, measuredBytes: null },
        tail: null,
        outcome: 'completed',
        ...changes,
      },
    ];
    metrics.published({
      type: 'groupPhase',
      index: 1,
      group: ref.group,
      phase: 'active',
      epoch: 2,
      master: ref.replica,
    });
  }

  test('each probe of this node is measured: answer times, failures, resyncs that begin', async () => {
    const { metrics, page } = scenery();
    for (const seen of [silent, answered(false), answered(true), answered(true), answered(false)])
      metrics.observed(seen);
    const labels = 'group="default/orders-a",replica="orders-a-1",vantage="node-a"';
    const shown = await page();
    for (const line of [
      `pollux_replica_probe_seconds_bucket{le="0.003",${labels}} 4`,
      `pollux_replica_probe_seconds_bucket{le="0.001",${labels}} 0`,
      `pollux_replica_probe_failures_total{${labels},outcome="silent"} 1`,
      `pollux_replica_resyncs_total{${labels}} 1`,
    ])
      assert.ok(
        shown.includes(line),
        `${line} is missing in:\n${shown.filter((one) => one.includes('probe'))}`,
      );
  });

  test('a failover is counted once, where it ended, with the time of each phase', async () => {
    const { node, metrics, page } = scenery();
    fail(node, metrics);
    metrics.published({
      type: 'groupPhase',
      index: 2,
      group: ref.group,
      phase: 'active',
      epoch: 2,
      master: ref.replica,
    });
    metrics.logged('suspicion.ended', { group: ref.group, outcome: 'refuted' });
    const shown = await page();
    for (const line of [
      'pollux_moves_total{reason="masterLost",outcome="completed"} 1',
      'pollux_move_phase_seconds_sum{phase="confirming"} 0.3',
      'pollux_move_phase_seconds_sum{phase="fencing"} 0.04',
      'pollux_move_phase_seconds_sum{phase="promoting"} 0.01',
      'pollux_move_phase_seconds_sum{phase="whole"} 0.35',
      'pollux_confirmations_total{verdict="dead"} 1',
      'pollux_suspicions_total{outcome="carriedOut"} 1',
      'pollux_suspicions_total{outcome="refuted"} 1',
    ])
      assert.ok(
        shown.includes(line),
        `${line} is missing in:\n${shown.filter((one) => one.includes('move'))}`,
      );
  });

  test('the confirmation of a move is timed from the suspicion, however that is worded', async () => {
    const { node, metrics, page } = scenery();
    const dead = { node: nodeName('node-a'), site: siteName('idc-a'), verdict: 'dead' } as const;
    const evidence = [
      { ...dead, detail: 'the leader hears nothing', wallMs: 6_000 },
      { ...dead, detail: 'suspected by this probe too', wallMs: 6_200 },
    ];
    fail(node, metrics, { evidence });
    assert.ok((await page()).includes('pollux_move_phase_seconds_sum{phase="confirming"} 0.3'));
  });

  test('what ended before this process began, or under another leader, is not counted here', async () => {
    const before = scenery();
    fail(before.node, before.metrics, { steps: [{ step: 'active', wallMs: 4_999, detail: '' }] });
    const follower = scenery();
    const status = follower.node.status();
    follower.node.status = () => ({ ...status, role: 'follower' });
    fail(follower.node, follower.metrics);
    // It leads from now on: what its predecessor counted is not counted again with the next event of the group.
    follower.node.status = () => ({ ...status, role: 'leader' });
    follower.metrics.published({
      type: 'groupPhase',
      index: 2,
      group: ref.group,
      phase: 'fencing',
      epoch: 3,
      master: ref.replica,
    });
    for (const { page } of [before, follower])
      assert.ok(
        !(await page()).some((line) => line.startsWith('pollux_moves_total{') && !line.endsWith(' 0')),
      );
  });

  test('brakes of a group are shown: a stop, a cool-down while it lasts', async () => {
    const { node, page } = scenery();
    const group = node.store.groups.get(ref.group);
    assert.ok(group !== undefined);
    const cooldown = { recordId: 'move-9', sinceWallMs: 5_000 - group.cooldownMs + 1 };
    node.store.groups.set(group.key, { ...group, cooldown });
    node.store.stops = [
      {
        scope: { kind: 'group', group: group.key },
        by: 'eve',
        reason: '',
        sinceWallMs: 0,
        untilWallMs: null,
      },
    ];
    const shown = await page();
    assert.ok(shown.includes('pollux_group_cooling_down{group="default/orders-a"} 1'));
    assert.ok(shown.includes('pollux_group_cooling_down{group="default/orders-b"} 0'));
    assert.ok(shown.includes('pollux_group_automatic_stopped{group="default/orders-a"} 1'));
    node.store.groups.set(group.key, {
      ...group,
      cooldown: { ...cooldown, sinceWallMs: 0 - group.cooldownMs },
    });
    assert.ok((await page()).includes('pollux_group_cooling_down{group="default/orders-a"} 0'));
  });

  test('alerts are counted on the leader alone, although every node shows them', async () => {
    const { node, page } = scenery();
    assert.ok((await page()).includes('pollux_alerts{code="held"} 1'));
    const status = node.status();
    node.status = () => ({ ...status, role: 'follower' });
    assert.ok((await page()).includes('pollux_alerts{code="held"} 0'));
  });

  test('one page shows the node, its tier, what it sees and its peers', async () => {
    const { metrics, page } = scenery();
    metrics.persisted(3, 20);
    metrics.stalled(1_500);
    const shown = await page();
    const applied = scenery().node.store.appliedIndex;
    for (const line of [
      'pollux_node_leader 1',
      'pollux_node_current 1',
      'pollux_node_term 1',
      `pollux_node_applied_index ${applied}`,
      'pollux_groups{phase="active"} 2',
      'pollux_groups{phase="fencing"} 0',
      'pollux_group_epoch{group="default/orders-a"} 1',
      'pollux_group_active{group="default/orders-a"} 1',
      'pollux_group_degraded{group="default/orders-a"} 0',
      'pollux_group_sync_set_members{group="default/orders-a"} 2',
      'pollux_group_wait_count{group="default/orders-a"} 2',
      'pollux_group_blocked{group="default/orders-a"} 0',
      'pollux_group_automatic_stopped{group="default/orders-a"} 0',
      'pollux_group_cooling_down{group="default/orders-a"} 0',
      'pollux_replicas_syncing 0',
      'pollux_moves{reason="adoption",outcome="completed"} 2',
      'pollux_automatic_stops{scope="all"} 0',
      'pollux_members_joined 0',
      'pollux_topics 1',
      'pollux_alerts{code="held"} 1',
      'pollux_alerts{code="shortage"} 0',
      'pollux_replicas{standing="alive"} 1',
      'pollux_replicas{standing="suspect"} 0',
      'pollux_replica_answer_seconds{group="default/orders-a",replica="orders-a-1",vantage="node-a"} 0.0015',
      'pollux_replica_evidence_age_seconds{group="default/orders-a",replica="orders-a-1",vantage="node-b"} 0.25',
      'pollux_peer_connected{peer="node-b"} 1',
      'pollux_peer_queued_bytes{peer="node-b"} 12',
      'pollux_peer_sent_messages_total{peer="node-b"} 34',
      'pollux_peer_dropped_messages_total{peer="node-b"} 5',
      'pollux_log_entries_total 3',
      'pollux_log_persist_seconds_bucket{le="0.025"} 1',
      'pollux_stalled_seconds_total 1.5',
    ]) {
      assert.ok(
        shown.includes(line),
        `${line} is missing in:\n${shown.filter((one) => one.includes('pollux'))}`,
      );
    }
    assert.ok(!shown.some((line) => /answer_seconds.*node-b/.test(line)), 'no answer, no answer time');
  });

  /** A set of RocketMQ, and everything that may be told of one. */
  function tellOfBrokerSets(node: Scenery['node'], metrics: Scenery['metrics']): void {
    for (const command of [applyId(1), applyId(2), elect(1, 0)]) must(node.apply(command));
    const ref = { cluster: CLUSTER, name: BROKER_A, address: addressOf(1) };
    node.brokerEvidenceRows = [
      { ref, observer: nodeName('node-b'), ageMs: 250, isClosed: false, heartbeat: null },
    ];
    metrics.brokerAnswered(addressOf(1), { kind: 'refused', error: 'x' });
    metrics.brokerAnswered(addressOf(1), {
      kind: 'answered',
      answerMs: 1,
      epochs: null,
      maxOffset: null,
      brokerId: 0,
      brokerName: null,
    });
    const recordId = elect(1, 0).recordId;
    const told = { set: BROKER_A, broker: 1, masterEpoch: 1, role: 'master' };
    for (const [event, fields] of [
      ['brokerSet.judged', { verdict: 'dead' }],
      ['brokerSet.suspicionEnded', { outcome: 'refuted' }],
      ['brokerSet.elected', { recordId }],
      ['brokerSet.roleTold', told],
      ['brokerSet.takesWrites', told],
      ['brokerSet.inSync', {}],
      ['registration.taken', {}],
      ['registration.expired', { cause: 'unheard' }],
    ] as const)
      metrics.logged(event, fields);
  }

  test('every metric of the list has a value', async () => {
    const { node, metrics, page } = scenery(sampling);
    node.store.applications.set('main/shop', applicationOf('shop', 'S1', ['orders']));
    node.store.keyValues.set(capacityKey('idc-a'), '500');
    Object.assign(node, { clientFigures: () => new World().registry.figures() });
    metrics.persisted(1, 1);
    metrics.stalled(1);
    metrics.observed(silent);
    metrics.observed(answered(false));
    metrics.observed(answered(true));
    fail(node, metrics);
    tellOfBrokerSets(node, metrics);
    for (const { key } of [...node.store.groups.values(), ...node.store.brokerSets.values()])
      node.rates.set(key, 7);
    node.serverRows = [serverRow('orders-a', 2)];
    node.lags.set('orders-a-2', { bytes: 5n, ms: 250 });
    const gone = alertOf('consumerGone', {
      kind: 'application',
      application: 'main/shop',
      consumerGroup: 'billing',
    });
    const lost = alertOf('idcLost', aboutIdc(siteName('idc-b')));
    const consequences = node.alertRows.map((alert) => ({ ...alert, causedBy: lost.id }));
    const stalled = alertOf('nodeStalled', { kind: 'node', node: node.status().node });
    const blocked = {
      ...alertOf('shortage', aboutGroup(keyOf('cut'))),
      causedBy: 'idcsPartitioned/idc/idc-a',
    };
    node.alertRows = [lost, stalled, blocked, ...consequences, { ...gone, backlogCause: 'noReader' }];
    const shown = await page();
    assert.ok(shown.includes('pollux_alert_cut_line{name="shortage",group="default/cut",broker_set=""} 1'));
    assert.match(shown.join('\n'), /^pollux_alert_lost_idc\{name="held",.*lost_idc="idc-b"\} 1$/m);
    assert.deepEqual(
      shown.filter((line) => line.startsWith('pollux_alert_cause')),
      [
        'pollux_alert_cause{name="consumerGone",application="main/shop",topic="",consumer_group="billing",cause="noReader"} 1',
      ],
    );
    assert.ok(
      shown.includes('pollux_replica_lag_seconds{group="default/orders-a",replica="orders-a-2"} 0.25'),
    );
    assert.ok(shown.includes('pollux_peer_answer_seconds{peer="node-w"} 0.002'));
    const heard = 'broker_set="DefaultCluster/broker-a",broker="1",vantage="node-b"';
    assert.ok(shown.includes(`pollux_broker_evidence_age_seconds{${heard}} 0.25`));
    const flow = 'application="main/shop",owner="team-shop",topic="orders",consumer_group="billing"';
    assert.ok(shown.includes(`pollux_flow_oldest_age_seconds{${flow}} 1.5`));
    assert.ok(shown.includes(`pollux_flow_cause{${flow},cause="slow"} 1`));
    assert.ok(shown.includes('pollux_inspection_probe_seconds{group="main/orders-a",idc="idc-a"} 0.002'));
    const resource = String.raw`application="main/shop",owner="team-shop",resource="GET:/\"pay\""`;
    assert.ok(shown.includes(`pollux_service_blocked_per_second{${resource}} 1.5`));
    assert.ok(shown.includes(`pollux_service_open_breakers{${resource}} 1`));
    const without = Object.keys(METRICS).filter((name) => !shown.some((line) => line.startsWith(name)));
    assert.deepEqual(without, []);
    node.alertRows = [];
    assert.ok(!(await page()).some((line) => line.startsWith('pollux_alert_cause')));
  });

  test('the gauges for forecasts have only known figures, and end with the leadership', async () => {
    const { node, metrics, page } = scenery(sampling);
    tellOfBrokerSets(node, metrics);
    node.store.keyValues.set(capacityKey('idc-a'), '500');
    node.store.keyValues.set(capacityKey('idc-b'), 'plenty');
    const gauges = async () =>
      (await page()).filter((line) => /^pollux_(master|cluster|topics?|idc_capacity)_/.test(line));
    assert.deepEqual(await gauges(), [
      'pollux_master_memory_used_bytes{group="main/orders-a"} 30',
      'pollux_master_memory_used_bytes{group="main/unlimited"} 40',
      'pollux_master_memory_limit_bytes{group="main/orders-a"} 100',
      'pollux_master_disk_used_ratio{group="mq/broker-a"} 0.25',
      'pollux_cluster_written_per_second{broker_cluster="main"} 0',
      'pollux_topic_written_per_second{broker_cluster="main",topic="orders"} 0',
      'pollux_topics_left_off 3',
      'pollux_idc_capacity_bytes_per_second{idc="idc-a"} 500',
    ]);
    const status = node.status();
    Object.assign(node, { status: () => ({ ...status, role: 'follower' }) });
    node.store.keyValues.clear();
    assert.deepEqual(await gauges(), ['pollux_topics_left_off 0']);
  });

  test('what is gone is not shown any more', async () => {
    const { node, metrics, page } = scenery();
    for (const seen of [silent, answered(false), answered(true)]) metrics.observed(seen);
    assert.ok((await page()).some((line) => line.startsWith('pollux_replica_probe_seconds_count{')));
    node.evidenceRows = [];
    node.alertRows = [];
    node.store.groups.clear();
    node.current = false;
    const shown = await page();
    assert.ok(shown.includes('pollux_node_current 0'));
    assert.ok(shown.includes('pollux_alerts{code="held"} 0'));
    assert.deepEqual(
      shown.filter((line) => line.includes('orders-a')),
      [],
    );
  });
});

describe('broker set measures', () => {
  const SET = 'broker_set="DefaultCluster/broker-a"';
  const ledger = () => new Ledger().accept(bootstrap, applyId(1), applyId(2), elect(1, 0), registration(1));

  function scenery(of: Ledger = ledger()) {
    const measures = createMetrics();
    let wallMs = 0;
    const sets = brokerSetMeasures(
      measures,
      () => of.store.brokerSetHistory,
      () => wallMs,
    );
    const page = async (): Promise<readonly string[]> => {
      finish(setBrokerSets(measures, of.store));
      return String(await measures.page()).split('\n');
    };
    const shows = async (...wanted: readonly string[]): Promise<void> => {
      const shown = await page();
      for (const line of wanted)
        assert.ok(
          shown.includes(line),
          `${line} is missing in:\n${shown.filter((one) => /^pollux_(broker|regist|sync)/.test(one)).join('\n')}`,
        );
    };
    return { of, sets, page, shows, at: (ms: number) => (wallMs = ms) };
  }

  test('each set shows how it stands, and all of them are counted by that', async () => {
    const { of, shows } = scenery();
    of.accept(registration(9, { name: BROKER_B }), alterSyncStateSet([1, 2]));
    await shows(
      `pollux_broker_set_master_epoch{${SET}} 1`,
      `pollux_broker_set_brokers{${SET}} 2`,
      `pollux_broker_set_in_sync_brokers{${SET}} 2`,
      `pollux_broker_set_degraded{${SET}} 0`,
      `pollux_broker_set_unproven{${SET}} 0`,
      `pollux_broker_set_automatic_stopped{${SET}} 0`,
      'pollux_broker_sets{standing="mastered"} 1',
      'pollux_broker_sets{standing="masterless"} 0',
      'pollux_broker_sets{standing="neverMastered"} 0',
      'pollux_broker_sets{standing="routesOnly"} 1',
      'pollux_broker_registrations 2',
      'pollux_registered_topics 2',
    );
    const scope = { kind: 'all' } as const;
    of.accept(loseMaster(1), {
      type: 'automatic.stop',
      stop: { scope, by: 'eve', reason: '', sinceWallMs: 1, untilWallMs: null },
    });
    await shows(
      `pollux_broker_set_automatic_stopped{${SET}} 1`,
      'pollux_broker_sets{standing="masterless"} 1',
    );
  });

  test('a set that is gone is not shown any more', async () => {
    const { of, page } = scenery(new Ledger().accept(bootstrap, applyId(1)));
    assert.ok((await page()).includes('pollux_broker_sets{standing="neverMastered"} 1'));
    of.accept({ type: 'brokerSet.clean', name: BROKER_A, brokerIds: null, by: 'operator', wallMs: 6 });
    assert.deepEqual(
      (await page()).filter((line) => line.includes('broker-a')),
      [],
    );
  });

  test('an election is counted with the time from the suspicion, and until the set takes writes', async () => {
    const { of, sets, shows, at } = scenery();
    const suspected = {
      node: nodeName('node-a'),
      site: IDC_A,
      verdict: 'dead',
      detail: 'suspected: x',
    } as const;
    of.accept(alterSyncStateSet([1, 2]));
    of.accept(
      elect(2, 1, { recordId: 'move-1', evidence: [{ ...suspected, wallMs: 1_000 }], wallMs: 1_200 }),
    );
    sets.logged('brokerSet.judged', { set: BROKER_A, verdict: 'dead' });
    sets.logged('brokerSet.elected', { set: BROKER_A, recordId: 'move-1' });
    at(1_500);
    sets.logged('brokerSet.roleTold', { set: BROKER_A, broker: 1, masterEpoch: 2, role: 'slave' });
    sets.logged('brokerSet.roleTold', { set: BROKER_A, broker: 2, masterEpoch: 2, role: 'master' });
    at(51_200);
    sets.logged('brokerSet.takesWrites', { set: BROKER_A, masterEpoch: 2 });
    of.accept(loseMaster(2, { recordId: 'lost-1' }));
    sets.logged('brokerSet.masterless', { set: BROKER_A, recordId: 'lost-1' });
    await shows(
      'pollux_broker_set_elections_total{reason="masterLost",outcome="elected"} 1',
      'pollux_broker_set_elections_total{reason="masterLost",outcome="nobody"} 1',
      'pollux_broker_set_confirmations_total{verdict="dead"} 1',
      'pollux_broker_set_suspicions_total{outcome="carriedOut"} 2',
      'pollux_broker_set_phase_seconds_sum{phase="electing"} 0.2',
      'pollux_broker_set_phase_seconds_count{phase="electing"} 1',
      'pollux_broker_set_phase_seconds_sum{phase="promoting"} 50',
      'pollux_broker_role_changes_total{outcome="acknowledged"} 2',
    );
  });

  test('what moved nothing is counted too: suspicions, refused changes, registrations', async () => {
    const { sets, shows } = scenery();
    sets.logged('brokerSet.suspicionEnded', { set: BROKER_A, outcome: 'refuted' });
    sets.logged('brokerSet.roleRefused', { set: BROKER_A, broker: 2, code: 1 });
    sets.logged('brokerSet.inSync', { set: BROKER_A });
    sets.logged('brokerSet.alterRefused', { set: BROKER_A, code: 'lastRemoteMember' });
    sets.logged('registration.taken', { set: BROKER_A, address: addressOf(1) });
    sets.logged('registration.expired', { set: BROKER_A, cause: 'foundDead' });
    sets.logged('master.judged', { verdict: 'dead' });
    await shows(
      'pollux_broker_set_suspicions_total{outcome="refuted"} 1',
      'pollux_broker_role_changes_total{outcome="refused"} 1',
      'pollux_sync_state_set_changes_total{outcome="committed"} 1',
      'pollux_sync_state_set_changes_total{outcome="lastRemoteMember"} 1',
      'pollux_broker_registrations_taken_total 1',
      'pollux_broker_registrations_expired_total{cause="foundDead"} 1',
    );
  });
});
