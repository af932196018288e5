/**
 * What real nodes tell those who watch: `/v1/pulse`, read at the witness as a page reads it, and `/metrics`, to which the
 * rules and dashboards of `deploy/observe` are held. One Redis group and one RocketMQ broker set stand behind both.
 */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { capacityKey } from '../../src/contract/choices.ts';
import type { PulseFrame, PulseGroup } from '../../src/contract/pulse.ts';
import { ScriptedBroker } from '../rocketmq/client/scripted-broker.ts';
import { BrokerCaller, CONTROLLER_ELECTION } from '../support/broker-caller.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, prepareGround, TWO_GROUPS, taken } from '../support/ground.ts';
import { type PulseReader, readPulse } from '../support/pulse-reader.ts';
import { remotingClient } from '../support/remoting-client.ts';
import { repeatOn } from '../support/repeat-on.ts';
import { startWriteLoad } from '../support/write-load.ts';
import {
  missingOf,
  seriesOf,
  seriesOfCatalogue,
  shippedQueries,
  withRecordedSeries,
} from './observe-queries.ts';

const SET = 'broker-a';
const SET_BYTES_PER_MS = 50;
const HEARTBEAT_MS = 200;

let ground: Ground;
let reader: PulseReader;
const cleanUps: (() => unknown)[] = [];

/** A set of one broker, whose heartbeats tell of a steady stream of writes. */
async function startBrokerSet(): Promise<void> {
  const epochs = [{ epoch: 1, startOffset: 0n, endOffset: 2n ** 63n - 1n }];
  const server = await ScriptedBroker.start({
    brokerId: 1,
    name: SET,
    isMaster: true,
    isControllerMode: true,
    epochs,
    maxOffset: 0n,
  });
  const place = { cluster: 'C', name: SET, address: server.address, zone: 'idc-b' };
  const clients = await Promise.all(
    ground.tier.nodes.map((node) => remotingClient({ port: node.rocketmqPort })),
  );
  cleanUps.push(() => server.kill(), ...clients.map((client) => () => client.close()));
  const callers = clients.map((client) => new BrokerCaller(client, place));
  const first = callers[0] ?? assert.fail();
  const id = await repeatOn([CONTROLLER_ELECTION], () => first.applyForId());
  const ticker = setInterval(() => {
    const maxOffset = Math.round(performance.now() * SET_BYTES_PER_MS);
    for (const caller of callers) caller.heartbeat(id, { maxOffset, confirmOffset: maxOffset });
  }, HEARTBEAT_MS);
  cleanUps.unshift(() => clearInterval(ticker));
  await eventually('the broker is the master', async () => {
    await first.registerToController(id);
    await first.elect(id);
    await first.register({ brokerId: 0, stateVersion: 1, topics: ['payments'] });
    return (await first.replicaInfo()).fields.get('masterAddress') === server.address;
  });
}

before(async () => {
  ground = await prepareGround({
    layout: TWO_GROUPS.slice(0, 1),
    onShortage: 'degrade',
    redisConfig: ['maxmemory 200mb'],
  });
  reader = await readPulse(ground.tier.nodes[2].httpUrl, '?groups=default/orders-a');
  await startBrokerSet();
});

after(async () => {
  for (const cleanUp of cleanUps) await cleanUp();
  await ground?.close();
  await reader?.close();
});

const rowOf = ({ groups }: PulseFrame, name: string): PulseGroup | undefined =>
  groups.find((group) => group.name === name);
const serversOf = (group: PulseGroup | undefined): string[] =>
  group?.servers.map(({ site, role, state }) => `${site} ${role} ${state}`) ?? [];

