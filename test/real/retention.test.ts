/** An operator looks after the queues of a managed group: backlog, trimming and dead letters, over a move and a release. */
import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import type { Redis } from 'ioredis';
import { deadLettersKey, streamKey } from '../../src/core/streams/keys.ts';
import { BUCKETS } from '../../src/core/streams/session-messages.ts';
import { runLine } from '../cli/run-against.ts';
import { fill, readUpTo } from '../governance/brokers/streams/fixture.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, prepareGround, TOPIC } from '../support/ground.ts';
import { ELECTION, repeatOn, YOUNG_LEADER } from '../support/repeat-on.ts';
import { OBSERVER, pictureOf } from '../support/server-picture.ts';

const QUEUE = streamKey('default', TOPIC, 0);
const DEAD = deadLettersKey('default', TOPIC, 'billing');

let ground: Ground;
let master: Redis;

const server = (number: number) =>
  ground.groups[0]?.servers[number - 1]?.redis ?? assert.fail('no such server');
const hasUser = async (number: number): Promise<boolean> =>
  JSON.stringify(await pictureOf(server(number))).includes('pollux-streams');

/** Asks a node that does not lead. */
async function pollux(line: string, exit = 0, token = ground.tier.token): Promise<string> {
  const leader = await ground.tier.leader();
  const env = { POLLUX_NODES: ground.tier.urls.find((url) => url !== leader.httpUrl), POLLUX_TOKEN: token };
  const said = await runLine(line.split(' '), { env });
  assert.equal(said.exit, exit, `${line}: ${said.stdout}${said.stderr}`);
  return exit === 0 ? said.stdout : said.stderr;
}

const alertOf = async (cause: string): Promise<string | null> => {
  const status = await ground.admin.call('status', {});
  assert.ok(status.ok);
  return status.value.alerts.find((alert) => alert.cause === cause)?.message ?? null;
};

const commandIn = async (cause: string): Promise<string> =>
  (await eventually(cause, () => alertOf(cause))).replace(/.*: pollux /, '');

before(async () => {
  ground = await prepareGround({
    layout: [{ group: 'orders-a', sites: ['idc-a', 'idc-a', 'idc-b'] }],
    redisConfig: [OBSERVER],
  });
  master = server(1).client();
});
after(() => ground.close());

it('counts the backlog right at a new master, and leaves no user at the old one', async () => {
  await eventually('writes are taken', () => readUpTo(master, QUEUE, 'old', 0));
  await readUpTo(master, QUEUE, 'billing', 0);
  await fill(master, QUEUE, 1_000);
  await master.xreadgroup('GROUP', 'billing', 'one', 'COUNT', 400, 'STREAMS', QUEUE, '>');
  await master.xack(QUEUE, 'billing', ...Array.from({ length: 390 }, (_, at) => `${at + 1}-0`));
  assert.match(await pollux('topic retention'), /billing +600 +10 /);
  assert.ok(await hasUser(1));
  await pollux('group switchover orders-a --to orders-a-2');
  master = server(2).client();
  assert.match(await pollux(`topic retention ${TOPIC} --consumer-group billing`, 0, ''), /billing +600 +10 /);
  assert.equal(await hasUser(1), false);
  assert.match(await pollux('topic retention nowhere', 1), /unknownTopic/);
});

it('does not forget a group whose consumer runs', async () => {
  await pollux('consumer-group add old');
  const counts = (bounds: readonly number[]): number[] => [0, ...bounds.map(() => 0)];
  const histograms = { durationMs: counts(BUCKETS.durationMs), sizeBytes: counts(BUCKETS.sizeBytes) };
  let sequence = 0;
  const report = async (isLeaving: boolean): Promise<void> => {
    sequence += 1;
    const answer = await ground.tier.call('POST', '/v1/sessions', {
      session: 'session-of-old-1',
      sequence,
      application: 'reports',
      version: '1',
      idc: null,
      topics: ['spare'],
      consumer: {
        consumerGroup: 'old',
        member: 'old-1',
        allocationRule: 1,
        assigned: [],
        held: [],
        runningHandlers: 0,
      },
      measures: { succeeded: 0, failed: 0, retried: 0, deadLetters: 0, ...histograms },
      ordersSeen: null,
      holdMs: 0,
      isLeaving,
    });
    assert.equal(answer.status, 200, JSON.stringify(answer.body));
  };
  await pollux('topic add spare --queues orders-a=1');
  await eventually('the refusal', async () => {
    await report(false);
    assert.match(await pollux('topic retention forget spare old', 1), /its member old-1 runs/);
  });
  await report(true);
  await pollux('topic remove spare');
});

