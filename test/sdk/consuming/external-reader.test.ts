/** Order, retries and dead letters of a consumer on Kafka or RocketMQ, over a source that offers a list of messages once. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import type { RetryPolicy } from '../../../src/core/streams/session-messages.ts';
import type { Delivery } from '../../../src/sdk/consuming/delivery.ts';
import { GroupMember } from '../../../src/sdk/consuming/group-member.ts';
import type { Fetched, Source } from '../../../src/sdk/external/port.ts';
import { systemTime } from '../../../src/sdk/system-ports.ts';
import { eventually } from '../../support/eventually.ts';
import { producerOrders, routeAnswer } from '../fake-node.ts';
import { GROUP, RETRY } from './member-stage.ts';

const ROUTE = routeAnswer(1, [], {
  order: true,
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

/** Reads two messages of one ordered queue, and returns all that happened until the second was acknowledged. */
async function storyOf(t: TestContext, { whenOrdered, failures, first }: Plan): Promise<string> {
  const story: string[] = [];
  const fetchedOf = (id: string): Fetched => ({
    message: { id, key: null, body: Buffer.from(id), properties: {}, bornWallMs: 1 },
    queue: 0,
    lane: '0',
    entryId: id,
    earlierAttempts: 0,
    isLost: () => false,
    acknowledge: () => story.push(`${id} done`),
    putAside: async () => void story.push(`${id} dead`),
  });
  const batches = [[{ ...fetchedOf('a'), ...first }, fetchedOf('b')]];
  const source: Source = {
    aheadPerHandler: 2,
    fetch: async () => batches.pop() ?? new Promise<never>(() => undefined),
    held: () => [0],
    close: async () => undefined,
  };
  const handler = ({ id, attempt }: Delivery): void => {
    story.push(`${id}${attempt}`);
    if (id === 'a' && attempt <= failures) throw new Error('it fails');
  };
  const consumer = { queues: [], isPaused: false, retry: { ...RETRY, whenOrdered }, maxInFlight: null };
  const member = new GroupMember(
    {
      cluster: 'default',
      idc: 'idc-a',
      topics: ['orders'],
      consumerGroup: GROUP,
      member: 'one',
      application: 'test',
      onEvent: () => undefined,
      handler,
    },
    {
      tier: {
        route: async () => accepted(ROUTE),
        report: () => sleep(10, accepted(producerOrders({ consumer }))),
      },
      openLink: () => assert.fail('the topic is not on Redis'),
      openSource: async () => accepted(source),
      time: systemTime(),
    },
  );
  t.after(() => member.close(0));
  member.start();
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
