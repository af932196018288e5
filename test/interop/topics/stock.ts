/** Each kind's stock clients and its own tools, behind one interface. None of them knows of pollux. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../../src/core/primitives/assert.ts';
import { eventually } from '../../support/eventually.ts';
import { CLUSTER } from '../rocketmq/ground.ts';
import { type Ground, type Kind, PLACES } from './ground.ts';
import { deleteDenials } from './kafka/other-programs.ts';
import { awaitMaintenance } from './maintenance-watch.ts';

/** The stock clients and tools of one kind of broker. Their consumer group always has the name of its topic. */
export type Stock = {
  readonly kind: Kind;
  readonly cluster: string;
  /** Where a topic has its queues. `overshoot`, `addQueues` and `blind` act on the last of them. */
  readonly places: readonly string[];
  /** Writes `count` messages whose keys are "0", "1" and so on. Rejects if the broker or the client refuses. */
  write(topic: string, count: number): Promise<unknown>;
  writeBytes(topic: string, body: Buffer): Promise<unknown>;
  /** Reads this many messages, and returns the first word of each body. */
  read(topic: string, count: number): Promise<string[]>;
  /** Starts a member of the consumer group, and returns the function that stops it. */
  join(topic: string): Promise<() => Promise<unknown>>;
  /** Deletes the topic at the brokers, with all its messages. */
  wipe(topic: string): Promise<unknown>;
  /**
   * Commits an offset beyond the end of a queue for the stock consumer group. It is null on Streams, whose positions
   * are not numbers.
   */
  readonly overshoot: ((topic: string) => Promise<unknown>) | null;
  /** Undoes a stop of the topic's writes at the brokers. */
  reopen(topic: string): Promise<unknown>;
  /** Gives the topic three queues. */
  addQueues(topic: string): Promise<unknown>;
  /** Makes a topic of three queues that pollux does not know. */
  create(topic: string): Promise<unknown>;
  /** Makes the topic unreadable for the tier's samples, and returns the function that undoes this. */
  blind(topic: string): Promise<() => Promise<unknown>>;
  readonly blindAlert: string;
  readonly mismatchAlert: string;
};

/** Repeats `step` until the returned function is called. */
export function repeated(step: () => Promise<unknown>, pauseMs: number): () => Promise<void> {
  let isOver = false;
  const running = (async () => {
    while (!isOver) await step().then(() => sleep(pauseMs));
  })();
  running.catch(() => undefined);
  return () => {
    isOver = true;
    return running;
  };
}

function streams(ground: Pick<Ground, 'redis'>): Stock {
  const master = must(ground.redis.groups[0]?.servers[0], 'the group has a master').redis;
  const redis = master.client();
  const keyOf = (topic: string, queue = 0): string => `pollux:default:{${topic}}:${queue}`;
  const add = (key: string, name: string, body: string | Buffer) =>
    redis.xadd(key, '*', 'id', `stock-${name}`, 'born', Date.now(), 'key', name, 'body', body);
  const readSome = async (topic: string): Promise<string[]> => {
    await redis.xgroup('CREATE', keyOf(topic), topic, 0, 'MKSTREAM').catch(() => undefined);
    const reply = (await redis.xreadgroup('GROUP', topic, 'stock', 'NOACK', 'STREAMS', keyOf(topic), '>')) as
      | [string, [string, string[]][]][]
      | null;
    return (reply?.[0]?.[1] ?? []).map(([, fields]) => fields[fields.indexOf('body') + 1] ?? '');
  };
  return {
    kind: 'streams',
    cluster: 'default',
    places: [PLACES.streams],
    blindAlert: 'brokerGroupNotSampled',
    mismatchAlert: 'undeclaredStreams',
    write: (topic, count) =>
      Promise.all(Array.from({ length: count }, (_, nth) => add(keyOf(topic), String(nth), `stock ${nth}`))),
    writeBytes: (topic, body) => add(keyOf(topic), '0', body),
    async read(topic, count) {
      const bodies: string[] = [];
      await eventually(
        'the stock consumer reads',
        async () => bodies.push(...(await readSome(topic))) >= count,
      );
      return bodies.map((body) => body.split(' ')[0] ?? '');
    },
    // Keep writing and reading, because a plain Redis consumer counts as a member only while it receives messages.
    join: async (topic) =>
      repeated(() => add(keyOf(topic), '0', 'stock 0').then(() => readSome(topic)), 1_000),
    async wipe(topic) {
      // The leader notices the deletion only of messages that it has seen. The backlog comes from another loop, which
      // can see them up to five seconds sooner.
      await awaitMaintenance(master.address, keyOf(topic));
      await redis.del(keyOf(topic));
    },
    overshoot: null,
    reopen: (topic) => redis.del(`pollux:default:{${topic}}:fence`),
    addQueues: (topic) => add(keyOf(topic, 2), '0', 'stock 0'),
    create: (topic) => add(keyOf(topic, 2), '0', 'stock 0'),
    async blind(topic) {
      await redis.multi().rename(keyOf(topic), `aside:${topic}`).set(keyOf(topic), 'no Stream').exec();
      return () => redis.rename(`aside:${topic}`, keyOf(topic));
    },
  };
}