describe('live figures', () => {
  it('show all three links, and what is written to Redis and to RocketMQ in each IDC', async () => {
    const load = startWriteLoad(ground.tier.urls);
    cleanUps.push(load.stop);
    const frame = await reader.frame('all is measured', ({ links, idcs: [a, b], asked: [group] }) => {
      const isSteady = Math.abs((b?.writtenBytesPerSecond ?? 0) / (1_000 * SET_BYTES_PER_MS) - 1) < 0.25;
      const isWell =
        group?.nextFailure?.cost === 'nothing' && group.level === 'ok' && group.servers[2]?.lagMs != null;
      return (
        links.every(({ answerMs }) => answerMs !== null) &&
        (a?.writtenBytesPerSecond ?? 0) > 1_000 &&
        isSteady &&
        isWell
      );
    });
    await load.stop();
    assert.deepEqual(
      [frame.node, frame.links.length, frame.sums.byKind],
      ['pollux-w', 3, { redis: 1, http: 0, rocketmq: 1 }],
    );
    assert.deepEqual(serversOf(frame.asked[0]), ['idc-a master up', 'idc-a slave up', 'idc-b slave up']);
    assert.deepEqual(
      rowOf(frame, SET)?.servers.map(({ id, role }) => [id, role]),
      [[`${SET}#1`, 'master']],
    );
    assert.ok(reader.events.some((event) => event.type === 'brokerSetRecord' && event.record.to === 1));
  });

  it('tell of a failover as it happens', async () => {
    await ground.groups[0]?.servers[0]?.redis.kill();
    const record = await eventually(
      'its record has come',
      () =>
        reader.events
          .flatMap((event) => (event.type === 'record' ? [event.record] : []))
          .find(({ reason, outcome }) => reason === 'masterLost' && outcome === 'completed') ?? null,
    );
    assert.deepEqual([record.from, record.loss.predictedBytes], ['orders-a-1', '0']);
    const { asked } = await reader.frame(
      'the row has the new master, and the old one as down',
      ({ asked: [group] }) => group?.epoch === record.epoch && group.servers[0]?.state === 'down',
    );
    assert.equal(asked[0]?.servers.find(({ role }) => role === 'master')?.id, record.to);
    assert.deepEqual(
      [asked[0]?.servers[0]?.lagBytes, asked[0]?.troubles.includes('slave down: orders-a-1')],
      [null, true],
    );
  });

  it('have every metric, label and value that the rules and dashboards use', async () => {
    const queries = shippedQueries();
    assert.ok(queries.length > 50);
    const capacity = { key: capacityKey('idc-b'), value: '40000000' };
    taken(await ground.admin.call('keyValueSet', { body: capacity }), 'the capacity');
    const series = await eventually('the leader shows all of it', async () => {
      const leader = await ground.tier.leader();
      const shown = seriesOf(await (await fetch(`${leader.httpUrl}/metrics`)).text());
      const known = withRecordedSeries([...shown, ...seriesOfCatalogue()]);
      assert.deepEqual(
        queries.flatMap((query) => missingOf(query, known)),
        [],
      );
      return shown;
    });
    const expression =
      'max by (idcs) (rate(pollux_gone[5m])) and on (job) pollux_groups{phase=~"active|done", x="$x"}';
    assert.deepEqual(missingOf({ of: 'planted', expression, texts: '{{peer}} {{ $labels.code }}' }, series), [
      'planted: pollux_gone',
      'planted: pollux_groups{phase="done"}',
      'planted: pollux_groups{x="$x"}',
      'planted: label idcs',
      'planted: label peer',
      'planted: label code',
    ]);
  });

  it('go on without a majority, and say so', async () => {
    await Promise.all(ground.tier.nodes.slice(0, 2).map((node) => node.kill()));
    const frame = await reader.frame(
      'the witness is alone',
      ({ stale, alerts, idcs }) =>
        stale &&
        alerts.some(({ cause }) => cause === 'noMajority') &&
        idcs.every(({ unmeasuredMasters }) => unmeasuredMasters === 0),
    );
    assert.equal(frame.health.level, 'critical');
    assert.deepEqual(
      frame.links.map(({ state }) => state),
      ['unknown', 'down', 'down'],
    );
    assert.equal(frame.groups.length, 2);
  });
});
