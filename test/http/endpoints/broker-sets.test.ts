import assert from 'node:assert/strict';
import { afterEach, describe, it } from 'node:test';
import { ENDPOINTS } from '../../../src/contract/endpoints.ts';
import type { Role } from '../../../src/core/access/roles.ts';
import { aboutBrokerSet } from '../../../src/core/alerts/subject.ts';
import { groupKey, nodeName } from '../../../src/core/primitives/identifiers.ts';
import { accepted, refused } from '../../../src/core/primitives/refusal.ts';
import { grantSchema } from '../../../src/core/state/state.ts';
import type { GovernancePort } from '../../../src/governance/worker/governance-port.ts';
import { brokerFactText } from '../../../src/reports/details.ts';
import {
  addressOf,
  alterSyncStateSet,
  applyId,
  BROKER_A,
  BROKER_B,
  CLUSTER,
  elect,
  IDC_B,
  loseMaster,
  registration,
} from '../../core/state/broker-set-fixture.ts';
import { alertOf } from '../../support/alerts.ts';
import { IDLE_GOVERNANCE } from '../fake-governance.ts';
import { type FakeNode, fakeNode, must } from '../fake-node.ts';
import { closeListeners, openListener } from '../listener-fixture.ts';

afterEach(closeListeners);

describe('broker sets', () => {
  const path = '/v1/broker-sets';

  /** broker-a: three brokers, 1 is master, 2 in the other IDC and in sync; broker-b only registers. */
  function node(): FakeNode {
    const fake = fakeNode();
    const commands = [
      applyId(1),
      applyId(2),
      applyId(3),
      elect(1, 0),
      registration(1),
      registration(2, { brokerId: 2, site: IDC_B }),
      alterSyncStateSet([1, 2]),
      registration(9, { name: BROKER_B, zone: 'IDC-A' }),
    ];
    for (const command of commands) must(fake.apply(command));
    return fake;
  }

  it('the status counts the masters of both kinds of set', async () => {
    const fake = node();
    fake.store.groups.clear();
    must(fake.apply(elect(2, 1)));
    const { ask } = await openListener(fake);
    const { idcs } = await ask(ENDPOINTS.status, '/v1/status');
    assert.deepEqual(
      idcs?.map(({ name, masters }) => `${name} ${masters}`),
      ['idc-a 1', 'idc-b 1'],
    );
  });

  describe('/v1/broker-sets', () => {
    it('lists sets that are controlled and sets that only register', async () => {
      const { ask } = await openListener(node());
      const { brokerSets, stale } = await ask(ENDPOINTS.brokerSetList, path, { token: false });
      assert.equal(stale, false);
      assert.deepEqual(brokerSets, [
        {
          cluster: 'DefaultCluster',
          name: 'broker-a',
          master: { id: 1, site: 'idc-a', address: addressOf(1) },
          brokers: 3,
          controlled: {
            masterEpoch: 1,
            syncStateSet: [1, 2],
            syncStateSetEpoch: 2,
            policy: 'cross-idc',
            onShortage: 'degrade',
            degraded: false,
            unproven: false,
            detectionMs: 3_000,
            automaticStopped: false,
          },
        },
        {
          cluster: 'DefaultCluster',
          name: 'broker-b',
          master: { id: 0, site: 'idc-a', address: addressOf(9) },
          brokers: 1,
          controlled: null,
        },
      ]);
    });

    it('shows a new broker, which reports the epoch -1, in a form that clients accept', async () => {
      const fake = node();
      const ref = { cluster: CLUSTER, name: BROKER_A, address: addressOf(2) };
      const heartbeat = { epoch: -1, maxOffset: 0n, confirmOffset: -1n, ageMs: 400 };
      fake.brokerEvidenceRows = [
        { ref, observer: nodeName('node-a'), ageMs: 400, isClosed: false, heartbeat },
      ];
      fake.store.brokerSetHistory = fake.store.brokerSetHistory.map((record) => ({
        ...record,
        candidates: record.candidates.map((candidate) => ({ ...candidate, epoch: -1 })),
      }));
      const { ask } = await openListener(fake);
      const set = await ask(ENDPOINTS.brokerSetGet, `${path}/broker-a`);
      assert.equal(set.brokers[1]?.heartbeat?.epoch, 0);
      assert.equal(set.elections[0]?.candidates[0]?.epoch, 0);
    });

    it('shows brokers, registrations, elections and alerts of one set, and what its clients get', async () => {
      const fake = node();
      fake.alertRows = [
        alertOf('shortage', aboutBrokerSet(groupKey(CLUSTER, BROKER_A)), 'a'),
        alertOf('shortage', aboutBrokerSet(groupKey(CLUSTER, BROKER_B)), 'b'),
      ];
      const ref = { cluster: CLUSTER, name: BROKER_A, address: addressOf(2) };
      const heartbeat = { epoch: 3, maxOffset: 2n ** 60n, confirmOffset: 7n, ageMs: 400 };
      fake.brokerEvidenceRows = [
        { ref, observer: nodeName('node-a'), ageMs: 400, isClosed: false, heartbeat },
        { ref, observer: nodeName('node-b'), ageMs: 900, isClosed: true, heartbeat: null },
      ];
      const { ask } = await openListener(fake);
      const set = await ask(ENDPOINTS.brokerSetGet, `${path}/broker-a`, { token: false });
      assert.deepEqual(
        set.brokers.map(({ heard }) => heard.length),
        [0, 2, 0],
      );
      assert.deepEqual(set.brokers[1]?.heard[1], { node: 'node-b', ageMs: 900, closed: true });
      const said = { epoch: 3, maxOffset: (2n ** 60n).toString(), confirmOffset: '7', ageMs: 400 };
      assert.deepEqual([set.brokers[1]?.heartbeat, set.brokers[0]?.heartbeat], [said, null]);
      assert.deepEqual(
        set.brokers.map(({ id, role, site, registration: said }) => [id, role, site, said?.brokerId]),
        [
          [1, 'master', 'idc-a', 0],
          [2, 'inSync', 'idc-b', 2],
          [3, 'outside', 'idc-a', undefined],
        ],
      );
      const [election] = set.elections;
      assert.deepEqual(
        [election?.reason, election?.from, election?.to, election?.candidates[0]?.maxOffset],
        ['firstMaster', null, 1, (2n ** 62n).toString()],
      );
      assert.deepEqual(
        set.alerts.map(({ message }) => message),
        ['a'],
      );
      const told = set.protection.map(({ client, protection }) => `${client}: ${protection}`).join('\n');
      assert.match(told, /from brokers 1, 2, 3: unknown: such a master /);
      const named = await ask(ENDPOINTS.brokerSetGet, `${path}/broker-b`);
      assert.deepEqual(
        named.brokers.map(({ id, role, registration: said }) => [id, role, said?.zone]),
        [[null, 'master', 'IDC-A']],
      );
      assert.match(named.protection[0]?.protection ?? '', /enableControllerMode=true/);
    });

    it('says which brokers run the plug-in and protect producers, and where a message is held now', async () => {
      const fake = node();
      const note = { type: 'brokerSet.noteBroker', name: BROKER_A, brokerId: 2 } as const;
      must(fake.apply(registration(1, { version: 513 })));
      must(fake.apply({ ...note, hasPlugIn: true, minInSyncReplicas: 1 }));
      const { ask } = await openListener(fake);
      const show = () => ask(ENDPOINTS.brokerSetGet, `${path}/broker-a`);
      const protectionFrom = async (id: number) =>
        (await show()).protection.find(({ client }) => client.endsWith(`broker ${id}`))?.protection ?? '';
      assert.equal(brokerFactText(await show(), 'hasPlugIn'), 'no (brokers 1, 3); yes (broker 2)');
      assert.match(await protectionFrom(1), /^not against a cut/);
      assert.match(await protectionFrom(2), /^every member .* now one of them is in another IDC/);
      must(fake.apply(elect(2, 1)));
      assert.match(await protectionFrom(2), /a message has one copy/);
      must(fake.apply({ ...note, minInSyncReplicas: 2 }));
      assert.match(
        await protectionFrom(2),
        /nothing is acknowledged, because broker 2 has minInSyncReplicas=2/,
      );
      const alone = await show();
      assert.equal(alone.controlled?.degraded, true);
      const { brokerSets } = await ask(ENDPOINTS.status, '/v1/status');
      assert.deepEqual(brokerSets, { count: 1, withoutMaster: 0, degraded: 1 });
    });

    it('changes the policy with the token, and names the field that is wrong', async () => {
      const { ask, refusal, node: fake } = await openListener(node());
      const sent = { method: 'PATCH', body: { onShortage: 'block', detectionMs: 2_000 } };
      await ask(ENDPOINTS.brokerSetChange, `${path}/broker-a`, sent);
      const { policy, onShortage, detectionMs } = fake.state().brokerSets.get(BROKER_A) ?? {};
      assert.deepEqual([policy, onShortage, detectionMs], ['cross-idc', 'block', 2_000]);
      assert.equal(fake.state().changes.at(-1)?.by, 'token-1');
      await refusal('unauthorized', `${path}/broker-a`, { ...sent, token: false });
      await refusal('invalidRequest', `${path}/broker-a`, { method: 'PATCH', body: {} });
      await refusal('invalidRequest', `${path}/broker-a`, { method: 'PATCH', body: { policy: 'majority' } });
      const only = await refusal('unknownBrokerSet', `${path}/broker-b`, sent);
      assert.match(only.message, /enableControllerMode/);
      const none = await refusal('unknownBrokerSet', `${path}/none`, sent);
      assert.equal(none.field, 'brokerSet');
    });

    it('elects through the request of the tools, designated, in the name of the token', async () => {
      const fake = node();
      fake.answer = () => {
        must(fake.apply(elect(2, 1, { reason: 'operator' })));
        return accepted({ kind: 'applied', index: fake.state().appliedIndex, changed: true });
      };
      const { ask, refusal } = await openListener(fake);
      const done = await ask(ENDPOINTS.brokerSetElect, `${path}/broker-a/elect`, { body: { to: 2 } });
      assert.deepEqual(done, { kind: 'elected', changed: true, master: 2, masterEpoch: 2 });
      assert.deepEqual(fake.submitted.at(-1), {
        type: 'brokerSet',
        request: {
          kind: 'electMaster',
          cluster: CLUSTER,
          name: BROKER_A,
          brokerId: 2,
          designated: true,
          unsafe: false,
          by: 'token-1',
        },
      });
      fake.answer = () => refused('notInSyncStateSet', 'Broker 3 is not in it.');
      await refusal('notInSyncStateSet', `${path}/broker-a/elect`, { body: { to: 3 } });
      await refusal('invalidRequest', `${path}/broker-a/elect`, { body: { to: 0 } });
      await refusal('unauthorized', `${path}/broker-a/elect`, { body: { to: 2 }, token: false });
      await refusal('unknownBrokerSet', `${path}/broker-b/elect`, { body: { to: 2 } });
    });

    it("shows brokers' settings and ACL users in checks and plans only to operators of the whole tier", async () => {
      const fake = node();
      const asked: unknown[] = [];
      const governance: GovernancePort = {
        ...IDLE_GOVERNANCE,
        view: (name, query) => {
          if (query !== null && 'showsDetails' in query) asked.push(query.showsDetails);
          return IDLE_GOVERNANCE.view(name, query);
        },
      };
      const { fetch } = await openListener(fake, undefined, undefined, undefined, { governance });
      const [token = assert.fail()] = fake.store.tokens.values();
      const detailsFor = async (role: Role | null, scope: string[] = []): Promise<unknown[]> => {
        const grant = grantSchema.parse({ role: role ?? 'admin', scope, expiresWallMs: null });
        fake.store.tokens.set(token.id, { ...token, grant });
        for (const page of ['/v1/checks', `${path}/broker-a/elect-plan?to=2`])
          await (await fetch(page, { token: role !== null })).text();
        return asked.splice(0);
      };
      for (const role of ['admin', 'operator'] as const)
        assert.deepEqual(await detailsFor(role), [true, true]);
      for (const role of [null, 'reader'] as const) assert.deepEqual(await detailsFor(role), [false, false]);
      for (const role of ['owner', 'operator'] as const)
        assert.deepEqual(await detailsFor(role, ['default/shop']), [false, false]);
    });

    it('plans an election without asking the leader, and says that it could not compare the users', async () => {
      const fake = node();
      const { ask, refusal } = await openListener(fake);
      const planFor = (to: number) =>
        ask(ENDPOINTS.brokerSetElectPlan, `${path}/broker-a/elect-plan?to=${to}`);
      const { warnings, ...move } = await planFor(2);
      assert.deepEqual(move, { from: 1, to: 2, isInSync: true });
      assert.match(
        warnings.join('\n'),
        /^The ACL users of the brokers were not compared.*refuses sends for some seconds/s,
      );
      assert.equal((await planFor(3)).isInSync, false);
      assert.deepEqual((await planFor(1)).warnings, []);
      const set = [...fake.state().brokerSets.values()][0] ?? assert.fail();
      const ref = { cluster: set.cluster, name: set.name, address: set.brokers.get(2)?.address ?? '' };
      const seen = { ref, observer: fake.status().node, ageMs: 0, isClosed: false, heartbeat: null };
      fake.brokerEvidenceRows = [{ ...seen, objection: 'it reports the fault diskFull' }];
      const unfit = await planFor(2);
      assert.deepEqual(
        [unfit.isInSync, unfit.warnings[0]],
        [false, 'Broker 2 is elected only with --unsafe, because it reports the fault diskFull.'],
      );
      await refusal('invalidReplicas', `${path}/broker-a/elect-plan?to=9`);
      assert.deepEqual(
        fake.submitted.filter(({ type }) => type === 'brokerSet'),
        [],
      );
    });

    it('does not say that an election lost nothing once its master has acknowledged unreadable messages', async () => {
      const fake = node();
      const { ask } = await openListener(fake);
      must(fake.apply(elect(2, 1, { recordId: 'second', predictedLossBytes: 0n })));
      const step = { recordId: 'second', step: 'messagesUnreadable', detail: '', wallMs: 1 };
      must(fake.apply({ type: 'brokerSet.addStep', ...step }));
      const record = await ask(ENDPOINTS.brokerSetHistoryGet, '/v1/broker-set-history/second');
      assert.deepEqual([record.loss, record.predictedLossBytes], ['unknown', null]);
    });

    it("waits for an election that outlasts the leader's answer, and says if another broker wins it", async () => {
      const electLate = async (winner: number) => {
        const fake = node();
        fake.answer = () => {
          setImmediate(() => must(fake.apply(elect(winner, 1, { reason: 'operator' }))));
          return refused('timedOut', 'No master was elected in time; ask again.');
        };
        return openListener(fake);
      };
      const sent = { body: { to: 2 } };
      const done = await (await electLate(2)).ask(ENDPOINTS.brokerSetElect, `${path}/broker-a/elect`, sent);
      assert.deepEqual(done, { kind: 'elected', changed: true, master: 2, masterEpoch: 2 });
      const other = await (await electLate(1)).refusal('stale', `${path}/broker-a/elect`, sent);
      assert.match(other.message, /Broker 1 of broker-a was elected meanwhile/);
    });

    it('takes names that RocketMQ takes', async () => {
      const { refusal } = await openListener(node());
      const strange = await refusal('unknownBrokerSet', `${path}/${encodeURIComponent('IDC-A@a|b%c')}`);
      assert.match(strange.message, /IDC-A@a\|b%c/);
    });
  });

  describe('/v1/topic-nears', () => {
    it('sets, lists and takes away rules', async () => {
      const { ask, refusal } = await openListener(node());
      const rule = (topic: string, near: string | null) =>
        ask(ENDPOINTS.topicNearSet, '/v1/topic-nears', { body: { topic, near } });
      await rule('TopicA', 'prefer');
      await rule('*', 'strict');
      await rule('%RETRY%group', 'everywhere');
      const { rules } = await ask(ENDPOINTS.topicNearList, '/v1/topic-nears', { token: false });
      assert.deepEqual(rules, [
        { topic: '%RETRY%group', near: 'everywhere' },
        { topic: '*', near: 'strict' },
        { topic: 'TopicA', near: 'prefer' },
      ]);
      await rule('TopicA', null);
      assert.equal((await ask(ENDPOINTS.topicNearList, '/v1/topic-nears')).rules.length, 2);
      await refusal('invalidRequest', '/v1/topic-nears', { body: { topic: 'TopicA', near: 'far' } });
      await refusal('unauthorized', '/v1/topic-nears', { body: { topic: 'a', near: null }, token: false });
    });
  });
});

