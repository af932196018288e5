/** Brokers of another kind, which register themselves: controlled by nothing but the answers to their heartbeats. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { alertListAnswerSchema } from '../../src/contract/alerts.ts';
import type { GroupDetail } from '../../src/contract/groups.ts';
import type { HistoryRecordAnswer } from '../../src/contract/history.ts';
import { eventually } from '../support/eventually.ts';
import { isWhole } from '../support/ground.ts';
import { HttpBroker } from '../support/http-broker.ts';
import { long } from '../support/long.ts';
import { startTier, type Tier } from '../support/tier.ts';

const GROUP = 'queues-a';
/** Brokers live in this process: on a busy machine their heartbeats come late, and they are not to be missed for it. */
const DETECTION_MS = 3_000;

let tier: Tier;
const brokers: HttpBroker[] = [];

before(async () => {
  tier = await startTier();
  for (const [position, site] of ['idc-a', 'idc-a', 'idc-b'].entries()) {
    const id = `${GROUP}-${position + 1}`;
    new HttpBroker(tier, GROUP, { id, site, address: `10.0.0.${position + 1}:9000` }, brokers).start();
  }
});

after(async () => {
  await Promise.all(brokers.map((broker) => broker.silence()));
  await tier.close();
});

async function detail(): Promise<GroupDetail> {
  const answer = await tier.call('GET', `/v1/groups/${GROUP}`);
  assert.equal(answer.status, 200, JSON.stringify(answer.body));
  return answer.body as GroupDetail;
}

const masters = () => brokers.filter(({ role }) => role === 'master');
const whole = (epoch: number) =>
  eventually(`epoch ${epoch} is whole`, async () => {
    const group = await detail();
    return group.epoch === epoch && isWhole(group) && group;
  });

test('a group is declared: one is told to be master, the others to follow it', async () => {
  const answer = await tier.call('POST', '/v1/groups', {
    name: GROUP,
    kind: 'http',
    policy: 'any-one',
    onShortage: 'degrade',
    detectionMs: DETECTION_MS,
    replicas: brokers.map(({ id, site, address }) => ({ id, site, endpoints: { client: address } })),
  });
  assert.equal(answer.status, 201, JSON.stringify(answer.body));
  const group = await whole(1);
  const [master, second] = masters();
  assert.ok(master !== undefined && second === undefined, 'exactly one is master');
  assert.equal(group.master?.replica, master.id);
  assert.equal(master.epoch, 1);
  // Who joins catches up below a member, and is told to follow the master when it has joined.
  for (const slave of brokers.filter((broker) => broker !== master))
    await eventually(
      `${slave.id} follows the master`,
      () => slave.role === 'slave' && slave.follows === master.id,
    );
});

test('the master falls silent: a slave is told to be master with the higher epoch, the old one is fenced', async () => {
  const [old] = masters();
  assert.ok(old);
  old.write(1_000n);
  await eventually('the slaves hold it', () => brokers.every(({ offset }) => offset === 1_000n));
  await old.silence();
  const next = await eventually(
    'another one is master',
    () => brokers.find((broker) => broker !== old && broker.role === 'master') ?? null,
  );
  assert.equal(next.epoch, 2);
  assert.equal(next.offset, 1_000n);
  await eventually('its epoch is active', async () => (await detail()).phase.kind === 'active');

  // These brokers speak protocol 1, so nobody can say whether the new master kept entries of its own.
  const { records } = (await tier.call('GET', `/v1/history?group=${GROUP}`)).body as {
    records: HistoryRecordAnswer[];
  };
  assert.equal(records.find(({ to }) => to === next.id)?.loss.predictedBytes, null);

  // It never heard of it, and still takes itself for the master.
  assert.equal(old.role, 'master');
  const toldBefore = old.told.length;
  old.start();
  await eventually('it is a slave', () => old.role === 'slave' && old.follows === next.id);
  assert.match(old.told[toldBefore] ?? '', /^fenced /);
  await whole(2);
  assert.deepEqual(masters(), [next]);
});

test('a master that restarted is not the master any more', async () => {
  const [old] = masters();
  assert.ok(old);
  await old.silence();
  old.restart();
  await whole(3);
  const [master, second] = masters();
  assert.ok(master !== undefined && second === undefined, 'exactly one is master');
  assert.equal(master.epoch, 3);
  assert.equal(master.offset, 1_000n);
});

test('a planned move that this kind of broker cannot make is refused', async () => {
  const slave = brokers.find(({ role }) => role === 'slave');
  const answer = await tier.call('POST', `/v1/groups/${GROUP}/switchover`, { to: slave?.id });
  assert.ok(answer.status >= 400, JSON.stringify(answer.body));
  await whole(3);
});

test(
  'slaves behind a narrow line count as missing: `block` pages, and `degrade` goes on without them',
  long('operations'),
  async (t) => {
    const setOnShortage = async (onShortage: string): Promise<void> => {
      const answer = await tier.call('PATCH', `/v1/groups/${GROUP}`, { onShortage });
      assert.equal(answer.status, 200, JSON.stringify(answer.body));
    };
    const groupAlertIs = (expected: string) =>
      eventually(`the group's only alert is ${expected}`, async () => {
        const { alerts } = alertListAnswerSchema.parse((await tier.call('GET', '/v1/alerts')).body);
        assert.deepEqual(
          alerts.filter(({ subject }) => subject?.kind === 'group').map(({ name }) => name),
          [expected],
        );
        return true;
      });
    await setOnShortage('block');
    for (const broker of brokers) broker.isBehindNarrowLine = true;
    const writing = setInterval(() => masters()[0]?.write(1_000n), 100);
    t.after(() => clearInterval(writing));
    await groupAlertIs('shortage');
    await setOnShortage('degrade');
    await groupAlertIs('degraded');
    for (const broker of brokers) broker.isBehindNarrowLine = false;
    await whole(3);
  },
);
