/** `pollux topic plan-allocation`: who would read which queues. Nothing is stored. */

import { readFileSync } from 'node:fs';
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { AllocationPlanAnswer } from '../../contract/allocation-plan.ts';
import { STOCK_STRATEGIES, TOPIC_NEAR_RULES } from '../../contract/choices.ts';
import type { RocketmqTopicAnswer } from '../../contract/rocketmq-topics.ts';
import type { StreamPlanAnswer } from '../../contract/sessions.ts';
import { counted, runsText } from '../../core/primitives/figure-text.ts';
import { decodeText, UNDECODED, UNDECODED_BYTES } from '../../core/primitives/saved-text.ts';
import { isRefusedWith, orFail } from '../ask.ts';
import { collect, readMember } from '../option-values.ts';
import { done, EXIT, failed, failureOutcome, type Outcome } from '../outcome.ts';
import type { Complete, Invocation, OptionsOf } from '../register.ts';
import { facts, oneLine, type Paint, section, table } from '../terminal.ts';
import { countText, yesNo } from '../words.ts';
import { onTopic } from './rocketmq-topic.ts';

/** Formats queue numbers by broker group or broker set, such as `orders-a: 0-3 7; orders-b: 0`. */
function queuesText(queues: readonly { readonly holder: string; readonly queue: number }[]): string {
  const numbersOf = new Map<string, number[]>();
  for (const { holder, queue } of queues) {
    const numbers = numbersOf.get(holder);
    if (numbers === undefined) numbersOf.set(holder, [queue]);
    else numbers.push(queue);
  }
  return [...numbersOf].map(([holder, numbers]) => `${holder}: ${runsText(numbers)}`).join('; ');
}

type Queues = StreamPlanAnswer['queues'][number][];

const runs = (queues: Queues): string =>
  queuesText(queues.map(({ group, queue }) => ({ holder: group, queue })));

/**
 * A RocketMQ consumer as `--consumers` lists it: `CLIENT-ID@IDC`, or `CLIENT-ID@` if its IDC is unknown. Client ids
 * contain an @ themselves (`10.1.0.5@4711#1`), so the last @ is the separator. The suffix `:zone` means that the
 * consumer runs in RocketMQ's zone mode. Entries are separated by commas, or in a file by lines.
 */
type ListedConsumer = {
  readonly clientId: string;
  readonly idc: string | null;
  readonly zoneMode: boolean;
};

const FORM = 'CLIENT-ID@IDC or CLIENT-ID@IDC:zone';

function readConsumer(text: string): ListedConsumer {
  const match = /^(\S+)@([A-Za-z0-9._-]*)(:zone)?$/.exec(text);
  if (match === null) throw new InvalidArgumentError(`'${text}' is not of the form ${FORM}.`);
  const [, clientId = '', idc = '', zone] = match;
  return { clientId, idc: idc === '' ? null : idc, zoneMode: zone !== undefined };
}

/** Parses `--consumers`: a list, or the name of a file if the text has no @. An unreadable file is a usage error. */
function readConsumers(text: string): readonly ListedConsumer[] {
  if (text.includes('@')) return text.split(',').map(readConsumer);
  let lines: readonly string[];
  try {
    lines = decodeText(readFileSync(text)).split('\n');
  } catch (error) {
    throw new InvalidArgumentError(
      `'${text}' is no list of ${FORM}, and no file: ${error instanceof Error ? error.message : String(error)}.`,
    );
  }
  const entries = lines.map((line) => line.trim()).filter((line) => line !== '' && !line.startsWith('#'));
  if (entries.some((entry) => UNDECODED.test(entry)))
    throw new InvalidArgumentError(`${text} has ${UNDECODED_BYTES}.`);
  return entries.map(readConsumer);
}

const NEARBY = 'MACHINE_ROOM_NEARBY';

type Strategy = (typeof STOCK_STRATEGIES)[number];

/** Accepts RocketMQ's own strategy names. A bare MACHINE_ROOM_NEARBY means AVG as its inner strategy. */
function readStrategy(text: string): Strategy {
  const known = STOCK_STRATEGIES.find((one) => one === (text === NEARBY ? `${NEARBY}-AVG` : text));
  if (known !== undefined) return known;
  throw new InvalidArgumentError(`Known are ${STOCK_STRATEGIES.join(', ')}.`);
}