function rocketmq({ rocketmq: ground }: Pick<Ground, 'rocketmq'>): Stock {
  const java = ground.agents['idc-b'];
  const far = must(
    ground.brokers.find(({ place }) => place.set === 'set-b'),
    'the ground has a second set',
  );
  const mqadmin = async (line: string): Promise<void> =>
    assert.doesNotMatch(await java.mqadmin(...line.split(' '), '-n', ground.nameServers), /Exception/);
  const joinAs = async (topic: string): Promise<() => Promise<unknown>> => {
    await java.join(topic, { group: topic, topic, style: 'together', allocation: 'stock' });
    return () => java.ask('close', topic);
  };
  const addQueues = (topic: string) => mqadmin(`updateTopic -b ${far.address} -t ${topic} -r 3 -w 3`);
  let producers = 0;
  return {
    kind: 'rocketmq',
    cluster: CLUSTER,
    places: ['set-a', 'set-b'],
    blindAlert: 'brokerSetNotSampled',
    mismatchAlert: 'topicNotAsDeclared',
    async write(topic, count) {
      producers += 1;
      assert.equal((await java.send(`stock-${producers}`, topic, { count, keys: count })).taken, count);
    },
    writeBytes: (topic, body) => java.ask('workload', 'send-hex', topic, '0', body.toString('hex')),
    async read(topic, count) {
      const leave = await joinAs(topic);
      await eventually('the stock consumer reads', async () => java.gotBy(topic).length >= count).finally(
        leave,
      );
      return java.gotBy(topic).map(({ of }) => of.replace(/-\d+$/, ''));
    },
    join: joinAs,
    wipe: (topic) => mqadmin(`deleteTopic -c ${CLUSTER} -t ${topic}`),
    async overshoot(topic) {
      const { length } =
        (await java.mqadmin('topicStatus', '-t', topic, '-n', ground.nameServers)).match(
          /^set-b +0 +0 +3 /m,
        ) ?? [];
      assert.equal(length, 1, 'the stock producer has written near');
      // Offset 4 is one past the end, which is the furthest that the broker accepts.
      await mqadmin(`resetOffsetByTime -g ${topic} -t ${topic} -s now -b ${far.address} -q 0 -o 4`);
    },
    addQueues,
    reopen: (topic) => mqadmin(`updateTopic -b ${far.address} -t ${topic} -r 1 -w 1 -p 6`),
    async create(topic) {
      await addQueues(topic);
      await eventually(
        'the stock producer writes',
        async () => (await java.send(`before-${topic}`, topic, { count: 1 })).taken === 1,
      );
    },
    // A frozen broker stays registered, so no other alert says that its figures are missing.
    async blind() {
      process.kill(far.pid(), 'SIGSTOP');
      return async () => process.kill(far.pid(), 'SIGCONT');
    },
  };
}

function kafka(ground: Pick<Ground, 'kafka'>): Stock {
  const { java } = ground.kafka;
  return {
    kind: 'kafka',
    cluster: 'default',
    places: [PLACES.kafka],
    blindAlert: 'externalClusterDegraded',
    mismatchAlert: 'topicNotAsDeclared',
    write: (topic, count) => java('send-as-app', topic, ...Array(count).keys()),
    writeBytes: (topic, body) => java('send-hex', topic, '30', '41', body.toString('hex')),
    read: async (topic, count) =>
      (await java('read', topic, count))
        .split(',')
        .map((body) => body.replace(/^\d+$/, 'stock').split(' ')[0] ?? ''),
    async join(topic) {
      const running = java('join', topic, 'classic').catch(String);
      return () => java('leave', topic).then(() => running);
    },
    wipe: (topic) => java('delete', topic),
    overshoot: (topic) => java('commit', topic, 100),
    reopen: (topic) => deleteDenials(ground.kafka, topic),
    addQueues: (topic) => java('grow', topic, 3),
    async create(topic) {
      await java('create', topic, 3, 3);
      await java('send', topic, '0');
    },
    // Delete the dead-letter topic repeatedly, because the tier creates a missing topic again within a minute.
    blind: async (topic) =>
      repeated(() => java('delete', `${topic}.dead-letters`).catch(() => undefined), 1_000),
  };
}

export const STOCK_CLIENTS = { streams, rocketmq, kafka };

export const stockClientsOf = (ground: Ground): Stock[] =>
  Object.values(STOCK_CLIENTS).map((of) => of(ground));
