/** The operators' commands on RocketMQ topics that are read by POP, through a stock proxy, beside stock Java clients. */
import assert from 'node:assert/strict';
import { must } from '../../../src/core/primitives/assert.ts';
import type { Fetched } from '../../../src/sdk/external/port.ts';
import { openRocketmqSource } from '../../../src/sdk/external/rocketmq-source.ts';
import { Consumer, Producer } from '../../../src/sdk/index.ts';
import { eventually } from '../../support/eventually.ts';
import { taken } from '../../support/ground.ts';
import type { Check } from '../governance/results.ts';
import { CLUSTER } from '../rocketmq/ground.ts';
import { checked, type Ground, PLACES } from './ground.ts';

/** One topic with a consumer group of the same name, and the commands about both. */
function subjectOf({ redis: { admin }, rocketmq, pollux }: Ground, cluster: string, topic: string) {
  const java = rocketmq.agents['idc-a'];
  const query = { cluster };
  const run = (line: string) => pollux(`${line} --cluster ${cluster}`);
  return {
    java,
    run,
    mqadmin: (line: string) => java.mqadmin(...line.split(' '), '-n', rocketmq.nameServers),
    javaWrites: (count: number) =>
      eventually(
        'Java writes',
        async () => (await java.send(`of-${topic}`, topic, { count })).taken === count,
      ),
    /** Asks for all topics of the cluster, as `pollux topic retention` does. */
    backlog: async () =>
      taken(await admin.call('backlogList', { query }), 'the backlogs')
        .backlogs.find((one) => one.topic === topic)
        ?.consumerGroups.find(({ consumerGroup }) => consumerGroup === topic),
    letters: async (consumerGroup = topic) =>
      taken(
        await admin.call('deadLetterList', { parameters: { topic, consumerGroup }, query }),
        'the letters',
      ).deadLetters,
    find: async (text: string) =>
      taken(await admin.call('messageSearch', { query, body: { topic, text } }), 'the search').messages,
  };
}

