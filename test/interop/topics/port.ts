/**
 * Every operation of the brokers' port, and every rule for figures, on each kind of broker. The cases are the same for all kinds.
 * Stock clients write beside the SDK and read in a group of their own, and the brokers' tools change things behind the tier's back.
 */
import assert from 'node:assert/strict';
import pLimit from 'p-limit';
import { must } from '../../../src/core/primitives/assert.ts';
import { KINDS } from '../../../src/core/primitives/broker-kinds.ts';
import { Consumer, type Delivery, Producer } from '../../../src/sdk/index.ts';
import { eventually, WAIT_LIMIT_MS } from '../../support/eventually.ts';
import { taken } from '../../support/ground.ts';
import { type Condition, repeatOn } from '../../support/repeat-on.ts';
import { APPLY_TIMED_OUT, NO_RESENT_READER_YET } from '../conditions.ts';
import type { Check } from '../governance/results.ts';
import { CLUSTER } from '../rocketmq/ground.ts';
import { checked, type Ground, PLACES } from './ground.ts';
import { repeated, type Stock, stockClientsOf } from './stock.ts';

/**
 * Limits the concurrent applies. Each has to get the masters' answers before a deadline, which a dozen at once can miss
 * on two cores.
 */
const fewAppliesAtOnce = pLimit(2);

type Search = { text?: string; inBodies?: boolean; fromWallMs?: number; untilWallMs?: number };

const SEARCH_TIMED_OUT: Condition = {
  because: 'a broker did not answer a search in time',
  pattern: /^Error: the search is incomplete \((brokerUnreachable|timedOut|,)+\)/,
};

const SEND_TOO_EARLY: Condition = {
  because: "a send came before a topic's new route had reached the node or the proxy",
  pattern: /"kind":"refused".*"(notPermitted|unknownTopic|noWritableGroup)"/,
};

/** Reads all pages of a message search, and throws if any page reports a problem. */
async function findAll({ redis: { admin } }: Ground, cluster: string, body: Search & { topic: string }) {
  const pageAt = async (cursor: string | undefined) =>
    taken(
      await admin.call('messageSearch', { query: { cluster }, body: { ...body, ...(cursor && { cursor }) } }),
      'the search',
    );
  const pages: Awaited<ReturnType<typeof pageAt>>[] = [];
  for (let cursor: string | null | undefined; cursor !== null; cursor = pages.at(-1)?.next ?? null)
    pages.push(await pageAt(cursor));
  const problems = pages.flatMap((page) => page.problems);
  if (problems.length > 0)
    throw new Error(
      `the search is incomplete (${problems.map(({ code }) => code)}): ${JSON.stringify(problems)}`,
    );
  return {
    messages: pages.flatMap(({ messages }) => messages),
    notes: pages.flatMap(({ notes }) => notes).join(' '),
  };
}

/**
 * Returns the test helpers for one topic of an application. The topic has a consumer group of the same name for stock
 * clients, and a second group for the SDK.
 */