type BrokerIdc = { readonly set: string; readonly idc: string };

/** Parses `BROKER-SET=IDC`. It splits at the last `=`, because a brokerName may contain one and an IDC cannot. */
function readBrokerIdc(text: string): BrokerIdc {
  const at = text.lastIndexOf('=');
  if (at < 1 || at === text.length - 1)
    throw new InvalidArgumentError(`'${text}' is not of the form BROKER-SET=IDC.`);
  return { set: text.slice(0, at), idc: text.slice(at + 1) };
}

const planCommand = (command: Command) =>
  command
    .argument('<topic>')
    .option(
      '--consumers <list|file>',
      'consumers as CLIENT-ID@IDC, separated by commas, or a file with one per line; append :zone for a consumer in zone mode',
      readConsumers,
    )
    .option('--consumer-group <name>', 'start from the current members of this consumer group')
    .option('--join <member@idc>', 'assume that this member joins, repeatable', collect(readMember))
    .option('--leave <member>', 'assume that this member leaves, repeatable', collect(String))
    .option('--leave-idc <idc>', 'assume that all members in this IDC leave, repeatable', collect(String))
    .option(
      '--library',
      "RocketMQ: assume that all consumers use pollux's Java library (default: each consumer's client id tells whether it does)",
    )
    .option(
      '--strategy <name>',
      "RocketMQ: the allocation strategy of the consumers that do not use pollux's Java library",
      readStrategy,
      'AVG',
    )
    .addOption(
      new Option(
        '--near <rule>',
        "RocketMQ: assume that the topic has this rule of 'topic near' (default: its current rule)",
      ).choices(TOPIC_NEAR_RULES),
    )
    .option('--zone-mode', 'RocketMQ: assume that all consumers run with rocketmq.zone.mode=true')
    .option(
      '--broker-idc <set=idc>',
      `for the strategy ${NEARBY}: the IDC that the consumers' resolver gives a broker set, repeatable (default: the IDC of its master)`,
      collect(readBrokerIdc),
    )
    .option(
      '--consumer-idc <idc>',
      "for the strategy MACHINE_ROOM: an IDC whose queues the consumers read, repeatable (default: each consumer's own IDC)",
      collect((text: string) => text),
    );

type PlanOptions = OptionsOf<typeof planCommand>;

/**
 * `pollux topic plan-allocation`. For Streams: which queues would move if members came or went. For RocketMQ: which
 * queues its built-in strategies would give each consumer, given the route that pollux serves to that consumer, and
 * which queues would have no reader or several.
 */
export const planAllocation: Complete = (command, register) =>
  register(planCommand(command), (invocation, { positionals: [topic], options }) => {
    return invocation.progress.during(
      `planning the allocation of ${topic}`,
      planTopic(invocation, topic, options),
    );
  });

/** Requests the allocation plan of a RocketMQ topic for these consumers. */
function askForRocketmqPlan(
  { client }: Invocation,
  topic: string,
  consumers: readonly ListedConsumer[],
  options: PlanOptions,
) {
  const { strategy, near, zoneMode = false, library, brokerIdc = [], consumerIdc, consumerGroup } = options;
  return client.call('allocationPlan', {
    body: {
      topic,
      strategy,
      near,
      consumerGroup,
      consumerIdcs: consumerIdc,
      rooms: brokerIdc,
      consumers: consumers.map((one) => ({
        ...one,
        zoneMode: zoneMode || one.zoneMode,
        usesLibrary: library,
      })),
    },
  });
}

/**
 * Plans the allocation for a RocketMQ consumer group. Its members are those that the master brokers report, unless
 * `--consumers` lists others.
 */
