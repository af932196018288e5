/**
 * Ten consumers in four processes on one tier. None is told of another. The tests follow
 * each other, and judge by the applications' own logs.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { Consumer, Producer } from '../../src/sdk/index.ts';
import { CONSUMER_GROUP, monotonicMs } from '../faults/client-messages.ts';
import { type Application, Applications } from '../faults/consumers/applications.ts';
import { neverHandled, readUnderTwoGenerations, repeats } from '../faults/consumers/judge.ts';
import { type Handling, handlingsIn, latestOfEachQueue, queueOf } from '../faults/consumers/log.ts';
import { eventually } from '../support/eventually.ts';
import { declareConsumerGroup, type Ground, operate, prepareGround, TOPIC } from '../support/ground.ts';
import { readBack } from '../support/read-back.ts';

const QUEUES = 20;
const SENDS_PER_SECOND = 60;
/** Two readers of one queue would take turns within so many messages. */
const IN_A_ROW = 5;
const LONE = 'a-5';

let ground: Ground;
let applications: Applications;
let senders: readonly Application[];
let lone: Application;

before(async () => {
  ground = await prepareGround({
    layout: [
      { group: 'orders-a', sites: ['idc-a', 'idc-b'] },
      { group: 'orders-b', sites: ['idc-b', 'idc-a'] },
    ],
    queuesPerGroup: QUEUES / 2,
  });
  await declareConsumerGroup(ground.admin, CONSUMER_GROUP);
  applications = new Applications(ground.tier);
  applications.start({ idc: 'idc-b', members: ['b-3', 'b-4', 'b-5'] });
  lone = applications.start({ idc: 'idc-a', members: [LONE] });
  senders = [
    applications.start({
      idc: 'idc-a',
      members: ['a-1', 'a-2', 'a-3', 'a-4'],
      sendsPerSecond: SENDS_PER_SECOND,
    }),
    applications.start({ idc: 'idc-b', members: ['b-1', 'b-2'], sendsPerSecond: SENDS_PER_SECOND }),
  ];
});

after(async () => {
  applications?.close();
  await ground?.close();
});

const handledSince = (fromMs: number): Handling[] => handlingsIn(applications.log(fromMs));
const byLone = ({ member }: Handling): boolean => member === LONE;

/** Waits until the latest messages of each queue had one reader, and so many members have even shares. */
const sharedAmong = (members: number, fromMs = monotonicMs()): Promise<Handling[]> =>
  eventually(`${members} members share the queues`, () => {
    const handlings = latestOfEachQueue(applications.log(fromMs), IN_A_ROW);
    const shares = new Map<string, Set<string>>();
    for (const one of handlings)
      shares.set(one.member, (shares.get(one.member) ?? new Set<string>()).add(queueOf(one)));
    const sizes = [...shares.values()].map(({ size }) => size);
    const seen = [...shares].map(([member, queues]) => `${member}: ${[...queues].join(' ')}`).join('; ');
    assert.equal(shares.size, members, seen);
    assert.equal(new Set(handlings.map(queueOf)).size, QUEUES, seen);
    assert.equal(
      sizes.reduce((total, size) => total + size),
      QUEUES,
      seen,
    );
    assert.ok(Math.max(...sizes) - Math.min(...sizes) <= 1, seen);
    return handlings;
  });

test('ten consumers read two queues each, in their own IDC, and `pollux topic clients` lists them', async (t) => {
  const handlings = await sharedAmong(10);
  for (const { idc, group } of handlings) assert.equal(group, idc.replace('idc', 'orders'));
  const listed = await operate(ground, 'topic clients');
  for (const { member } of handlings) assert.ok(listed.includes(member), listed);
  assert.deepEqual(readUnderTwoGenerations(applications.log()), []);
  t.diagnostic(`${repeats(applications.log())} messages were handled again while they started`);
});

test('pause --wait returns after the last handler of a member, and resume gives it queues again', async () => {
  await lone.instruct({ kind: 'handleIn', durationMs: 2_000 });
  await operate(ground, `consumer-group pause ${CONSUMER_GROUP} --member ${LONE} --wait`);
  const pausedMs = monotonicMs();
  await lone.instruct({ kind: 'handleIn', durationMs: 1 });
  await sharedAmong(9);
  const resumedMs = monotonicMs();
  await operate(ground, `consumer-group resume ${CONSUMER_GROUP} --member ${LONE}`);
  await sharedAmong(10);
  assert.deepEqual(
    handledSince(pausedMs).filter((one) => byLone(one) && one.beganMs < resumedMs),
    [],
  );
  assert.deepEqual(readUnderTwoGenerations(applications.log()), []);
});

test('a consumer that was suspended in a handler begins nothing under its old generations', async (t) => {
  const fromMs = monotonicMs();
  await lone.instruct({ kind: 'suspend' });
  await sharedAmong(9);
  const resumedMs = monotonicMs();
  t.diagnostic(`the others read its queues after ${Math.round(resumedMs - fromMs)} ms`);
  lone.resume();
  await sharedAmong(10);
  const handlings = handledSince(0);
  const frozen = handlings.filter((one) => byLone(one) && one.beganMs < resumedMs && one.atMs > resumedMs);
  assert.notDeepEqual(frozen, []);
  for (const { id } of frozen)
    assert.ok(
      handlings.some((one) => one.id === id && !byLone(one)),
      `nobody took ${id} over`,
    );
  // Nobody can keep a handler that has begun from running on when its process does.
  assert.deepEqual(readUnderTwoGenerations(handlings.filter((one) => !frozen.includes(one))), []);
  assert.notDeepEqual(readUnderTwoGenerations(handlings), [], 'the judge sees those handlers');
});

test('every acknowledged message has been handled', async () => {
  await Promise.all(senders.map((sender) => sender.instruct({ kind: 'stopSending' })));
  await eventually('all is handled', () => neverHandled(applications.log()).length === 0);
});

test('a dead letter is resent to its own consumer group only, and then all is trimmed', async () => {
  await operate(ground, 'consumer-group add audit --max-attempts 2 --first-retry 50ms');
  const tier = { nodes: ground.tier.urls, idc: 'idc-a', onEvent: () => undefined };
  const attempts: number[] = [];
  await using producer = new Producer(tier);
  await using audit = new Consumer({
    ...tier,
    topic: TOPIC,
    consumerGroup: 'audit',
    handler: ({ id, attempt }) => {
      if (id === 'unlucky' && attempts.push(attempt) <= 2) throw new Error('the ledger is closed');
    },
  });
  audit.start();
  assert.equal((await producer.send(TOPIC, { id: 'unlucky', body: 'an order' })).kind, 'acknowledged');
  await eventually(
    'it is listed with its reason',
    async () =>
      attempts.length === 2 &&
      (await operate(ground, `topic dead-letters list ${TOPIC} audit`)).includes('the ledger is closed'),
  );
  await operate(ground, `topic dead-letters resend ${TOPIC} audit --all`);
  await eventually('it is handled', () => attempts.length === 3);
  assert.deepEqual(attempts, [1, 2, 1]);

  // The Streams are empty only when the other group has passed the resent message too.
  await operate(ground, `topic set ${TOPIC} --keep-acknowledged 0s`);
  await eventually('all is trimmed', async () => (await readBack(ground)).size === 0);
  assert.equal(handledSince(0).filter(({ id }) => id === 'unlucky').length, 1);
});