export function subjectOf(ground: Ground, stock: Stock, name: string) {
  const { kind, cluster } = stock;
  const { admin, tier } = ground.redis;
  const topic = `${name}-${kind}`;
  const group = `${topic}-sdk`;
  const client = {
    nodes: tier.urls,
    kafka: ground.kafka.login,
    cluster,
    idc: 'idc-a',
    onEvent: () => undefined,
  };
  const flow = async (consumerGroup = group) =>
    taken(await admin.call('flowGet', { query: { cluster, topic, consumerGroup } }), 'the flow');
  const alert = async (wanted: string, text = topic) =>
    taken(await admin.call('alertList', { query: {} }), 'the alerts').alerts.find(
      (one) => one.name === wanted && one.message.includes(text),
    );
  const run = (line: string) => ground.pollux(`${line} --cluster ${cluster}`);
  return {
    ground,
    stock,
    topic,
    group,
    flow,
    alert,
    run,
    declare(places = stock.places) {
      const topics = { [topic]: { queues: Object.fromEntries(places.map((place) => [place, 1])) } };
      const consumerGroups = {
        [topic]: { topics: [topic] },
        [group]: { topics: [topic], retry: { maxAttempts: 1 } },
      };
      const apply = () => ground.apply(topic, { cluster, topics, consumerGroups });
      return fewAppliesAtOnce(() => repeatOn([APPLY_TIMED_OUT], apply));
    },
    backlogIs: (count: number, consumerGroup = group) =>
      eventually(`${consumerGroup} has a backlog of ${count}`, async () => {
        assert.equal((await flow(consumerGroup)).backlog, count);
        return true;
      }),
    async ownerHears(wanted: string, pattern: RegExp): Promise<string> {
      await eventually(`the alert ${wanted}`, async () => (await alert(wanted)) !== undefined);
      const found = await alert(wanted);
      assert.match(JSON.stringify(found), new RegExp(`team-${topic}`));
      assert.match(found?.message ?? '', pattern);
      return found?.message ?? '';
    },
    resend: (line: string) => repeatOn([NO_RESENT_READER_YET], () => run(line)),
    async send(id: string, sendTimeoutMs = 8_000) {
      const producer = new Producer({ ...client, sendTimeoutMs });
      return producer.send(topic, { id, key: id, body: 'sdk 0' }).finally(() => producer.close());
    },
    /** Runs an SDK consumer until `work` ends. `got` has its deliveries. */
    async consuming(
      fails: (got: readonly Delivery[]) => boolean,
      work: (got: readonly Delivery[]) => Promise<unknown>,
    ): Promise<void> {
      const got: Delivery[] = [];
      const handler = (one: Delivery): void => assert.ok(got.push(one) && !fails(got), 'fails on purpose');
      const consumer = new Consumer({ ...client, topic, consumerGroup: group, handler });
      consumer.start();
      await work(got).finally(() => consumer.close());
    },
    find: (search: Search) =>
      repeatOn([SEARCH_TIMED_OUT], () => findAll(ground, cluster, { ...search, topic })),
  };
}
export type Subject = ReturnType<typeof subjectOf>;

async function sent({ send }: Subject, id: string): Promise<void> {
  await repeatOn([SEND_TOO_EARLY], async () => {
    // Use a long timeout. A send that has timed out may still be stored, so repeating it would spoil the cases' message
    // counts.
    const outcome = await send(id, WAIT_LIMIT_MS / 2);
    assert.equal(outcome.kind, 'acknowledged', JSON.stringify(outcome));
  });
}

/** Declares the topic, and has a stock producer write three messages. */
export async function withThree(subject: Subject, places?: readonly string[]): Promise<void> {
  await subject.declare(places);
  await subject.backlogIs(0);
  await subject.stock.write(subject.topic, 3);
  await subject.backlogIs(3);
}

async function readsAndRepositions(subject: Subject): Promise<void> {
  const { stock, topic, group, flow, backlogIs, consuming, run, find, resend } = subject;
  const beganWallMs = Date.now();
  await withThree(subject);
  await sent(subject, 'mine');
  await backlogIs(4);
  assert.deepEqual([(await flow()).kind, (await flow()).cause], [stock.kind, 'noReader']);
  assert.deepEqual((await stock.read(topic, 4)).sort(), ['sdk', 'stock', 'stock', 'stock']);
  await consuming(
    () => false,
    async (got) => {
      await eventually('the SDK reads all from the first message', async () => got.length === 4);
      await eventually('it is a member', async () => (await flow()).members?.[0]?.idc === 'idc-a');
      await backlogIs(0);
      const [{ id } = assert.fail('the SDK finds its own id')] = (await find({ text: 'mine' })).messages;
      await resend(`message resend ${id} --topic ${topic} --to ${group}`);
      await eventually('the copy arrives', async () => got[4]?.isResent === true);
    },
  );
  assert.deepEqual(
    (await find({ text: '1' })).messages.map(({ content }) => content?.key),
    ['1'],
  );
  assert.ok((await find({})).messages.length >= 4, 'a search without a text reads the newest');
  // Only the SDK's body has this text. A resent copy of that message may be found too.
  const byBody = await find({ text: 'dk 0', inBodies: true });
  assert.deepEqual([...new Set(byBody.messages.map(({ id }) => id))], ['mine']);
  const byKey = await find({ text: 'dk 0' });
  assert.deepEqual(byKey.messages, []);
  assert.match(byKey.notes, /Bodies were not searched/);
  const earlier = await find({ fromWallMs: beganWallMs - 120_000, untilWallMs: beganWallMs - 60_000 });
  assert.deepEqual(earlier.messages, []);
  assert.match(earlier.notes, new RegExp(`has removed nothing of ${topic}`));
  await eventually('the stock group is rewound', async () =>
    /\b[45] messages/.test(await run(`consumer-group rewind ${topic} --to earliest`)),
  );
  await eventually('its backlog is back', async () => (await flow(topic)).backlog >= 4);
  assert.match(await run(`consumer-group skip ${topic} --to now`), /\b[45] messages/);
  await backlogIs(0, topic);
}

