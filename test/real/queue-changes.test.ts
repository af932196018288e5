/** Topics grow, shrink and move by the operator's commands, under producers and consumers of the SDK. */
import assert from 'node:assert/strict';
import { after, before, type TestContext, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { Consumer, type ConsumerOptions, Producer } from '../../src/sdk/index.ts';
import { runLine } from '../cli/run-against.ts';
import { eventually, WAIT_LIMIT_MS } from '../support/eventually.ts';
import { declareConsumerGroup, type Ground, prepareGround } from '../support/ground.ts';
import { long } from '../support/long.ts';

const KEYS = 24;
const SEND_PAUSE_MS = 100;

let ground: Ground;

before(async () => {
  ground = await prepareGround({
    layout: [
      { group: 'east', sites: ['idc-a', 'idc-a', 'idc-b'] },
      { group: 'west', sites: ['idc-b', 'idc-a'] },
    ],
    queuesPerGroup: 1,
  });
  await declareConsumerGroup(ground.admin, 'billing');
});
after(() => ground?.close());

/** Returns all that the command printed. */
async function pollux(line: string, exit = 0): Promise<string> {
  const env = { POLLUX_NODES: ground.tier.urls.join(','), POLLUX_TOKEN: ground.tier.token };
  const { stdout, stderr, ...said } = await runLine(line.split(' '), { env });
  assert.equal(said.exit, exit, `${line}: ${stdout}${stderr}`);
  return stderr + stdout;
}

const shows = (topic: string, pattern: RegExp): Promise<unknown> =>
  eventually(`${topic} shows ${pattern}`, async () =>
    assert.match(await pollux(`topic show ${topic}`), pattern),
  );

function producerFor(t: TestContext, idc: string): Producer {
  const producer = new Producer({
    nodes: ground.tier.urls,
    idc,
    sendTimeoutMs: WAIT_LIMIT_MS,
    onEvent: () => undefined,
  });
  t.after(() => producer.close());
  return producer;
}

function consume(
  t: TestContext,
  topic: string,
  idc: string,
  handler: NonNullable<ConsumerOptions['handler']>,
): void {
  const consumer = new Consumer({
    nodes: ground.tier.urls,
    idc,
    topic,
    consumerGroup: 'billing',
    handler,
    onEvent: () => undefined,
  });
  t.after(() => consumer.close());
  consumer.start();
}

/** Each key counts upwards, and two producers take turns with it. Resolves to how many messages each key got. */
function converse(t: TestContext, topic: string, signal: AbortSignal): Promise<number[]> {
  const one = producerFor(t, 'idc-a');
  const other = producerFor(t, 'idc-b');
  return Promise.all(
    Array.from({ length: KEYS }, async (_, key) => {
      let sent = 0;
      for (; !signal.aborted; sent += 1) {
        const outcome = await (sent % 2 === 0 ? one : other).send(topic, { key: `${key}`, body: `${sent}` });
        assert.equal(outcome.kind, 'acknowledged', JSON.stringify(outcome));
        await pause(SEND_PAUSE_MS);
      }
      return sent;
    }),
  );
}

test('an ordered topic grows, moves and shrinks while a master and the leader are killed', async (t) => {
  await pollux('topic add ledger --queues east=2 --order');
  const next = Array.from({ length: KEYS }, () => 0);
  const seen = { repeats: 0, overtaken: [] as string[], queues: new Set<string>() };
  /** While it is pending, queue 0 on east builds up a backlog that new queues could overtake. */
  let hold: Promise<unknown> = Promise.resolve();
  for (const idc of ['idc-a', 'idc-b'])
    consume(t, 'ledger', idc, async ({ key, body, group, queue }) => {
      if (group === 'east' && queue === 0) await hold;
      const at = Number(key);
      const number = Number(body);
      const expected = next[at] ?? 0;
      if (number < expected) seen.repeats += 1;
      else next[at] = number + 1;
      if (number > expected) seen.overtaken.push(`${number} of key ${key} came before ${expected}`);
      seen.queues.add(`${group}/${queue}`);
    });
  const stop = new AbortController();
  t.after(() => stop.abort());
  const sending = converse(t, 'ledger', stop.signal);
  const flows = async (): Promise<void> => {
    const before = [...next];
    await eventually('every key flows', () => next.every((number, at) => number > (before[at] ?? 0) + 2));
  };
  const holding = async (line: string, meanwhile: () => Promise<unknown>): Promise<void> => {
    await flows();
    let release = (): void => undefined;
    hold = new Promise<void>((resolve) => {
      release = resolve;
    });
    t.after(release);
    await pause(5 * SEND_PAUSE_MS);
    await pollux(`${line} --no-wait`);
    await shows('ledger', /billing has not finished 1 old queue/);
    await pause(5 * SEND_PAUSE_MS);
    await meanwhile();
    release();
    await eventually('the change ends', async () =>
      assert.doesNotMatch(await pollux('topic show ledger'), /CHANGE/),
    );
  };
  await holding('topic set ledger --queues east=8', async () => (await ground.tier.leader()).kill());
  await holding('topic move ledger --to west', async () => ground.groups[0]?.servers[0]?.redis.kill());
  await flows();
  assert.match(
    await pollux('topic set ledger --queues west=3'),
    /ledger +west +8 +3\b.*has the queues west=3/s,
  );
  await flows();
  stop.abort();
  const sent = await sending;
  await eventually('every message is handled', () => assert.deepEqual(next, sent));
  assert.deepEqual(seen.overtaken, []);
  assert.equal(seen.queues.size, 16);
  t.diagnostic(`${sent.reduce((sum, count) => sum + count)} messages, ${seen.repeats} delivered again`);
  await Promise.all(ground.tier.nodes.filter((node) => !node.isRunning()).map((node) => node.start()));
});

test('a plan changes nothing, and names the clients that are too old', long('operations'), async () => {
  await pollux('topic add planned --queues east=2 --order');
  const members = [{ member: 'legacy-1', idc: 'idc-a' }];
  await eventually('the plan names the consumer', async () => {
    await ground.tier.call('POST', '/v1/allocation/planned', { members, consumerGroup: 'billing' });
    assert.match(
      await pollux('topic move planned --to west --plan'),
      /planned +east +2 +0\n.*too old to keep the order.*legacy-1.*nothing was changed/s,
    );
  });
  assert.doesNotMatch(await pollux('topic show planned'), /west/);
  assert.match(await pollux('topic set planned --queues east=2'), /nothing to do/);
  assert.match(await pollux('topic set planned --queues east=2/4', 1), /at least as many read queues/);
  assert.match(await pollux('topic set planned --queues east=0', 1), /no queue left/);
  assert.match(await pollux('topic move planned --to north', 1), /has no broker group default\/north/);
  assert.match(await pollux('topic abort planned', 1), /No change/);
  await pollux('topic remove planned');
});

test(
  'an abort brings the old queues back, and strands nothing that the new ones took',
  long('operations'),
  async (t) => {
    await pollux('topic add undone --queues east=1 --order');
    const producer = producerFor(t, 'idc-a');
    const send = async (body: string): Promise<string> => {
      const outcome = await producer.send('undone', { key: 'k', body });
      return outcome.kind === 'acknowledged' ? outcome.group : assert.fail(JSON.stringify(outcome));
    };
    assert.equal(await send('first'), 'east');
    await pollux('topic move undone --to west --no-wait');
    await shows('undone', /no consumer group reads the topic/);
    assert.equal(await send('second'), 'west');
    assert.match(await pollux('topic set undone --queues west=2', 1), /being changed already/);
    const aborting = pollux('topic abort undone');
    const bodies: string[] = [];
    consume(t, 'undone', 'idc-a', ({ body }) => void bodies.push(String(body)));
    assert.match(await aborting, /has the queues east=1/);
    assert.equal(await send('third'), 'east');
    await eventually('all are handled', () => assert.deepEqual(bodies, ['first', 'second', 'third']));
  },
);

test(
  'a drain waits for dead letters, takes delayed messages along, and refuses an idle route',
  long('operations'),
  async (t) => {
    await pollux('topic add mail --queues east=2');
    await pollux('consumer-group set billing --max-attempts 1');
    const producer = producerFor(t, 'idc-a');
    const idle = producerFor(t, 'idc-a');
    const bytes = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte));
    const handled = new Map<string, { readonly group: string; readonly body: Buffer }>();
    consume(t, 'mail', 'idc-a', ({ id, group, body }) => {
      if (id === 'poison') throw new Error('as planned');
      handled.set(id, { group, body });
    });
    await producer.send('mail', { id: 'poison', body: 'x' });
    await producer.send('mail', { id: 'delayed', body: bytes, delayMs: 3_600_000 });
    await idle.send('mail', { id: 'early', body: 'x' });
    // The idle producer asks for its route once more, and then keeps it.
    await pause(2_500);
    const draining = pollux('group drain east --to west');
    await shows('mail', /billing has dead letters on a broker group that the topic leaves/);
    await pollux('topic dead-letters drop mail billing --all');
    assert.match(await draining, /topic mail has the queues west=2/);
    assert.doesNotMatch(await pollux('topic list'), /east=/);
    await idle.send('mail', { id: 'late', body: 'x' });
    const west = ground.groups[1]?.servers[0]?.redis.client() ?? assert.fail();
    const [member] = await west.zrangeBuffer('pollux:default:delayed', '0', '0');
    await west.zadd('pollux:default:delayed', 0, member ?? assert.fail('the delayed message has not moved'));
    await eventually('both are handled', () => handled.has('delayed') && handled.has('late'));
    assert.deepEqual(handled.get('delayed'), { group: 'west', body: bytes });
    assert.equal(handled.get('late')?.group, 'west');
  },
);
