/** Dead letters come back to their own consumer group, and nothing about that disturbs other members or groups. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { encodeLetter, originalOf } from '../../../../src/governance/brokers/kafka/client/letters.ts';
import {
  deadLetterTopic,
  resentGroup,
  resentTopic,
} from '../../../../src/governance/brokers/kafka/client/records.ts';
import { deadLettersLink } from '../../../../src/reports/places.ts';
import { Consumer, type Delivery } from '../../../../src/sdk/index.ts';
import { startBrowser } from '../../../support/browser.ts';
import { signedInUser } from '../../../support/console-user.ts';
import { eventually } from '../../../support/eventually.ts';
import { post, receive, startGateway } from '../../../support/gateway.ts';
import { taken } from '../../../support/ground.ts';
import { type Condition, repeatOn } from '../../../support/repeat-on.ts';
import { PLACES } from '../ground.ts';
import { sendAsSuperUser } from './other-programs.ts';
import { resentReadersAre } from './reader.ts';
import { type Cases, keys, type Stage } from './stage.ts';

/**
 * A resend that fails in this way is safe to repeat, because a failure after the first write has another refusal code.
 */
const LOGIN_TIMED_OUT: Condition = {
  because: 'Kafka did not answer a node in time, before anything was resent',
  pattern: /brokerUnreachable.*timed out/,
};

type MemberOptions = {
  readonly group?: string;
  readonly topics?: string[];
  readonly handle?: (delivery: Delivery) => unknown;
};

/** Unless it is given `handle`, a member fails on every message that is not resent. */
function startMember({ topic, where }: Stage, options: MemberOptions) {
  const { group = topic, topics = [topic] } = options;
  const handle = options.handle ?? (({ isResent }: Delivery) => assert.ok(isResent, 'fails on purpose'));
  const got: Delivery[] = [];
  const brokerProblems: string[] = [];
  const consumer = new Consumer({
    ...where,
    topics,
    consumerGroup: group,
    async handler(delivery) {
      got.push(delivery);
      await handle(delivery);
    },
    onEvent(event) {
      if (event.type === 'problem' && event.code === 'brokerRefused') brokerProblems.push(event.detail);
    },
  });
  consumer.start();
  const copies = () => got.filter(({ isResent }) => isResent);
  return {
    got,
    copies,
    brokerProblems,
    getsCopies: (count: number) =>
      eventually(`${count} copies arrive`, async () => (copies().length === count ? copies() : null)),
    close: () => consumer.close(100),
  };
}

function toolsOf(stage: Stage, closers: (() => unknown)[]) {
  const { ground, admin, topic } = stage;
  const parameters = { topic, consumerGroup: topic };
  const letters = async (of: typeof parameters) => {
    const { deadLetters, problems } = taken(
      await admin.call('deadLetterList', { parameters: of }),
      'the letters',
    );
    assert.equal(problems.length, 0, JSON.stringify(problems));
    return deadLetters;
  };
  return {
    ...stage,
    atEnd: (close: () => unknown) => closers.push(close),
    member(options: MemberOptions = {}) {
      const member = startMember(stage, options);
      closers.push(member.close);
      return member;
    },
    lettersAre: (count: number, of = parameters) =>
      eventually(`${count} dead letters are listed`, async () => {
        const deadLetters = await letters(of);
        assert.equal(deadLetters.length, count);
        return deadLetters;
      }),
    readersAre: (count: number) => resentReadersAre(ground, topic, topic, count),
    /** Resends or drops the dead letters with these ids, or all of them, and returns their number. */
    settle: (verb: 'resend' | 'drop', ids?: string[], of = parameters) =>
      repeatOn([LOGIN_TIMED_OUT], async () => {
        const body = { ids: ids ?? (await letters(of)).map(({ id }) => id) };
        const endpoint = verb === 'resend' ? 'deadLetterResend' : 'deadLetterDrop';
        return taken(await admin.call(endpoint, { parameters: of, body }), `the ${verb}`).count;
      }),
  };
}
type Tools = ReturnType<typeof toolsOf>;

const withTools = (work: (tools: Tools) => Promise<void>) => async (stage: Stage) => {
  const closers: (() => unknown)[] = [];
  await work(toolsOf(stage, closers)).finally(() => Promise.all(closers.map((close) => close())));
};

const idsOf = (letters: readonly { readonly id: string }[]): string[] => letters.map(({ id }) => id);

const contentOf = ({ id, topic, queue, bornWallMs, properties, record }: Delivery) => [
  id,
  topic,
  queue,
  bornWallMs,
  properties,
  record?.key,
  record?.value,
  record?.headers,
];