async function stopsWrites(subject: Subject): Promise<void> {
  const { stock, topic, run, send, ownerHears, backlogIs } = subject;
  await withThree(subject);
  const limit =
    stock.kind === 'kafka'
      ? (...bytes: number[]) =>
          subject.ground.kafka.java('configure', topic, ['max.message.bytes', ...bytes].join('='))
      : null;
  await limit?.(5_000_000);
  assert.ok((await run(`topic stop-writes ${topic} --for 10m`)).includes(KINDS[stock.kind].reach.stopWrites));
  assert.match(JSON.stringify(await send('refused')), /"refused".*notPermitted/);
  await ownerHears('writesStopped', /resume-writes/);
  // On Streams a plain Redis client can still write, as the command's output has said.
  if (stock.kind === 'streams') await stock.write(topic, 1);
  else await assert.rejects(stock.write(topic, 1));
  await run(`topic resume-writes ${topic}`);
  await sent(subject, 'again');
  await eventually('the stock producer writes again', () => stock.write(topic, 1).then(() => true));
  await backlogIs(stock.kind === 'streams' ? 6 : 5);
  if (limit) assert.equal(await limit(), '5000000');
}

async function findsReopening({
  ground,
  stock,
  topic,
  run,
  declare,
  backlogIs,
  ownerHears,
  alert,
}: Subject): Promise<void> {
  await declare();
  await backlogIs(0);
  await run(`topic stop-writes ${topic} --for 10m`);
  // Reopen the topic periodically, as a tool that manages the brokers does. The leader's first check only closes it.
  const stopReopening = repeated(() => stock.reopen(topic), 5_000);
  await ownerHears('topicNotClosed', /reopened at .* closed it again/).finally(stopReopening);
  const { health, healthWithoutOwners } = taken(await ground.redis.admin.call('status', {}), 'the status');
  assert.deepEqual(
    [health, healthWithoutOwners].map((one) => one?.reasons.join().includes('writesStopped')),
    [true, false],
  );
  await run(`topic resume-writes ${topic}`);
  await eventually('the alert ends with the stop', async () => (await alert('topicNotClosed')) === undefined);
}

async function sendsAndTails(subject: Subject): Promise<void> {
  const { ground, stock, topic, run, backlogIs } = subject;
  const tail = async (body: object) =>
    taken(
      await ground.redis.admin.call('messageTail', {
        parameters: { topic },
        query: { cluster: stock.cluster },
        body,
      }),
      'the tail',
    );
  await withThree(subject);
  const { messages, next: after } = await tail({ last: 2 });
  assert.deepEqual(
    messages.map(({ key }) => key),
    ['1', '2'],
  );
  const [id] = JSON.parse(await run(`topic send ${topic} typed 0 --key k --json`)).ids;
  await backlogIs(4);
  assert.deepEqual(
    (await tail({ after })).messages.map((one) => [one.id, one.key, atob(one.bodyBase64)]),
    [[id, 'k', 'typed 0']],
  );
  assert.deepEqual((await stock.read(topic, 4)).sort(), ['stock', 'stock', 'stock', 'typed']);
}

async function keepsBytes(subject: Subject): Promise<void> {
  const { ground, stock, topic, group, declare, backlogIs, consuming, resend } = subject;
  const body = Buffer.from([0x00, 0xff, 0x80, 0xc3, 0x28]);
  const request = { parameters: { topic, consumerGroup: group }, query: { cluster: stock.cluster } };
  const letters = async () =>
    taken(await ground.redis.admin.call('deadLetterList', request), 'the letters').deadLetters;
  await declare();
  await backlogIs(0);
  await stock.writeBytes(topic, body);
  await consuming(
    (got) => got.length === 1,
    async (got) => {
      await eventually('the letter is listed', async () => (await letters()).length === 1);
      assert.deepEqual(
        (await letters()).map(({ bodyBase64, key }) => [bodyBase64, key]),
        [[body.toString('base64'), '0']],
      );
      await resend(`topic dead-letters resend ${topic} ${group} --all`);
      await eventually('the letter comes again', async () => got.length === 2);
      for (const one of got) assert.deepEqual([one.body, one.key], [body, '0']);
      assert.deepEqual(await letters(), []);
    },
  );
}