async function throughSdk(ground: Ground, cluster: string, topic: string, order: boolean): Promise<void> {
  const { java, run, mqadmin, javaWrites, backlog, letters, find } = subjectOf(ground, cluster, topic);
  const retry = { maxAttempts: 1, whenOrdered: 'putAside' };
  await ground.apply(topic, {
    cluster,
    topics: { [topic]: { queues: { [PLACES.rocketmq]: 2 }, order } },
    consumerGroups: { [topic]: { topics: [topic], retry } },
  });
  const client = { nodes: ground.redis.tier.urls, cluster, idc: 'idc-a', onEvent: () => undefined };
  // The timeout is long, because the proxy keeps a read-only route for up to half a minute after the write stop below
  // has ended.
  const producer = new Producer({ ...client, sendTimeoutMs: 60_000 });
  const send = async (id: string) =>
    assert.match(
      JSON.stringify(await producer.send(topic, { id, key: 'k', body: 'sdk 0' })),
      /"kind":"acknowledged"/,
    );
  const got: string[] = [];
  const timesOf = (id: string) => got.filter((one) => one === id).length;
  const consumer = new Consumer({
    ...client,
    topic,
    consumerGroup: topic,
    handler: ({ id }) => {
      got.push(id);
      if (id.startsWith('bad') && timesOf(id) === 1) throw new Error('fails once');
    },
  });
  try {
    await javaWrites(3);
    await send('skipped');
    // The proxy may read the group's settings from set-b, which does not have the topic.
    await eventually('both sets have the settings of the group', async () => {
      const configs = await mqadmin(`getConsumerConfig -g ${topic}`);
      const wanted = [`consumeMessageOrderly += +${order}`, 'retryMaxTimes += +10000'];
      return wanted.every((one) => configs.match(new RegExp(one, 'g'))?.length === 2);
    });
    await run(`topic stop-writes ${topic} --for 1m`);
    await eventually('the route is read-only', async () =>
      /"perm":4/.test(await mqadmin(`topicRoute -t ${topic}`)),
    );
    await run(`topic resume-writes ${topic}`);
    const witness = `${topic}-java`;
    await java.join(witness, {
      group: witness,
      topic,
      style: order ? 'orderly' : 'together',
      allocation: 'stock',
    });
    await eventually('the backlog counts both producers', async () => (await backlog())?.unread === 4);
    assert.equal((await backlog())?.owner, `team-${topic}`);
    // A sample from before the group was provisioned does not know yet that it reads through proxies.
    await eventually(
      'the readers are shown as unknown',
      async () => (await backlog())?.queues?.every(({ readers }) => readers === null) === true,
    );

    assert.match(await run(`consumer-group skip ${topic} --to now`), /\b4 messages/);
    consumer.start();
    for (const id of ['good', 'bad-1', 'bad-2']) await send(id);
    await eventually('two dead letters are listed', async () => (await letters()).length === 2);
    await eventually('the good message arrives', async () => timesOf('good') === 1);
    assert.deepEqual(got.toSorted(), ['bad-1', 'bad-2', 'good']);
    const idOf = async (id: string) =>
      must(
        (await letters()).find(({ messageId }) => messageId === id),
        id,
      ).id;
    const first = await idOf('bad-1');
    const second = await idOf('bad-2');
    assert.match(await run(`topic dead-letters show ${topic} ${topic} ${first}`), /key: +k\n.*sdk 0/s);
    const stateOf = async (id: string) =>
      (await find(id))[0]?.deliveries.find(({ consumerGroup }) => consumerGroup === topic)?.state;
    assert.equal(await stateOf('bad-1'), 'dead');
    await eventually(
      'the search knows what it can',
      async () => (await stateOf('good')) === (order ? 'acknowledged' : 'unknown'),
    );
    await eventually('the witness reads all', async () => java.gotBy(witness).length === 7);

    const resends = [
      `topic dead-letters resend ${topic} ${topic} ${first}`,
      `message resend good --topic ${topic} --to ${topic}`,
    ];
    for (const line of resends)
      await (order ? assert.rejects(run(line), /Nothing was sent.*in order/s) : run(line));
    if (!order) await eventually('both copies arrive', async () => timesOf('bad-1') + timesOf('good') === 4);
    await run(`topic dead-letters drop ${topic} ${topic} ${second}`);
    assert.deepEqual(
      (await letters()).map(({ id }) => id),
      order ? [first] : [],
    );
    await eventually(
      'settled letters are not counted',
      async () => (await backlog())?.deadLetters === (order ? 1 : 0),
    );

    const toWitness = run(`message resend good --topic ${topic} --to ${witness}`);
    await (order ? assert.rejects(toWitness, /as a new dead letter/) : toWitness);
    assert.match(await run(`consumer-group rewind ${topic} --to earliest`), /\b7 messages/);
    await eventually('the rewind delivers what was skipped', async () => new Set(got).size === 7);
    await eventually(
      'the witness got only its own copy',
      async () => java.gotBy(witness).length === (order ? 7 : 8),
    );
    await java.ask('close', witness);
  } finally {
    await Promise.all([producer.close(), consumer.close()]);
  }
}

/**
 * Pops one message, and passes it to `act`. The SDK's source serves as a stock POP consumer here, because it only wraps
 * RocketMQ's client, and does not talk to the tier.
 */
async function popOne(ground: Ground, topic: string, consumerGroup: string, act: (one: Fetched) => unknown) {
  const cluster = {
    name: PLACES.rocketmq,
    kind: 'rocketmq' as const,
    addresses: [ground.proxyAddress],
    writable: true,
  };
  const opened = await openRocketmqSource({ cluster, topic, consumerGroup, isOrdered: false }, {});
  assert.ok(opened.ok, JSON.stringify(opened));
  const got: Fetched[] = [];
  try {
    await eventually(
      `${consumerGroup} pops a message`,
      async () => got.push(...(await opened.value.fetch(1))) > 0,
    );
    await act(must(got[0], 'one was fetched'));
  } finally {
    await opened.value.close();
  }
}

async function onDeclaredTopic(ground: Ground): Promise<void> {
  const topic = 'popped';
  const { run, mqadmin, javaWrites, letters } = subjectOf(ground, CLUSTER, topic);
  await ground.apply(topic, { cluster: CLUSTER, topics: { [topic]: { queues: { 'set-a': 1 } } } });
  await javaWrites(1);
  for (const group of [topic, 'unretried']) await mqadmin(`updateSubGroup -c ${CLUSTER} -g ${group}`);
  await popOne(ground, topic, 'unretried', (one) => one.putAside('', 1));
  await eventually('the letter is listed', async () => (await letters('unretried')).length === 1);
  await assert.rejects(run(`topic dead-letters resend ${topic} unretried --all`), /reads no retry topic/);
  assert.equal((await letters('unretried')).length, 1);

  // The message is given back, so it becomes a dead letter from the group's retry topic.
  await popOne(ground, topic, topic, () => undefined);
  await popOne(ground, topic, topic, (one) => one.putAside('', 2));
  await eventually('the retried letter is listed', async () => (await letters()).length === 1);
  await run(`topic dead-letters resend ${topic} ${topic} --all`);
  await popOne(ground, topic, topic, ({ message, earlierAttempts, acknowledge }) => {
    assert.deepEqual([String(message.body).split(' ')[0], earlierAttempts], [`of-${topic}`, 0]);
    acknowledge();
  });
}

