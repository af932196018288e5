import assert from 'node:assert/strict';
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { afterEach, describe, it } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { ENDPOINTS } from '../../../src/contract/endpoints.ts';
import { PULSE_SIZES, type PulseFrame } from '../../../src/contract/pulse.ts';
import { aboutBrokerSet, aboutGroup } from '../../../src/core/alerts/subject.ts';
import type { TimerPort } from '../../../src/core/node/ports.ts';
import { clusterName, consumerGroupName, siteName } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import type { HttpListenerPorts } from '../../../src/http/endpoint.ts';
import { PULSE_LIMITS } from '../../../src/http/pulse/limits.ts';
import { TrafficLog } from '../../../src/http/pulse/traffic.ts';
import { alertOf } from '../../support/alerts.ts';
import { eventually } from '../../support/eventually.ts';
import { type PulseReader, readPulse } from '../../support/pulse-reader.ts';
import { addActiveGroup, fakeNode, keyOf, serverRow } from '../fake-node.ts';
import { closeListeners, openListener } from '../listener-fixture.ts';

afterEach(closeListeners);

/** A listener whose time the test moves, before a node with further groups `many-0`, `many-1` and so on. */
async function open(groups = 0, ports: Partial<HttpListenerPorts> = {}) {
  const node = fakeNode();
  for (let nth = 0; nth < groups; nth += 1)
    addActiveGroup(node, `many-${nth}`, ['idc-a', 'idc-a', 'idc-b'], 10_000 + 3 * nth);
  let nowMs = 0;
  const due = new Set<{ readonly atMs: number; readonly action: () => unknown }>();
  const timers: TimerPort = {
    after(delayMs, action) {
      const timer = { atMs: nowMs + delayMs, action };
      due.add(timer);
      return () => due.delete(timer);
    },
  };
  const clock = { now: () => ({ monotonicMs: nowMs, wallMs: 1_700_000_000_000 + nowMs }) };
  const listener = await openListener(node, undefined, undefined, undefined, { timers, clock, ...ports });
  /** Resolves when the node has sent the frame of that second. */
  const passSecond = async (): Promise<void> => {
    nowMs += 1_000;
    for (const timer of [...due]) if (timer.atMs <= nowMs && due.delete(timer)) await timer.action();
  };
  const nextFrame = async (reader: PulseReader): Promise<PulseFrame> => {
    const wallMs = clock.now().wallMs;
    const frame = reader.frame('the next frame', (one) => one.wallMs > wallMs);
    await passSecond();
    return frame;
  };
  const search = (query: string) => listener.ask(ENDPOINTS.pulseGroups, `/v1/pulse/groups?${query}`);
  return { ...listener, passSecond, nextFrame, search };
}

const namesOf = (groups: readonly { readonly name: string }[]): string[] => groups.map(({ name }) => name);