async function planRocketmqGroup(
  invocation: Invocation,
  topic: RocketmqTopicAnswer,
  options: PlanOptions,
): Promise<Outcome> {
  const { consumerGroup, join = [], leave = [], leaveIdc = [] } = options;
  const query = { cluster: topic.queues[0]?.cluster ?? undefined, consumerGroup };
  const list =
    options.consumers === undefined && consumerGroup !== undefined
      ? await invocation.client.call('clientList', { query })
      : null;
  if (list?.ok === false) return failureOutcome(list.failure);
  const { clients = [], problems: [problem] = [] } = list?.value ?? {};
  if (problem !== undefined)
    return failed('outcomeUnknown', `the members of ${consumerGroup} are not known: ${problem.message}`);
  const running = clients.flatMap(({ kind, session, idc }) =>
    kind === 'rocketmq' ? { clientId: session ?? '', idc, zoneMode: false } : [],
  );
  const present = options.consumers ?? running;
  const members = [
    ...present,
    ...join.map(({ member, idc }) => ({ clientId: member, idc, zoneMode: false })),
  ];
  const unknown = leave.find((name) => !members.some(({ clientId }) => clientId === name));
  if (unknown !== undefined)
    return failed('usage', `${unknown} is no member; 'pollux topic clients' lists their client ids`);
  const staying = members.filter(
    ({ clientId, idc }) => !leave.includes(clientId) && !leaveIdc.includes(idc ?? ''),
  );
  const plan = orFail(await askForRocketmqPlan(invocation, topic.name, staying, options));
  return planOutcome(invocation.paint, plan);
}

async function planTopic(invocation: Invocation, topic: string, options: PlanOptions): Promise<Outcome> {
  const { client, cluster, paint } = invocation;
  const { consumers, consumerGroup, join, leave, leaveIdc, strategy, ...ofRocketmq } = options;
  if ((consumers ?? consumerGroup ?? join) === undefined)
    return failed('usage', 'name the consumers with --consumers, or their group with --consumer-group');
  const isBareList = consumers !== undefined && (consumerGroup ?? join ?? leave ?? leaveIdc) === undefined;
  // If `--consumers` alone names the members, a RocketMQ topic of this name comes first.
  const stock = isBareList ? await askForRocketmqPlan(invocation, topic, consumers, options) : null;
  if (stock?.ok) return planOutcome(paint, stock.value);
  if (stock !== null && !isRefusedWith(stock.failure, 'unknownTopic')) return failureOutcome(stock.failure);
  const members = consumers?.map(({ clientId, idc }) => ({ member: clientId, idc }));
  const body = { topic, consumerGroup, members, join, leave, leaveIdcs: leaveIdc };
  const answer = await client.call('streamPlan', { query: { cluster }, body });
  if (
    stock !== null &&
    !answer.ok &&
    !(await client.call('topicGet', { parameters: { topic }, query: { cluster } })).ok
  )
    return failureOutcome(stock.failure);
  return onTopic(invocation, topic, answer, {
    rocketmq: (found) => planRocketmqGroup(invocation, found, options),
    topic(planned) {
      const plan = orFail(planned);
      if (!isBareList && (strategy !== 'AVG' || Object.keys(ofRocketmq).length > 0))
        return failed(
          'usage',
          `${topic} is a topic on Streams, and --strategy, --library, --near and the like are for RocketMQ`,
        );
      const shown = streamPlanText(paint, plan);
      if (plan.queues.every(({ after }) => after !== null)) return done(plan, shown);
      return { exit: EXIT.refused, json: plan, text: 'pollux: not every queue would have a reader', shown };
    },
  });
}

function streamPlanText(paint: Paint, plan: StreamPlanAnswer): string {
  const moved = counted(plan.queues.filter(({ isMoved }) => isMoved).length, 'queue');
  const head = facts([
    ['topic', `${plan.topic}, ${counted(plan.queues.length, 'queue')} to read`],
    ...(plan.consumerGroup === null ? [] : [['consumer group', plan.consumerGroup] as const]),
    ['allocation rule', String(plan.allocationRule)],
    [
      'would move',
      plan.movedInOtherTopics === 0 ? moved : `${moved}, and ${plan.movedInOtherTopics} of other topics`,
    ],
    ['IDCs without consumers', plan.idcsWithoutConsumers.map(paint.warning).join(', ') || 'none'],
  ]);
  const members = plan.members.map(({ member, idc, before, after }) => [
    member,
    idc ?? '',
    countText(before),
    countText(after),
  ]);
  const alike = new Map<string, { readonly cells: readonly string[]; readonly queues: Queues }>();
  for (const queue of plan.queues) {
    const cells = [
      queue.idc ?? '',
      queue.before ?? '',
      queue.after ?? paint.bad('(nobody)'),
      yesNo(queue.isMoved),
    ];
    const row = alike.get(cells.join()) ?? { cells, queues: [] };
    row.queues.push(queue);
    alike.set(cells.join(), row);
  }
  const owners = [...alike.values()].map(({ cells, queues }) => [...cells, runs(queues)]);
  return [
    `${head}\n`,
    section(
      paint,
      'QUEUES PER MEMBER',
      members.length === 0 ? '' : table(paint, ['MEMBER', 'IDC', 'BEFORE', 'AFTER'], members),
    ),
    section(
      paint,
      'OWNERS',
      owners.length === 0 ? '' : table(paint, ['IDC', 'BEFORE', 'AFTER', 'MOVES', 'QUEUES'], owners),
    ),
  ]
    .join('')
    .trimEnd();
}