describe('broker set history', () => {
  const path = '/v1/broker-set-history';

  /** Two sets; the first lost its master and got another one. */
  function node() {
    const fake = fakeNode();
    const ofB = { name: BROKER_B, recordId: 'broker-b-1' };
    for (const command of [
      applyId(1),
      elect(1, 0),
      applyId(1, { name: BROKER_B, address: '10.9.9.9:10911', registerCheckCode: '10.9.9.9:10911;1' }),
      elect(1, 0, ofB),
      loseMaster(1),
      elect(1, 2, { reason: 'masterBack' }),
    ])
      must(fake.apply(command));
    return fake;
  }

  describe('/v1/broker-set-history', () => {
    it('lists elections newest first, of all sets or of one, as many as are asked for', async () => {
      const { ask } = await openListener(node());
      const idsOf = async (query: string) =>
        (await ask(ENDPOINTS.brokerSetHistory, `${path}${query}`, { token: false })).records.map(
          ({ id }) => id,
        );
      assert.deepEqual(await idsOf(''), ['broker-a-3', 'broker-a-lost-2', 'broker-b-1', 'broker-a-1']);
      assert.deepEqual(await idsOf('?brokerSet=broker-a&limit=2'), ['broker-a-3', 'broker-a-lost-2']);
      assert.deepEqual(await idsOf('?brokerSet=broker-b'), ['broker-b-1']);
    });

    it('shows one with all that was behind it', async () => {
      const { ask } = await openListener(node());
      const record = await ask(ENDPOINTS.brokerSetHistoryGet, `${path}/broker-a-1`, { token: false });
      assert.deepEqual(
        [record.cluster, record.brokerSet, record.reason, record.from, record.to],
        ['DefaultCluster', 'broker-a', 'firstMaster', null, 1],
      );
      assert.equal(record.candidates[0]?.maxOffset, (2n ** 62n).toString());
      assert.equal(record.steps[0]?.step, 'elected');
      const lost = await ask(ENDPOINTS.brokerSetHistoryGet, `${path}/broker-a-lost-2`);
      assert.deepEqual([lost.to, lost.predictedLossBytes], [null, null]);
    });

    it('keeps what was of a set that is cleaned away, and names what nobody knows', async () => {
      const fake = node();
      must(fake.apply(loseMaster(3, { recordId: 'broker-a-lost-4' })));
      const cleaned = { brokerIds: null, by: 'operator', wallMs: 6 } as const;
      must(fake.apply({ type: 'brokerSet.clean', name: BROKER_A, ...cleaned }));
      const { ask, refusal } = await openListener(fake);
      const { records } = await ask(ENDPOINTS.brokerSetHistory, `${path}?brokerSet=broker-a`);
      assert.equal(records.length, 4);
      const unknown = await refusal('unknownBrokerSet', `${path}?brokerSet=none`, { method: 'GET' });
      assert.equal(unknown.field, 'brokerSet');
      await refusal('unknownRecord', `${path}/none`, { method: 'GET' });
      await refusal('invalidRequest', `${path}?limit=0`, { method: 'GET' });
    });
  });
});