it('trims on all servers once the group that the alert names is forgotten', async () => {
  const line = await commandIn('retentionHeld');
  assert.match(await repeatOn([YOUNG_LEADER, ELECTION], () => pollux(line)), /old is forgotten on 1 queue/);
  for (const client of [master, server(3).client()])
    await eventually('trimmed', async () => assert.equal(await client.xlen(QUEUE), 610));
});

it('lists, shows, drops and resends the dead letters that pile up', async () => {
  const fields = ['deadQueue', 0, 'deadAttempts', 16, 'deadMember', 'one', 'deadReason', 'no\u001b[2J\ngood'];
  const bodies = [Buffer.from([0xff, 0x1b]), ...Array.from({ length: 250 }, () => 'grüß\u001b[2J')];
  await Promise.all(
    bodies.map((body, at) => master.xadd(DEAD, at + 1, 'id', `m${at}`, 'body', body, ...fields)),
  );
  const line = await commandIn('deadLettersPileUp');
  assert.match(await pollux(line, 1, ''), /unauthorized/);
  assert.match(await pollux('topic dead-letters list'), /billing +orders-a +251/);
  const first = await pollux(`${line} --limit 2`);
  assert.match(first, /16 +m1 +no\\u001b\[2J\\ngood\n2 of 251/);
  assert.match(await pollux(first.replace(/.*more: pollux /s, '').trim()), /^ID.*\norders-a:3-0/);
  const of = `${TOPIC} billing`;
  assert.match(await pollux(`topic dead-letters show ${of} orders-a:1-0`), /hexadecimal\s+ff 1b\n/);
  assert.match(await pollux(`topic dead-letters show ${of} orders-a:2-0`), /grüß\\u001b/);
  assert.match(await pollux(`topic dead-letters show ${of} m1`, 1), /the id of a dead letter/);
  await pollux(`topic dead-letters drop ${of}`, 2);
  assert.equal(await pollux(`topic dead-letters drop ${of} orders-a:1-0`), 'dropped 1 dead letter\n');
  assert.equal(await pollux(`topic dead-letters resend ${of} --all`), 'resent 250 dead letters\n');
  assert.equal(await master.xlen(QUEUE), 860);
  await eventually('the alert ends', async () => (await alertOf('deadLettersPileUp')) === null);
});

it('shows what a removed topic leaves unread, until the command of the alert takes it back', async () => {
  assert.match(await pollux(`topic remove ${TOPIC}`), /no consumer gets its unread messages/);
  const line = await commandIn('undeclaredStreams');
  await eventually('the alerts end with the topic', async () => (await alertOf('retentionHeld')) === null);
  await eventually('the backlog', async () =>
    assert.match(await pollux(`topic retention ${TOPIC}`), /billing +850 +10 .*not declared \(0\)/s),
  );
  assert.match(await pollux('topic retention nowhere', 1), /unknownTopic/);
  await pollux(line);
  await eventually('the alert ends', async () => (await alertOf('undeclaredStreams')) === null);
  await eventually('the leader has looked at the topic', () => alertOf('retentionHeld'));
});

it('counts what FLUSHALL takes, apart from retention', async () => {
  await master.flushall();
  assert.match(await eventually('the alert', () => alertOf('messagesVanished')), /with 860 messages/);
  await eventually('the backlog', async () =>
    assert.match(await pollux('topic retention'), /orders-a +0 +0 \w+ +0\b.*860 messages of \w+ vanished/s),
  );
});

it('gives the servers back without its user', async () => {
  await pollux(`topic remove ${TOPIC}`);
  await pollux('group release orders-a');
  assert.deepEqual(await Promise.all([1, 2, 3].map(hasUser)), [false, false, false]);
});