async function comesBack(tools: Tools): Promise<void> {
  const { ground, admin, topic, java, member, lettersAre, readersAre, settle, find } = tools;
  await ground.pollux(`consumer-group add bystander --topic ${topic}`);
  const bystander = member({ group: 'bystander', handle: () => undefined });
  const first = member();
  await java('send-hex', 'ff00', 'fe41', '00ff80');
  await java('send', 'dropped');
  await java('send-hex', '61', '62', '-');
  const dropped = (await lettersAre(3)).find(({ key }) => key === 'dropped') ?? assert.fail('not listed');
  await readersAre(1);
  assert.equal(await settle('drop', [dropped.id]), 1);
  const kept = await lettersAre(2);
  await assert.rejects(settle('resend', idsOf([...kept, dropped])), /unknownDeadLetter/);
  assert.equal(await settle('resend'), 2);
  const originals = first.got.slice(0, 3).filter(({ key }) => key !== 'dropped');
  assert.deepEqual((await first.getsCopies(2)).map(contentOf), originals.map(contentOf));
  await lettersAre(0);
  assert.match(
    (await find({ text: 'dropped' })).messages
      .flatMap((one) => one.deliveries.map(({ note }) => note))
      .join(),
    /resent or dropped/,
  );

  // A new member must not get the earlier copies again, but only what is resent from now on.
  await first.close();
  const second = member();
  await readersAre(1);
  await ground.pollux(`message resend ${dropped.messageId} --topic ${topic} --to ${topic}`);
  await second.getsCopies(1);
  await eventually('the figures know only the two groups, and nothing is left', async () => {
    const { flows } = taken(await admin.call('flowList', { query: { topic } }), 'the flows');
    assert.deepEqual(
      flows.map((one) => `${one.backlog} ${one.deadLetters}`),
      ['0 0', '0 0'],
    );
    return true;
  });
  assert.deepEqual(
    second.got.map(({ key }) => key),
    ['dropped'],
  );
  assert.deepEqual([bystander.got.length, await java('written'), await java('lag')], [3, '3', '0']);
  const unowned = taken(await admin.call('unownedList', { query: {} }), 'the list');
  assert.ok(!JSON.stringify(unowned).includes(resentTopic(topic)));
}

async function twoTopics({
  ground,
  topic,
  java,
  member,
  lettersAre,
  readersAre,
  settle,
}: Tools): Promise<void> {
  const other = { topic: `${topic}-too`, consumerGroup: topic };
  await ground.pollux(`topic add ${other.topic} --queues ${PLACES.kafka}=1`);
  await ground.pollux(`consumer-group set ${topic} --topic ${topic} --topic ${other.topic}`);
  const { copies } = member({ topics: [topic, other.topic], handle: () => assert.fail('always') });
  await readersAre(1);
  await resentReadersAre(ground, topic, other.topic, 1);
  await java('send', 'mine');
  await ground.kafka.java('send', other.topic, ...keys(3));
  await lettersAre(3, other);
  const [before] = await lettersAre(1);
  await assert.rejects(settle('drop', [String(before?.id)], other), /unknownDeadLetter/);
  assert.equal(
    await ground.pollux(`topic dead-letters resend ${topic} ${topic} --all`),
    'resent 1 dead letter\n',
  );
  const [again] = await lettersAre(1);
  assert.notEqual(again?.id, before?.id);
  assert.deepEqual([again?.messageId, again?.properties], [before?.messageId, '{}']);
  await lettersAre(3, other);
  assert.deepEqual(
    copies().map((one) => `${one.topic} ${one.key}`),
    [`${topic} mine`],
  );
}

/** A dead letter or a resent copy of `origin`, for a stock producer. */
function letterOf(origin: string, offset: number) {
  const record = { key: null, value: Buffer.from('job'), headers: [], offset, wallMs: Date.now() };
  const { headers } = encodeLetter(originalOf(origin, 0, record));
  return {
    value: record.value,
    headers: new Map(headers.map(([name, bytes]) => [Buffer.from(name), bytes ?? Buffer.alloc(0)])),
  };
}

async function interleaved({
  ground,
  topic,
  member,
  lettersAre,
  readersAre,
  settle,
  admin,
}: Tools): Promise<void> {
  const letters = Array.from({ length: 1_200 }, (_, at) => letterOf(at % 2 === 0 ? topic : 'another', at));
  await sendAsSuperUser(
    ground.kafka,
    letters.map((one) => ({ ...one, topic: deadLetterTopic(topic) })),
  );
  const { getsCopies } = member();
  await readersAre(1);
  const firstPage = idsOf(await lettersAre(50));
  assert.deepEqual(await Promise.all(firstPage.slice(0, 3).map((id) => settle('resend', [id]))), [1, 1, 1]);
  assert.match(await ground.pollux(`topic dead-letters resend ${topic} ${topic} --all`), /^resent 597 /);
  assert.equal(new Set(idsOf(await getsCopies(600))).size, 600);
  const left = taken(
    await admin.call('deadLetterList', { parameters: { topic, consumerGroup: topic } }),
    'the list',
  );
  assert.deepEqual([left.deadLetters, left.total], [[], 600]);
}

