/** Order, batches, retries and dead letters of a consumer on Kafka or RocketMQ, over a source that offers a list of messages once. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import type { RetryPolicy } from '../../../src/core/streams/session-messages.ts';
import { forSingleMessages, type Handling } from '../../../src/sdk/consuming/batches.ts';
import type { Delivery, MemberSettings } from '../../../src/sdk/consuming/delivery.ts';
import { GroupMember } from '../../../src/sdk/consuming/group-member.ts';
import type { Fetched, Source } from '../../../src/sdk/external/port.ts';
import { systemTime } from '../../../src/sdk/system-ports.ts';
import { eventually } from '../../support/eventually.ts';
import { producerOrders, routeAnswer } from '../fake-node.ts';
import { GROUP, RETRY, untilAborted } from './member-stage.ts';

const ROUTE = routeAnswer(1, [], {
  external: {
    clusters: [{ name: 'events', kind: 'kafka', addresses: ['127.0.0.1:1'], writable: true }],
    readers: [{ name: GROUP, hasMoved: false }],
    closed: null,
  },
});

type Plan = {
  readonly whenOrdered: RetryPolicy['whenOrdered'];
  /** How many times the handler fails on the first message. */
  readonly failures: number;
  /** Overrides fields and callbacks of the first message that the source delivers. */
  readonly first?: Partial<Fetched>;
};

const fetchedInto =
  (story: string[]) =>
  (id: string): Fetched => ({
    message: { id, key: null, body: Buffer.from(id), properties: {}, bornWallMs: 1 },
    queue: 0,
    lane: '0',
    entryId: id,
    earlierAttempts: 0,
    isLost: () => false,
    acknowledge: () => story.push(`${id} done`),
    putAside: async () => void story.push(`${id} dead`),
  });

type Terms = { readonly retry: RetryPolicy; readonly order: boolean };

/** Each fetch takes one piece out of `pieces`. The source always claims a backlog, like one whose last piece was full. */
function startMember(
  t: TestContext,
  pieces: Fetched[][],
  settings: Handling & Partial<MemberSettings>,
  { retry, order }: Terms,
): GroupMember {
  const source: Source = {
    aheadPerHandler: 2,
    mostHeld: 100,
    hasBacklog: () => true,
    fetch: async () => pieces.shift() ?? new Promise<never>(() => undefined),
    held: () => [0],
    close: async () => undefined,
  };
  const consumer = { queues: [], isPaused: false, retry, maxInFlight: null };
  const member = new GroupMember(
    {
      cluster: 'default',
      idc: 'idc-a',
      topics: ['orders'],
      consumerGroup: GROUP,
      member: 'one',
      application: 'test',
      onEvent: () => undefined,
      times: { backlogFetchMs: 5, takeMs: 3_600_000 },
      ...settings,
    },
    {
      tier: {
        route: async () => accepted({ ...ROUTE, order }),
        report: () => sleep(10, accepted(producerOrders({ consumer }))),
      },
      openLink: () => assert.fail('the topic is not on Redis'),
      openSource: async () => accepted(source),
      time: systemTime(),
    },
  );
  t.after(() => member.close(0));
  member.start();
  return member;
}

/** Reads two messages of one ordered queue, and returns all that happened until the second was acknowledged. */
async function storyOf(t: TestContext, { whenOrdered, failures, first }: Plan): Promise<string> {
  const story: string[] = [];
  const fetchedOf = fetchedInto(story);
  const handler = ({ id, attempt }: Delivery): void => {
    story.push(`${id}${attempt}`);
    if (id === 'a' && attempt <= failures) throw new Error('it fails');
  };
  const pieces = [[{ ...fetchedOf('a'), ...first }, fetchedOf('b')]];
  startMember(t, pieces, forSingleMessages(handler), { retry: { ...RETRY, whenOrdered }, order: true });
  await eventually('the second message is done', () => story.includes('b done'));
  return story.join(', ');
}