async function stopBindsByRoute(ground: Ground): Promise<void> {
  const topic = 'stopped';
  const { java, mqadmin, javaWrites } = subjectOf(ground, CLUSTER, topic);
  await ground.apply(topic, { cluster: CLUSTER, topics: { [topic]: { queues: { 'set-a': 1 } } } });
  await javaWrites(1);
  assert.match(await ground.pollux(`topic stop-writes ${topic} --for 10m`), /Until then the brokers store/);
  await eventually('a producer with a new route fails', () =>
    java.ask('workload', 'send', topic, 1, '', 0).then(
      () => false,
      () => true,
    ),
  );
  assert.match(await mqadmin(`sendMessage -t ${topic} -p late -b set-a -i 0`), /SEND_OK/);
}

async function closesWithAttributes(ground: Ground): Promise<void> {
  const topic = 'attributed';
  const { mqadmin, javaWrites, backlog } = subjectOf(ground, 'default', topic);
  const apply = (place: string) =>
    ground.apply(topic, {
      topics: { [topic]: { queues: { [place]: 1 } } },
      consumerGroups: { [topic]: { topics: [topic] } },
    });
  await mqadmin(
    `updateTopic -b ${(await ground.rocketmq.master('set-a')).address} -t ${topic} -r 1 -w 1 -a +cleanup.policy=DELETE`,
  );
  await javaWrites(1);
  await apply(PLACES.rocketmq);
  await eventually('the topic is adopted', async () => (await backlog())?.unread === 1);
  await apply(PLACES.streams);
  await eventually('the move has closed the topic', async () => {
    const answer = await ground.redis.admin.call('queueChangeGet', { parameters: { topic } });
    return taken(answer, 'the change').change?.phase === 'draining';
  });
}

async function beyondTheEnd(ground: Ground): Promise<void> {
  const topic = 'overshot';
  const { run, mqadmin, javaWrites, backlog } = subjectOf(ground, 'default', topic);
  const apply = (place: string) =>
    ground.apply(topic, {
      topics: { [topic]: { queues: { [place]: 1 }, order: true } },
      consumerGroups: { [topic]: { topics: [topic] } },
    });
  const change = async () =>
    taken(await ground.redis.admin.call('queueChangeGet', { parameters: { topic } }), 'the change').change;
  await apply(PLACES.rocketmq);
  await javaWrites(3);
  await eventually('the group has a backlog', async () => (await backlog())?.unread === 3);
  const { address } = await ground.rocketmq.master('set-a');
  await mqadmin(`resetOffsetByTime -g ${topic} -t ${topic} -s now -b ${address} -q 0 -o 4`);
  await apply(PLACES.streams);
  await eventually('the move names the offset', async () =>
    /offset 4 is beyond the end/.test(String((await change())?.waitsFor)),
  );
  assert.match(await run(`consumer-group skip ${topic} --to now --topic ${topic}`), /\b3 messages/);
  await eventually('the move ends after the skip', async () => (await change()) === null);
}

export async function behindProxies(ground: Ground): Promise<Check[]> {
  await ground.pollux(
    `external-cluster set ${PLACES.rocketmq} rocketmq --broker-set set-a --address ${ground.proxyAddress}@idc-a --cluster ${CLUSTER}`,
  );
  const what = 'backlog, skip, dead letters, search, resend and rewind behind proxies';
  return Promise.all([
    checked(`${what}: unordered`, () => throughSdk(ground, 'default', 'loose', false)),
    checked(`${what}: ordered`, () => throughSdk(ground, 'default', 'strict', true)),
    checked(`${what}: in the brokers' own cluster`, () => throughSdk(ground, CLUSTER, 'local', false)),
    checked('a POP consumer of a declared topic gets its resent dead letter', () => onDeclaredTopic(ground)),
    checked("a stop of a topic's writes binds producers only through their route", () =>
      stopBindsByRoute(ground),
    ),
    checked('a move closes a topic that has an unchangeable attribute', () => closesWithAttributes(ground)),
    checked('a move waits while an offset is beyond the end of its queue', () => beyondTheEnd(ground)),
  ]);
}
