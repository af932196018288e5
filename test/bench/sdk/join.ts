/**
 * A consumer joins a large consumer group, through real nodes. One machine cannot run a thousand whole consumers beside the
 * tier, so the others are stand-ins: each holds a session over HTTP and follows its orders, and reads nothing.
 */
import { randomUUID } from 'node:crypto';
import { Agent, type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { ownerKey, streamKey } from '../../../src/core/streams/keys.ts';
import {
  BUCKETS,
  type QueueSet,
  type SessionAssignment,
  type SessionReport,
} from '../../../src/core/streams/session-messages.ts';
import { Consumer } from '../../../src/sdk/index.ts';
import { eventually } from '../../support/eventually.ts';
import { declareConsumerGroup, taken } from '../../support/ground.ts';
import { sum } from '../samples.ts';
import { GROUP, IDC, type Stage, started, withCommas } from './stage.ts';

const CONSUMER_GROUP = 'crowd';
const HOLD_MS = 1_500;
const AFTER_FAILURE_MS = 200;
const emptyHistogram = (bounds: readonly number[]): number[] => [0, ...bounds.map(() => 0)];
const NO_MEASURES = {
  succeeded: 0,
  failed: 0,
  retried: 0,
  deadLetters: 0,
  durationMs: emptyHistogram(BUCKETS.durationMs),
  sizeBytes: emptyHistogram(BUCKETS.sizeBytes),
};

export type JoinSize = {
  readonly members: number;
  readonly topics: number;
  readonly queuesPerTopic: number;
  readonly joins: number;
  /** Queues that still move within this time count against the join. */
  readonly quietMs: number;
};
export type Join = { readonly settledMs: number; readonly moved: number; readonly mustMove: number };

const streamsOf = (sets: readonly QueueSet[]): string[] =>
  sets.flatMap(({ topic, queues }) => queues.map((queue) => streamKey('default', topic, queue)));

class StandIns {
  /** The Streams that were taken from a stand-in, in order. */
  readonly givenUp: string[] = [];
  /** How many queues each one has. */
  readonly shares: number[] = [];
  changedMs = performance.now();
  lastFailure = 'none';
  readonly #agent = new Agent({ keepAlive: true, maxFreeSockets: Number.POSITIVE_INFINITY });
  #isClosed = false;

  async #post(node: string, report: SessionReport): Promise<SessionAssignment> {
    const options = { method: 'POST', agent: this.#agent, headers: { 'content-type': 'application/json' } };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(`${node}/v1/sessions`, options, resolve).on('error', reject).end(JSON.stringify(report));
    });
    const body = await text(response);
    if (response.statusCode !== 200) throw new Error(body);
    return JSON.parse(body);
  }

  /** One more member, until `close`. */
  async run(node: string, topics: readonly string[]): Promise<void> {
    const nth = this.shares.push(0) - 1;
    const client = {
      session: randomUUID(),
      application: 'bench',
      version: '0.2.0',
      idc: IDC,
      topics,
      measures: NO_MEASURES,
      holdMs: HOLD_MS,
      isLeaving: false,
    };
    const member = {
      consumerGroup: CONSUMER_GROUP,
      member: `stand-in-${nth}`,
      allocationRule: 2,
      runningHandlers: 0,
    };
    let held: readonly QueueSet[] = [];
    let ordersSeen: string | null = null;
    for (let sequence = 1; !this.#isClosed; sequence += 1) {
      try {
        const consumer = { ...member, assigned: held, held };
        const answer: SessionAssignment = await this.#post(node, {
          ...client,
          sequence,
          ordersSeen,
          consumer,
        });
        if (answer.orders !== ordersSeen && answer.consumer !== null) {
          this.#note(nth, streamsOf(held), new Set(streamsOf(answer.consumer.queues)));
          held = answer.consumer.queues;
        }
        ordersSeen = answer.orders;
      } catch (error) {
        this.lastFailure = String(error);
        await pause(AFTER_FAILURE_MS);
      }
    }
  }

  #note(nth: number, before: readonly string[], now: ReadonlySet<string>): void {
    const gone = before.filter((stream) => !now.has(stream));
    if (gone.length > 0 || now.size !== before.length) this.changedMs = performance.now();
    this.givenUp.push(...gone);
    this.shares[nth] = now.size;
  }

  close(): void {
    this.#isClosed = true;
    this.#agent.destroy();
  }
}

/** Returns when the stand-ins have all queues in even shares, and none has moved for a while. */
async function evenlyShared(standIns: StandIns, size: JoinSize): Promise<void> {
  await eventually('the stand-ins share all queues evenly', () => {
    const least = Math.min(...standIns.shares);
    const most = Math.max(...standIns.shares);
    const all = sum(standIns.shares);
    if (most - least > 1 || all !== size.topics * size.queuesPerTopic)
      throw new Error(`they have ${all}, ${least} to ${most} each; last failure: ${standIns.lastFailure}`);
    return performance.now() - standIns.changedMs > size.quietMs;
  });
}

/** Settled: the master names the new member as the owner of its share, and the last stand-in has had its orders. */
async function joinOnce(
  { ground, inspector }: Stage,
  standIns: StandIns,
  topics: readonly string[],
  size: JoinSize,
): Promise<Join> {
  const mustMove = Math.floor((size.topics * size.queuesPerTopic) / (size.members + 1));
  const member = randomUUID();
  standIns.givenUp.length = 0;
  const fromMs = performance.now();
  const consumer = started(
    new Consumer({
      nodes: ground.tier.urls,
      idc: IDC,
      topics,
      consumerGroup: CONSUMER_GROUP,
      member,
      handler: () => undefined,
    }),
  );
  try {
    await eventually(`the new member owns ${mustMove} queues`, async () => {
      const owners = await Promise.all(
        standIns.givenUp.map((stream) => inspector.hget(ownerKey(stream, CONSUMER_GROUP), 'member')),
      );
      return owners.filter((owner) => owner === member).length >= mustMove;
    });
    const claimedMs = performance.now();
    await pause(size.quietMs);
    return {
      settledMs: Math.round(Math.max(claimedMs, standIns.changedMs) - fromMs),
      moved: standIns.givenUp.length,
      mustMove,
    };
  } finally {
    await consumer.close();
  }
}

export async function measureJoins(stage: Stage, size: JoinSize): Promise<Join[]> {
  const { admin, tier } = stage.ground;
  const topics = Array.from({ length: size.topics }, (_, nth) => `wide-${nth}`);
  const queues = [{ group: GROUP, readQueues: size.queuesPerTopic, writeQueues: size.queuesPerTopic }];
  for (const name of topics) taken(await admin.call('topicAdd', { body: { name, queues } }), 'topic add');
  await declareConsumerGroup(admin, CONSUMER_GROUP);
  stage.progress(
    `  ${withCommas(size.members)} members start on ${withCommas(size.topics * size.queuesPerTopic)} queues`,
  );
  const standIns = new StandIns();
  try {
    for (let nth = 0; nth < size.members; nth += 1) {
      void standIns.run(tier.urls[nth % tier.urls.length] ?? '', topics);
      await pause(1);
    }
    const joins: Join[] = [];
    while (joins.length < size.joins) {
      await evenlyShared(standIns, size);
      if (joins.length === 0) stage.progress('  they share the queues evenly');
      const join = await joinOnce(stage, standIns, topics, size);
      joins.push(join);
      stage.progress(
        `  join ${joins.length}: ${join.settledMs} ms, ${join.moved} queues moved, ${join.mustMove} had to`,
      );
    }
    return joins;
  } finally {
    standIns.close();
  }
}