describe('the stream of live figures', () => {
  it('begins with the traffic so far, and says null of what is not known', async () => {
    const { node, url, passSecond } = await open();
    for (const rate of [10, 20]) {
      node.rates.set(keyOf('orders-a'), rate);
      await passSecond();
    }
    const reader = await readPulse(url);
    const frame = await reader.frame('a frame comes at once');
    const [start] = reader.events;
    assert.deepEqual(start?.type === 'start' && start.traffic.idcs, [
      { name: 'idc-a', writtenBytesPerSecond: [10, 20] },
      { name: 'idc-b', writtenBytesPerSecond: [null, null] },
    ]);
    assert.deepEqual(
      frame.groups.map(({ name, writtenBytesPerSecond }) => [name, writtenBytesPerSecond]),
      [
        ['orders-a', 20],
        ['orders-b', null],
      ],
    );
    assert.ok(frame.links.every(({ state, answerMs }) => state === 'unknown' && answerMs === null));
    await reader.close();
  });

  it('has the worst groups first, the sums of all, and for each reader those that it asks for', async () => {
    const { node, url, nextFrame } = await open(200);
    const one = await readPulse(url, '?groups=default/many-199,default/none');
    const other = await readPulse(url);
    await Promise.all([one.frame('the first frame'), other.frame('the first frame')]);
    node.serverRows = [
      serverRow('many-150', 3, { state: 'down' }),
      serverRow('many-160', 1, { state: 'silent' }),
      serverRow('many-170', 2),
    ];
    node.lags.set('many-170-2', { bytes: 9n, ms: LIMITS.lagOfTroubleMs });
    node.alertRows = [alertOf('unprovable', aboutGroup(keyOf('many-180')), '<b>\n', 1)];
    const [{ groups, sums, asked, alerts, health }, ofOther] = await Promise.all([
      nextFrame(one),
      other.frame('the same frame'),
    ]);
    assert.deepEqual(
      groups.slice(0, 4).map(({ name, level, troubles }) => [name, level, ...troubles]),
      [
        ['many-160', 'critical', 'master silent: many-160-1'],
        ['many-180', 'critical', 'unprovable'],
        ['many-150', 'warning', 'slave down: many-150-3'],
        ['many-170', 'warning', 'slave lags: many-170-2'],
      ],
    );
    assert.equal(groups.length, PULSE_SIZES.fewestGroups);
    assert.deepEqual([sums.byLevel, sums.serversInTrouble], [{ ok: 198, warning: 2, critical: 2 }, 2]);
    assert.deepEqual(
      [health.level, health.reasons[0], alerts[0]?.message],
      ['critical', 'master silent: many-160-1', '<b>\n'],
    );
    assert.deepEqual([namesOf(asked), ofOther.asked], [['many-199'], []]);
    node.store.groups.delete(keyOf('many-199'));
    const later = await nextFrame(one);
    assert.deepEqual([later.sums.groups, later.asked], [201, []]);
    node.serverRows = Array.from({ length: 60 }, (_, nth) => serverRow(`many-${nth}`, 3, { state: 'down' }));
    assert.equal((await nextFrame(one)).groups.length, PULSE_SIZES.worstGroups);
    await Promise.all([one.close(), other.close()]);
  });

  it('gives the headline what it needs: warnings before notices, and troubles in words', async () => {
    const { node, url, nextFrame } = await open(PULSE_SIZES.alerts);
    const reader = await readPulse(url);
    await reader.frame('the first frame');
    const notices = [...node.store.groups.keys()].map((key) => alertOf('knownFault', aboutBrokerSet(key)));
    node.alertRows = [
      ...notices,
      alertOf('consumerGone', { kind: 'application', application: 'default/shop' }),
    ];
    node.serverRows = [serverRow('many-1', 2, { state: 'wrongRole' })];
    const { alerts, groups } = await nextFrame(reader);
    assert.deepEqual([alerts.length, alerts[0]?.name], [PULSE_SIZES.alerts, 'consumerGone']);
    assert.deepEqual(groups[0]?.troubles, ['slave in the wrong role: many-1-2']);
    await reader.close();
  });

  it("judges the health without the teams' alerts too, and lets those hide none of the operators'", async () => {
    const { node, url, nextFrame } = await open(1);
    const reader = await readPulse(url);
    await reader.frame('the first frame');
    const count = PULSE_SIZES.alerts;
    const ofTeams = Array.from({ length: count }, (_, nth) =>
      alertOf('consumerGone', { kind: 'application', application: `default/shop-${nth}` }),
    );
    node.alertRows = ofTeams;
    const calm = await nextFrame(reader);
    assert.deepEqual(
      [calm.health.level, calm.teamAlerts],
      ['warning', { count, listedIds: ofTeams.map(({ id }) => id), levelWithout: 'ok' }],
    );
    node.alertRows = [
      ...ofTeams,
      alertOf('webhookFails', { kind: 'application', application: 'default/audit' }),
    ];
    const { alerts, teamAlerts } = await nextFrame(reader);
    assert.deepEqual([alerts[0]?.name, teamAlerts?.levelWithout], ['webhookFails', 'warning']);
    await reader.close();
  });

  it("colours a group's row for an idle consumer group only if no team owns that", async () => {
    const { node, url, nextFrame } = await open(1);
    const reader = await readPulse(url);
    await reader.frame('the first frame');
    node.alertRows = [
      alertOf('retentionHeld', {
        kind: 'consumerGroup',
        group: keyOf('many-0'),
        topic: 'paid',
        consumerGroup: 'ledger',
      }),
    ];
    assert.equal((await nextFrame(reader)).sums.byLevel.warning, 1);
    node.store.applications.set('default/shop', {
      cluster: clusterName('default'),
      name: consumerGroupName('shop'),
      owner: 'team-shop',
      contact: '',
      businessLine: '',
      class: 'S4',
      bounds: {},
      appliedWallMs: 1,
      topics: [],
      consumerGroups: [{ name: 'ledger', bounds: {} }],
    });
    const { sums, teamAlerts } = await nextFrame(reader);
    assert.deepEqual([sums.byLevel.warning, teamAlerts?.levelWithout], [0, 'ok']);
    await reader.close();
  });

  it('shows a link by its quicker end, and as down if one end hears nothing', async () => {
    const times = new Map<string, Map<string, number | null>>([
      [
        'node-a',
        new Map([
          ['node-b', 9],
          ['node-w', 1],
        ]),
      ],
      ['node-b', new Map([['node-a', 2]])],
      ['node-w', new Map([['node-a', null]])],
    ]);
    const reader = await readPulse((await open(0, { answerTimes: () => times })).url);
    const { links } = await reader.frame('the first frame');
    assert.deepEqual(
      links.map(({ state, answerMs }) => `${state} ${answerMs}`),
      ['up 2', 'down null', 'unknown null'],
    );
    await reader.close();
  });

  it('sends the records that change, and says how many it leaves out', async () => {
    const { node, url, nextFrame } = await open();
    const reader = await readPulse(url);
    await reader.frame('the first frame');
    for (let nth = 0; nth < PULSE_LIMITS.recordsAtOnce + 2; nth += 1)
      addActiveGroup(node, `new-${nth}`, ['idc-a', 'idc-a', 'idc-b'], 9_000 + 3 * nth);
    await nextFrame(reader);
    await nextFrame(reader);
    const records = reader.events.flatMap((event) => (event.type === 'record' ? [event.record.group] : []));
    assert.deepEqual([records.length, records[0]], [PULSE_LIMITS.recordsAtOnce, 'new-2']);
    assert.deepEqual(
      reader.events.filter(({ type }) => type === 'recordsLeftOut'),
      [{ type: 'recordsLeftOut', count: 2 }],
    );
    await reader.close();
  });

  it('makes one frame for all readers and none without, and refuses one reader too many', async () => {
    let frames = 0;
    const nodeAlerts = () => {
      frames += 1;
      return [];
    };
    const { url, passSecond, refusal } = await open(0, { nodeAlerts });
    await passSecond();
    assert.equal(frames, 0);
    const readers: PulseReader[] = [];
    while (readers.length < PULSE_LIMITS.readers) readers.push(await readPulse(url));
    await Promise.all(readers.map((reader) => reader.frame('the first frame')));
    await passSecond();
    assert.equal(frames, 2);
    await refusal('overloaded', '/v1/pulse');
    await Promise.all(readers.map((reader) => reader.close()));
  });

  it('gives the loop turns while it works through a large tier', async () => {
    const { node, search } = await open(1_000);
    const { figures } = node;
    let inTurn = 0;
    let most = 0;
    let isDone = false;
    node.figures = () => {
      inTurn += 1;
      const untilMs = performance.now() + 0.1;
      while (performance.now() < untilMs);
      return figures();
    };
    const found = search('limit=1').finally(() => {
      isDone = true;
    });
    for (; !isDone; await nextTurn()) [most, inTurn] = [Math.max(most, inTurn), 0];
    assert.equal((await found).total, 1_002);
    assert.ok(most > 0 && most < 250, `${most} groups of 0.1 ms each were judged in one turn`);
  });

  it('cuts off a reader that does not read, and goes on for the others', async () => {
    const { node, url, nextFrame } = await open();
    // The board would abridge this message. It stands for a large tier's frame.
    const held = alertOf('held', aboutGroup(keyOf('orders-a')), 'Held.', 1);
    node.alertRows = [{ ...held, message: 'x'.repeat(300_000) }];
    const [slow]: IncomingMessage[] = await once(get(`${url}/v1/pulse`), 'response');
    assert.ok(slow !== undefined);
    slow.on('error', () => undefined);
    const quick = await readPulse(url);
    await quick.frame('the first frame');
    // Far more than the system holds for one connection.
    for (let second = 0; second < 60; second += 1) await nextFrame(quick);
    slow.resume();
    await eventually('the slow one finds its stream ended', () => slow.destroyed);
    await quick.close();
  });

  it('names the mistake in a query', async () => {
    const { refusal } = await open();
    assert.match((await refusal('invalidRequest', '/v1/pulse?groups=orders-a')).message, /cluster\/group/);
    assert.equal((await refusal('invalidRequest', '/v1/pulse/groups?limit=101')).field, 'limit');
  });
});

