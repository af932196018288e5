import assert from 'node:assert/strict';
import { afterEach, describe, it } from 'node:test';
import { ENDPOINTS } from '../../../src/contract/endpoints.ts';
import { aboutGroup } from '../../../src/core/alerts/subject.ts';
import {
  clusterName,
  epoch,
  groupName,
  nodeName,
  replicaId,
} from '../../../src/core/primitives/identifiers.ts';
import { slaveReport } from '../../core/detection/evidence-fixture.ts';
import { alertOf } from '../../support/alerts.ts';
import { keyOf, must } from '../fake-node.ts';
import { closeListeners, HTTP_URLS, openListener } from '../listener-fixture.ts';

afterEach(closeListeners);

describe('GET /v1/status and /v1/nodes', () => {
  it('shows this node, all nodes, groups, alerts and counts', async () => {
    const { ask, node } = await openListener();
    node.alertRows = [alertOf('held', aboutGroup(keyOf('orders-a')), 'Still streams; hold.')];
    const status = await ask(ENDPOINTS.status, '/v1/status', { token: false });
    assert.equal(status.node.node, 'node-a');
    assert.equal(status.node.version, '1.2.3');
    assert.equal(status.tierId, 'tier-1');
    assert.equal(status.stale, false);
    assert.deepEqual(
      status.nodes.map(({ name, self, leader, siteKind }) => [name, self, leader, siteKind]),
      [
        ['node-a', true, true, 'idc'],
        ['node-b', false, false, 'idc'],
        ['node-w', false, false, 'witness'],
      ],
    );
    assert.deepEqual(
      status.groups.map(({ name, waitCount, phase }) => [name, waitCount, phase.kind]),
      [
        ['orders-a', 2, 'active'],
        ['orders-b', 2, 'active'],
      ],
    );
    assert.deepEqual(status.alerts, [
      {
        id: 'held/group/default/orders-a',
        name: 'held',
        severity: 'warning',
        subject: { kind: 'group', cluster: 'default', group: 'orders-a' },
        cluster: 'default',
        group: 'orders-a',
        code: 'held',
        message: 'Still streams; hold.',
        sinceWallMs: 7,
      },
    ]);
    assert.deepEqual(await ask(ENDPOINTS.alertList, '/v1/alerts', { token: false }), {
      alerts: status.alerts,
      leftOut: 0,
      stale: false,
    });
    assert.deepEqual(status.counts, { groups: 2, topics: 1, consumerGroups: 0 });
    assert.deepEqual((await ask(ENDPOINTS.nodes, '/v1/nodes')).nodes, status.nodes);
  });

  it('shows nodes where the file says that they are, and others where they were at the founding', async () => {
    const { ask } = await openListener();
    HTTP_URLS.set(nodeName('node-b'), 'http://moved:7400').set(nodeName('node-x'), 'http://strange:7400');
    const { nodes } = await ask(ENDPOINTS.nodes, '/v1/nodes').finally(() => HTTP_URLS.clear());
    assert.deepEqual(
      nodes.map(({ httpUrl }) => httpUrl),
      ['http://127.0.0.1:7400', 'http://moved:7400', 'http://127.0.0.1:7420'],
    );
  });

  it('says how far it is with groups that lost something', async () => {
    const { ask, node } = await openListener();
    const nothing = {
      fencing: 0,
      promoting: 0,
      withoutMaster: 0,
      degraded: 0,
      replicasOutside: 0,
      resyncing: 0,
    };
    assert.deepEqual((await ask(ENDPOINTS.status, '/v1/status')).recovery, nothing);
    must(
      node.apply({
        type: 'group.fence',
        key: keyOf('orders-a'),
        expectedEpoch: epoch(1),
        epoch: epoch(2),
        reason: 'masterLost',
        preferred: null,
        unsafe: false,
        recordId: 'a record',
        note: '',
        by: 'pollux',
        evidence: [],
        wallMs: 5_000,
      }),
    );
    must(
      node.apply({
        type: 'group.set',
        key: keyOf('orders-b'),
        policy: null,
        onShortage: 'degrade',
        timeFenceSeconds: null,
        detectionMs: null,
        cooldownMs: null,
        by: 'eve',
        wallMs: 5_500,
      }),
    );
    must(
      node.apply({
        type: 'group.changeSyncSet',
        key: keyOf('orders-b'),
        epoch: epoch(1),
        expectedVersion: 1,
        members: [],
        rule: { kind: 'anyOf', k: 0 },
        degraded: true,
        incarnations: [],
        detail: 'all away',
        wallMs: 6_000,
      }),
    );
    const syncing = { address: '127.0.0.1:7201', linkUp: false, syncing: true, lastReceivedSecondsAgo: 0 };
    const seen = { group: keyOf('orders-b'), ageMs: 5, answerMs: 1, standing: 'alive' } as const;
    const report = { ...slaveReport(9n), follows: syncing };
    const outcome = { kind: 'answered', answerMs: 1, report } as const;
    node.evidenceRows = ['node-a', 'node-b'].map((vantage) => ({
      ...seen,
      observer: nodeName(vantage),
      replica: replicaId('orders-b-2'),
      outcome,
    }));
    assert.deepEqual((await ask(ENDPOINTS.status, '/v1/status')).recovery, {
      fencing: 1,
      promoting: 0,
      withoutMaster: 1,
      degraded: 1,
      replicasOutside: 2,
      resyncing: 1,
    });
  });

  it('gives an alert about a node a cluster, a group and a released code', async () => {
    const { ask, node } = await openListener();
    const alert = alertOf('nodeSilent', { kind: 'node', node: nodeName('node-w') }, 'Start it');
    node.nodeAlerts = [alert];
    const { alerts, health } = await ask(ENDPOINTS.status, '/v1/status');
    assert.deepEqual(alerts, [
      {
        ...alert,
        cluster: '(tier)',
        group: 'node-w',
        node: 'node-w',
        code: 'deviation',
        cause: 'nodeSilent',
      },
    ]);
    assert.deepEqual(health, { level: 'warning', reasons: ['nodeSilent: node-w'] });
  });

  it('bounds its lists, and keeps the worst of 30,000 servers and alerts', async () => {
    const { ask, node } = await openListener();
    const place = { cluster: clusterName('default'), group: groupName('orders-a'), site: null, address: '' };
    const seen = { detail: '', heardMsAgo: null, lagBytes: null, version: null, restartedMsAgo: null };
    node.serverRows = Array.from({ length: 30_000 }, (_, at) => ({
      ...place,
      ...seen,
      id: `g${at}`,
      state: 'down',
      role: at === 29_999 ? 'master' : 'slave',
    }));
    node.alertRows = node.serverRows.map(({ role }) =>
      alertOf(role === 'master' ? 'unprovable' : 'serverAltered', aboutGroup(keyOf('g'))),
    );
    const { servers, alerts, leftOut, health } = await ask(ENDPOINTS.status, '/v1/status');
    assert.deepEqual([servers?.[0]?.id, alerts[0]?.code], ['g29999', 'unprovable']);
    assert.deepEqual(
      [servers?.length, alerts.length, leftOut],
      [3_000, 3_000, { servers: 27_000, alerts: 27_000 }],
    );
    assert.deepEqual(health, {
      level: 'critical',
      reasons: [
        'master down: g29999 of orders-a',
        'unprovable: default/g',
        'slave down: g0 of orders-a, g1 of orders-a, g2 of orders-a and 29996 more',
        'serverAltered: default/g',
      ],
    });
  });

  it('says that it may be old, and who leads when nobody does', async () => {
    const { ask, node } = await openListener();
    node.current = false;
    node.leader = null;
    assert.equal((await ask(ENDPOINTS.status, '/v1/status')).stale, true);
    const nodes = await ask(ENDPOINTS.nodes, '/v1/nodes');
    assert.equal(nodes.leader, null);
    assert.ok(nodes.nodes.every(({ leader }) => !leader));
  });
});