test('an ordered queue waits for a failing message, also beyond its last attempt', async (t) => {
  assert.equal(await storyOf(t, { whenOrdered: 'wait', failures: 3 }), 'a1, a2, a3, a4, a done, b1, b done');
});

test("with `putAside`, the message becomes a dead letter, and the broker's earlier deliveries count", async (t) => {
  const first = { earlierAttempts: 1 };
  assert.equal(
    await storyOf(t, { whenOrdered: 'putAside', failures: 9, first }),
    'a2, a3, a dead, b1, b done',
  );
});

test('a message whose dead letter cannot be stored is tried again', async (t) => {
  const first = { putAside: () => Promise.reject(new Error('the broker refuses')) };
  assert.equal(
    await storyOf(t, { whenOrdered: 'putAside', failures: 3, first }),
    'a1, a2, a3, a4, a done, b1, b done',
  );
});

test('a message that the broker has given to another member is neither handled nor acknowledged', async (t) => {
  assert.equal(
    await storyOf(t, { whenOrdered: 'wait', failures: 0, first: { isLost: () => true } }),
    'b1, b done',
  );
});

const ONE_ATTEMPT: RetryPolicy = { ...RETRY, maxAttempts: 1, whenOrdered: 'putAside' };

/** Each character of `ids` is a message, which comes in a fetch of its own. A batch with `x` fails twice. */
async function batchStoryOf(
  t: TestContext,
  ids: string,
  order: boolean,
  settings: Partial<MemberSettings> = {},
): Promise<string> {
  const story: string[] = [];
  const batchHandler = (messages: readonly Delivery[]): void => {
    story.push(messages.map(({ id }) => id).join(''));
    if (messages.some(({ id, attempt }) => id === 'x' && attempt <= 2)) throw new Error('poison');
  };
  const pieces = [...ids].map((id) => [fetchedInto(story)(id)]);
  startMember(t, pieces, { batchHandler, maxBatchSize: 3, ...settings }, { retry: ONE_ATTEMPT, order });
  await eventually(
    'each message is done or dead',
    () => story.filter((line) => line.includes(' ')).length === ids.length,
  );
  return story.join(', ');
}

test('the pieces of a backlog fill a batch, and the rest does not wait for ever', async (t) => {
  for (const order of [false, true])
    assert.equal(await batchStoryOf(t, 'abcd', order), 'abc, a done, b done, c done, d, d done');
});

test('the messages of a failed batch are retried alone, in order, and only the poison becomes a dead letter', async (t) => {
  assert.equal(
    await batchStoryOf(t, 'axbcd', true),
    'axb, a, a done, x, x dead, b, b done, cd, c done, d done',
  );
  assert.deepEqual((await batchStoryOf(t, 'axb', false)).match(/\w dead/g), ['x dead']);
});

test('a body that the schema rejects is left out of the batch, and no ordered message passes it', async (t) => {
  const schema = z.number();
  assert.equal(await batchStoryOf(t, '1y2', false, { schema }), '12, 1 done, 2 done, y dead');
  assert.equal(await batchStoryOf(t, '1y2', true, { schema }), '1, 1 done, y dead, 2, 2 done');
});

test('without dead letters, a batch is retried whole beyond the last attempt', async (t) => {
  assert.equal(await batchStoryOf(t, 'ax', true, { retriesForEver: true }), 'ax, ax, ax, a done, x done');
  assert.equal(await batchStoryOf(t, 'x', false, { retriesForEver: true }), 'x, x, x, x done');
});

test('a stuck handler stops the fetching at `maxBufferedBytes`, and `close` gives its messages back', async (t) => {
  const story: string[] = [];
  const pieces = [...'abcdefgh'].map((id) => [fetchedInto(story)(id)]);
  const settings = { batchHandler: untilAborted, maxBatchSize: 2, maxBufferedBytes: 5 };
  const member = startMember(t, pieces, settings, { retry: ONE_ATTEMPT, order: false });
  await eventually('the buffer is full', () => pieces.length <= 3);
  await member.close(20);
  assert.deepEqual([pieces.length, story], [3, []]);
});