/** RocketMQ's stock producer compresses a body of more than 4 KiB. */
async function readsLargeBody({ stock, topic, declare, backlogIs, consuming }: Subject): Promise<void> {
  const body = Buffer.alloc(10_000, 'order');
  await declare();
  await backlogIs(0);
  await stock.writeBytes(topic, body);
  await consuming(
    () => false,
    async (got) => {
      await eventually('the SDK reads the message', async () => got.length > 0);
      assert.deepEqual(got[0]?.body, body);
    },
  );
}

async function findsOvershoot(subject: Subject): Promise<void> {
  const { stock, topic, flow, ownerHears, run, alert } = subject;
  await withThree(subject);
  await must(stock.overshoot, 'only such kinds are tried')(topic);
  await ownerHears('offsetBeyondEnd', /consumer-group rewind/);
  await eventually('the flow shows it', async () => {
    const { backlog, queues } = await flow(topic);
    assert.deepEqual([backlog, queues.at(-1)?.cause], [3, 'stuck']);
    return true;
  });
  await run(`consumer-group rewind ${topic} --to earliest`);
  await eventually('the alert is cleared', async () => (await alert('offsetBeyondEnd')) === undefined);
}

async function findsDeletion(subject: Subject): Promise<void> {
  await withThree(subject);
  await subject.stock.wipe(subject.topic);
  await subject.ownerHears('messagesVanished', /with 3 messages/);
}

async function findsMoreQueues(subject: Subject): Promise<void> {
  const { stock, topic, ownerHears, alert, ground } = subject;
  await withThree(subject);
  await stock.addQueues(topic);
  const [, command = ''] =
    /: pollux (topic set .*)$/.exec(await ownerHears(stock.mismatchAlert, /--queues \S+=3/)) ?? [];
  await ground.pollux(`${command} --no-wait`);
  await eventually(
    'the command of the alert clears it',
    async () => (await alert(stock.mismatchAlert)) === undefined,
  );
}

async function warnsOfOldMessages({ stock, topic, run }: Subject): Promise<void> {
  await stock.create(topic);
  // A broker set has one shared sample of all its topics, which may be older than this message.
  if (stock.kind === 'rocketmq')
    await eventually('the message is sampled', async () =>
      /"messages":1\b/.test(await run(`topic retention ${topic} --json`)),
    );
  // RocketMQ refuses fewer read queues than its brokers hold.
  const queues = { streams: '4', rocketmq: '3/1', kafka: '1' }[stock.kind];
  const said = await run(`topic add ${topic} --queues ${stock.places.at(-1)}=${queues}`);
  assert.match(said, /warning: .* holds 1 message from before this declaration/);
  if (stock.kind === 'kafka') assert.match(said, /the brokers hold 3 queues of .*, and 1 /);
}

/** Only RocketMQ's brokers can pause a stock consumer. */
async function claimsNoPause(subject: Subject): Promise<void> {
  const { stock, topic, group, flow, run } = subject;
  await withThree(subject);
  const leave = await stock.join(topic);
  try {
    await eventually('the stock consumer is a member', async () => (await flow(topic)).members?.length === 1);
    const ofStock = run(`consumer-group pause ${topic} --wait`);
    const ofNobody = run(`consumer-group pause ${group} --wait`);
    ofStock.catch(() => undefined);
    assert.match(await ofNobody, /it has stopped no handler/);
    if (stock.kind === 'rocketmq') {
      await eventually('the brokers hold the group', async () => (await flow(topic)).cause === 'paused');
      return;
    }
    await assert.rejects(ofStock, /does not stop consumers without the SDK: stock/);
    assert.deepEqual([(await flow(topic)).cause === 'paused', (await flow()).cause], [false, 'noReader']);
  } finally {
    await leave();
  }
}