function planOutcome(paint: Paint, plan: AllocationPlanAnswer): Outcome {
  const shown = planText(paint, plan);
  if (plan.sound)
    return done(plan, `${shown}\n${paint.good('every queue has one reader, whichever broker answers')}`);
  const text = 'pollux: not every queue has exactly one reader';
  return { exit: EXIT.refused, json: plan, text, shown };
}

type Queue = { readonly set: string; readonly queue: number };
const plannedRuns = (queues: readonly Queue[]): string =>
  queuesText(queues.map(({ set, queue }) => ({ holder: set, queue })));

function strategyText({ strategy, consumers }: AllocationPlanAnswer): string {
  const count = consumers.filter(({ usesLibrary }) => usesLibrary).length;
  if (count === 0) return strategy;
  return count === consumers.length
    ? "pollux's library"
    : `pollux's library in ${counted(count, 'consumer')}, ${strategy} in the others`;
}

function planText(paint: Paint, plan: AllocationPlanAnswer): string {
  const head = facts([
    ['topic', `${plan.topic}, ${plan.queues} queues to read`],
    ['strategy', strategyText(plan)],
    ['near', plan.near],
    ...(plan.stale ? [['current', paint.bad('no, this may be old')] as const] : []),
  ]);
  const rows = plan.consumers.flatMap(
    ({ clientId, idc, zoneMode, route, fellBack, refusal, allocations }) => {
      const listed = fellBack ? `${route.join(' ')} (fell back)` : route.join(' ');
      const who = [clientId, idc ?? '', yesNo(zoneMode), listed];
      if (refusal !== null) return [[...who, '', '0', refusal]];
      return allocations.map(({ asked, members, queues }) => [
        ...who,
        allocations.length === 1 ? `any: ${members}` : `${asked.join(' ')}: ${members}`,
        String(queues.length),
        plannedRuns(queues),
      ]);
    },
  );
  const headings = ['CONSUMER', 'IDC', 'ASKS ZONE', 'ROUTE', 'COLLEAGUES BY', 'COUNT', 'QUEUES'];
  return [
    `${head}\n`,
    section(paint, 'CONSUMERS', rows.length === 0 ? '' : table(paint, headings, rows)),
    section(paint, 'NOBODY READS', troubleText(paint, plan.orphans)),
    section(paint, 'READ TWICE', doubleText(paint, plan)),
  ].join('');
}

function troubleText(paint: Paint, queues: readonly (Queue & { readonly always: boolean })[]): string {
  const lines = [
    [true, paint.bad('always')],
    [false, paint.warning('depending on which broker each consumer asks for the member list')],
  ] as const;
  return lines
    .flatMap(([always, when]) => {
      const some = queues.filter((queue) => queue.always === always);
      return some.length === 0 ? [] : [`${plannedRuns(some)} (${when})`];
    })
    .join('\n');
}

/** One line for all queues that have the same readers. */
function doubleText(paint: Paint, { doubleOwned }: AllocationPlanAnswer): string {
  const byOwners = new Map<string, (typeof doubleOwned)[number][]>();
  for (const queue of doubleOwned) {
    const owners = queue.owners.join(' and ');
    byOwners.set(owners, [...(byOwners.get(owners) ?? []), queue]);
  }
  return [...byOwners]
    .map(([owners, queues]) => `${oneLine(owners)}:\n${troubleText(paint, queues).replaceAll(/^/gm, '  ')}`)
    .join('\n');
}