async function unreadCopy({ ground, topic, member, ownerHears, alert }: Tools): Promise<void> {
  const timestamp = BigInt(Date.now() - 3_600_000);
  await sendAsSuperUser(ground.kafka, [{ ...letterOf(topic, 0), topic: resentTopic(topic), timestamp }]);
  await ownerHears('resendsUnread', /has unfinished messages/);
  await member().getsCopies(1);
  await eventually('the alert is cleared', async () => (await alert('resendsUnread')) === undefined);
}

const besideStock =
  (protocol: string) =>
  async ({ java, member, lettersAre, readersAre, settle }: Tools) => {
    const assigned = (sizes: string) =>
      eventually(`the members hold ${sizes} partitions`, async () => (await java('assigned')) === sizes);
    const failing = member();
    await java('spread', 'early', 1);
    await lettersAre(2);
    await readersAre(1);
    await eventually('the letters are committed', async () => (await java('lag')) === '0');
    await failing.close();
    const running = java('join', protocol, 'commits').catch(String);
    await assigned('2');
    await assert.rejects(settle('resend'), /nothing was sent. Only the SDK and the gateway/);

    // One of the two dead letters came from the partition that the stock member now holds. The SDK's member has to get
    // both.
    const { getsCopies } = member({ handle: () => undefined });
    await assigned('1,1');
    await readersAre(1);
    await settle('resend');
    assert.deepEqual((await getsCopies(2)).map(({ queue }) => queue).sort(), [0, 1]);
    await java('spread', 'late', 1);
    await eventually('both members have committed', async () => (await java('lag')) === '0');
    await java('leave');
    assert.match(await running, /^late\d0$/);
  };

async function withoutRights({
  ground,
  admin,
  topic,
  java,
  member,
  lettersAre,
  settle,
}: Tools): Promise<void> {
  const denials = [
    ['no-topic', resentTopic('no-topic'), 'pollux topic Create', /lacks the ACL Create on topic no-topic\./],
    ['no-read', resentTopic('no-read'), 'app topic Read', /ACL Read on topic no-read\.pollux-resent/],
    ['no-join', resentGroup('no-join', topic), 'app group Read', /on group no-join\.pollux-resent~/],
  ] as const;
  await java('send', 'bad');
  for (const [group, resource, acl, refusal] of denials) {
    const of = { topic, consumerGroup: group };
    await ground.kafka.java('deny', resource, acl);
    const body = { name: group, topics: [topic], retry: { maxAttempts: 1 } };
    taken(await admin.call('consumerGroupAdd', { body }), group);
    const { brokerProblems, getsCopies, close } = member({ group });
    const ids = idsOf(await lettersAre(1, of));
    await assert.rejects(settle('resend', ids, of), refusal);
    if (group === 'no-topic') {
      await ground.kafka.java('create', resource, 1, 1);
      await resentReadersAre(ground, group, topic, 1);
      await settle('resend', ids, of);
      await getsCopies(1);
    } else assert.equal(await settle('drop', ids, of), 1);
    assert.deepEqual(brokerProblems, []);
    await close();
  }
}

async function largeRecords({
  ground,
  topic,
  java,
  member,
  lettersAre,
  readersAre,
  settle,
}: Tools): Promise<void> {
  const limitOfLetters = (group: string) =>
    ground.kafka.java('configure', deadLetterTopic(group), 'max.message.bytes');
  await ground.kafka.java('configure', deadLetterTopic(topic), 'max.message.bytes=1000000');
  await java('configure', 'max.message.bytes=4000000');
  await ground.pollux(`consumer-group add roomy --topic ${topic}`);
  await eventually(
    "pollux's own limit follows the topic's",
    async () => Number(await limitOfLetters('roomy')) > 4_000_000,
  );
  assert.equal(await limitOfLetters(topic), '1000000');
  await java('send-large', 'expired', 1_500_000, 'random');
  const digests = [
    await java('send-large', 'packed', 5_000_000, 'zeros'),
    await java('send-large', 'cut', 3_000_000, 'random'),
  ];
  const { getsCopies } = member();
  await eventually('the partition goes on', async () => (await java('committed')) === '3');
  const letters = await lettersAre(3);
  assert.deepEqual(
    letters.flatMap(({ key, reason }) => (/only the beginning/.test(reason) ? key : [])).sort(),
    ['cut', 'expired'],
  );
  await java('remove-before', 2);
  await readersAre(1);
  await assert.rejects(settle('resend'), /no longer has the whole/);
  await settle('drop', idsOf(letters.filter(({ key }) => key === 'expired')));
  await settle('resend');
  assert.deepEqual(
    (await getsCopies(2)).map(({ body }) => hash('md5', body).slice(0, 8)).sort(),
    digests.sort(),
  );
}