async function seesOwnBlindness(subject: Subject, other: Subject): Promise<void> {
  const { stock, topic, flow, alert, run } = subject;
  const end = await stock.blind(topic);
  try {
    const blindAbout = stock.kind === 'rocketmq' ? 'set-b' : topic;
    await eventually(
      `the alert ${stock.blindAlert}`,
      async () => (await alert(stock.blindAlert, blindAbout)) !== undefined,
    );
    await eventually('the flow shows its age', () =>
      run(`flows ${topic}`).then(
        () => false,
        (error: unknown) => /SAMPLED[\s\S]* 3 .* ago/.test(String(error)) || assert.fail(String(error)),
      ),
    );
    const { backlog, queues } = await flow();
    assert.deepEqual([backlog, queues.at(-1)?.cause], [3, 'unknown']);
    await stock.write(other.topic, 1);
    await other.backlogIs(4);
    // On RocketMQ the whole broker set is frozen, which is reported for all topics of the cluster. On the other kinds
    // only one topic is unreadable, which must not be reported for another.
    if (stock.kind !== 'rocketmq')
      assert.doesNotMatch(await run(`flows ${other.topic}`).catch(String), /cannot be sampled/);
  } finally {
    await end();
  }
}

/** Declares a topic with an attribute that the master refuses, and checks that another team's apply still succeeds. */
export async function refusedTopicStopsNoOther(ground: Ground): Promise<void> {
  const topics = { unfit: { queues: { 'set-a': 1 }, attributes: { 'message.type': 'NONSENSE' } } };
  await assert.rejects(ground.apply('unfit', { cluster: CLUSTER, topics }), /Topic unfit/);
  await ground.apply('fit', { cluster: CLUSTER, topics: { fit: { queues: { 'set-a': 1 } } } });
  await ground.pollux(`topic remove unfit --force --cluster ${CLUSTER}`);
}

export async function probesAll({ redis: { admin } }: Ground): Promise<void> {
  await eventually('probe messages from both IDCs reach every kind', async () => {
    const { groups } = taken(await admin.call('inspectionGet', { query: {} }), 'the inspection');
    const reached = groups.filter(
      ({ probes }) => probes.filter(({ tookMs }) => tookMs !== null).length === 2,
    );
    assert.deepEqual(reached.map(({ group }) => group).sort(), [
      PLACES.kafka,
      PLACES.streams,
      'set-a',
      'set-b',
    ]);
    return true;
  });
}

/** The cases that run on every kind of broker. Each key is the prefix of the names of the case's topics. */
export const PORT_CASES: Readonly<
  Record<string, readonly [what: string, (subject: Subject) => Promise<void>]>
> = {
  read: ['provision, sample, members, search, resend, rewind and skip', readsAndRepositions],
  stop: ["a topic's writes are stopped as far as the command says, and resumed", stopsWrites],
  undone: ['a stop that somebody undoes at the brokers reaches the owner', findsReopening],
  typed: ['a typed message reaches stock consumers, and a tail shows theirs', sendsAndTails],
  bytes: ['bytes stay bytes through a dead letter and its resend', keepsBytes],
  packed: ['a body that its producer has compressed reaches the handler as it was sent', readsLargeBody],
  beyond: ['an offset beyond the end reaches the owner', findsOvershoot],
  wiped: ['the deletion of unread messages reaches the owner', findsDeletion],
  grown: ['more queues than declared reach the owner, with the command that helps', findsMoreQueues],
  anew: ['a new declaration is held against what the brokers have', warnsOfOldMessages],
  pause: ['a pause claims only what it has stopped', claimsNoPause],
};

const titled = ({ kind }: Stock, what: string): string => `${KINDS[kind].title}: ${what}`;

/**
 * Checks what the tier reports when it cannot sample a topic. This runs alone, because a frozen broker would hold up
 * the other cases.
 */
export async function tryBlindness(ground: Ground): Promise<Check[]> {
  const blinded = stockClientsOf(ground).map(
    (stock) => [subjectOf(ground, stock, 'blind'), subjectOf(ground, stock, 'seen')] as const,
  );
  await Promise.all(
    blinded.flatMap(([subject, other]) => [
      withThree(subject),
      withThree(other, other.stock.places.slice(0, 1)),
    ]),
  );
  return Promise.all(
    blinded.map(([subject, other]) =>
      checked(titled(subject.stock, 'being blind is an alert, shows the age, and hides no other topic'), () =>
        seesOwnBlindness(subject, other),
      ),
    ),
  );
}

/** The SDK's consumer groups on a broker set need a proxy in that set's cluster. `close` removes the declaration. */
export async function declareProxy(ground: Ground) {
  await ground.pollux(
    `external-cluster set proxies rocketmq --address ${ground.proxyAddress}@idc-a --cluster ${CLUSTER}`,
  );
  return {
    ground,
    stocks: stockClientsOf(ground),
    close: () => ground.pollux(`external-cluster remove proxies --cluster ${CLUSTER}`),
  };
}