describe('the search of groups', () => {
  it('finds by name, owner and server in any case, and pages through each order', async () => {
    const { node, search } = await open(30);
    node.rates.set(keyOf('many-7'), 900).set(keyOf('many-9'), 0).set(keyOf('orders-b'), 901);
    node.serverRows = [serverRow('many-12', 1), serverRow('many-20', 2, { state: 'down' })];
    const found = async (query: string) => namesOf((await search(query)).groups);
    const page = await search('search=MANY&order=name&offset=8&limit=3');
    assert.deepEqual([namesOf(page.groups), page.total], [['many-8', 'many-9', 'many-10'], 30]);
    assert.deepEqual(await found('search=+payments+127.0.0.1:7202+'), ['orders-b']);
    assert.deepEqual(await found('order=traffic&limit=4'), ['orders-b', 'many-7', 'many-9', 'many-0']);
    assert.deepEqual(await found('level=warning'), ['many-20']);
    assert.deepEqual(await found('idc=idc-a'), ['many-12']);
    for (const query of ['kind=rocketmq', 'search=.*', 'offset=999'])
      assert.deepEqual(await found(query), [], query);
  });
});

describe('the traffic of IDCs', () => {
  it('keeps 15 minutes with their gaps, and the best minute that was measured whole', () => {
    const log = new TrafficLog();
    const idc = siteName('idc-a');
    const note = (second: number, bytesPerSecond: number): void =>
      log.note(new Map([[idc, { masters: 1, unmeasuredMasters: 0, bytesPerSecond }]]), {
        monotonicMs: second * 1_000 + 500,
        wallMs: second,
      });
    for (let second = 0; second < 59; second += 1) note(second, 100);
    assert.equal(log.provenRate(idc), null);
    for (let second = 59; second < 1_000; second += 1) note(second, second === 59 ? 700 : 1);
    note(1_002, 1_000_000);
    assert.equal(log.provenRate(idc), 110);
    const points = log.history(0).idcs[0]?.writtenBytesPerSecond ?? [];
    assert.deepEqual(
      [points.length, points.slice(-4)],
      [PULSE_SIZES.trafficSeconds, [1, null, null, 1_000_000]],
    );
  });
});