async function movesAway({
  ground,
  admin,
  topic,
  java,
  member,
  lettersAre,
  readersAre,
  settle,
}: Tools): Promise<void> {
  const change = async () =>
    taken(await admin.call('queueChangeGet', { parameters: { topic } }), 'the change').change;
  const stuck = member({
    handle: ({ isResent }) => (isResent ? new Promise(() => undefined) : assert.fail('first')),
  });
  await java('send', ...keys(2));
  const [letter] = await lettersAre(2);
  await readersAre(1);
  await settle('resend', [String(letter?.id)]);
  await stuck.getsCopies(1);
  assert.match(
    await ground.pollux(`topic move ${topic} --to ${PLACES.streams} --plan`),
    /dead letters of \S+ which stay behind/,
  );
  await ground.pollux(`topic move ${topic} --to ${PLACES.streams} --no-wait`);
  await eventually('the move waits for the copy', async () =>
    /its resent messages/.test(String((await change())?.waitsFor)),
  );
  await assert.rejects(settle('resend'), /is moving away from/);
  await stuck.close();
  const [copy] = await member().getsCopies(1);
  assert.equal(copy?.id, letter?.messageId);
  await eventually('the move ends', async () => (await change()) === null);
}

async function consoleAndGateway({
  ground,
  topic,
  java,
  lettersAre,
  readersAre,
  atEnd,
}: Tools): Promise<void> {
  const { tier } = ground.redis;
  const gateway = await startGateway(tier, '--brokers-file', ground.kafka.brokersFile);
  atEnd(() => gateway.process.kill());
  const [{ httpUrl }] = tier.nodes;
  const browser = await startBrowser(new URL(httpUrl).hostname);
  atEnd(() => browser.close());
  const { visit, click, confirm } = await signedInUser(browser, httpUrl, tier.token);
  const url = `${gateway.url}/v1/topics/${topic}/consumer-groups/${topic}`;
  const failOnNext = async () => {
    const message = await eventually(
      'the gateway delivers',
      async () => (await receive(url, tier.token, {}))[0] ?? null,
    );
    assert.equal((await post(`${url}/give-back`, tier.token, { receipts: [message.receipt] })).status, 200);
    return message;
  };
  const settleInConsole = async (verb: string, result: string): Promise<void> => {
    await lettersAre(1);
    await visit('#/consumers', topic);
    await visit(
      deadLettersLink({ cluster: 'default', topic, consumerGroup: topic }),
      /1 dead letter.*after 1 attempt/,
    );
    await click('Select these 1');
    await click(`${verb}…`);
    await confirm(verb, `dead-letters ${verb.toLowerCase()}`, result);
  };
  await java('send', 'order-4711');
  const first = await failOnNext();
  const [copy] = await Promise.all([
    failOnNext(),
    readersAre(1).then(() => settleInConsole('Resend', 'Resent 1 of 1')),
  ]);
  assert.deepEqual([copy.id, copy.body, copy.isResent], [first.id, 'order-4711', true]);
  await settleInConsole('Drop', 'Dropped 1 of 1');
  await lettersAre(0);
}

export const RESEND_CASES: Cases = {
  back: [
    'letters are resent with their ids and bytes, or dropped, and no other group sees them',
    1,
    withTools(comesBack),
  ],
  both: ["a copy belongs to one of its group's topics, and can fail again", 1, withTools(twoTopics)],
  mixed: [
    'letters among those of another topic are resent at the same time, and all at once',
    1,
    withTools(interleaved),
  ],
  unread: ['a copy that nobody reads reaches the owner', 1, withTools(unreadCopy)],
  classic: ['a stock member gets no copy, and hides none', 2, withTools(besideStock('classic'))],
  modern: ["nor does one with Kafka 4's group protocol", 2, withTools(besideStock('consumer'))],
  denied: ['a missing topic or ACL refuses the resend, and stops no consumer', 1, withTools(withoutRights)],
  large: [
    'a record that is too large for a letter holds no partition, and comes back whole',
    1,
    withTools(largeRecords),
  ],
  leaving: ['a move waits for a copy, which outlasts its first reader', 1, withTools(movesAway)],
  clicked: ["the console resends to the gateway's caller, and drops", 1, withTools(consoleAndGateway)],
};
