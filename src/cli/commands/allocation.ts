/** `pollux allocation` and `pollux plan allocation`: who would read which queues. Nothing is stored. */
import { readFileSync } from 'node:fs';
import { Command, InvalidArgumentError, Option } from 'commander';
import type { AllocationAnswer } from '../../contract/allocation.ts';
import type { AllocationPlanAnswer } from '../../contract/allocation-plan.ts';
import { STOCK_STRATEGIES, TOPIC_NEAR_RULES } from '../../contract/choices.ts';
import type { StreamPlanAnswer } from '../../contract/sessions.ts';
import { must } from '../../core/primitives/assert.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { decodeText } from '../../core/primitives/saved-text.ts';
import { collect, readMember } from '../option-values.ts';
import { done, EXIT, failed, failureOutcome, type Outcome } from '../outcome.ts';
import { type Complete, type Invocation, type Register, subcommands } from '../register.ts';
import { facts, oneLine, type Paint, section, table } from '../terminal.ts';
import { countText, yesNo } from '../words.ts';

/** `0-3 7`: runs of queue numbers. */
export function runsText(numbers: readonly number[]): string {
  const runs: { first: number; last: number }[] = [];
  for (const number of [...numbers].sort((left, right) => left - right)) {
    const run = runs.at(-1);
    if (run !== undefined && run.last === number - 1) run.last = number;
    else runs.push({ first: number, last: number });
  }
  return runs.map(({ first, last }) => (first === last ? String(first) : `${first}-${last}`)).join(' ');
}

/** `orders-a: 0-3 7; orders-b: 0`. */
function queuesText(queues: readonly { readonly holder: string; readonly queue: number }[]): string {
  const numbersOf = new Map<string, number[]>();
  for (const { holder, queue } of queues) {
    const numbers = numbersOf.get(holder);
    if (numbers === undefined) numbersOf.set(holder, [queue]);
    else numbers.push(queue);
  }
  return [...numbersOf].map(([holder, numbers]) => `${holder}: ${runsText(numbers)}`).join('; ');
}

type AllocationOptions = {
  readonly member: ReturnType<typeof readMember>[];
  readonly consumerGroup?: string;
};

export const allocation: Complete = (command, register) =>
  register<AllocationOptions>(
    command
      .argument('<topic>')
      .requiredOption(
        '--member <member@idc>',
        'a member of the consumer group, repeatable',
        collect(readMember),
      )
      .option('--consumer-group <name>', 'consumer group that is meant'),
    async (
      { client, cluster, paint, progress },
      { positionals: [name], options: { member, consumerGroup } },
    ) => {
      const topic = must(name, 'commander requires the topic');
      const answer = await progress.during(
        `allocating the queues of ${topic}`,
        client.call('allocate', {
          parameters: { topic },
          query: { cluster },
          // With `previous` the tier never takes the request for a consumer's, however often it is repeated.
          body: { members: member, previous: [], ...(consumerGroup === undefined ? {} : { consumerGroup }) },
        }),
      );
      return answer.ok
        ? done(answer.value, allocationText(paint, answer.value))
        : failureOutcome(answer.failure);
    },
  );

type Queues = AllocationAnswer['unowned'];

const runs = (queues: Queues): string =>
  queuesText(queues.map(({ group, queue }) => ({ holder: group, queue })));

function allocationText(paint: Paint, answer: AllocationAnswer): string {
  const rows = answer.assignments.map(({ member, idc, queues }) => [
    member,
    idc ?? '',
    String(queues.length),
    runs(queues),
  ]);
  const unowned =
    answer.unowned.length === 0 ? '' : `\n${paint.warning('nobody reads')} ${runs(answer.unowned)}`;
  return `${table(paint, ['MEMBER', 'IDC', 'COUNT', 'QUEUES'], rows)}${unowned}`;
}

/**
 * The consumers of a RocketMQ group, on the command line or in a file: `CLIENT-ID@IDC`, or `CLIENT-ID@` where nobody knows
 * its IDC. Client ids have an @ of their own (`10.1.0.5@4711#1`), so the last one counts. `:zone` behind it says that the
 * consumer asks for its zone. On the command line they are separated by commas, in a file by lines.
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

/** A text without an @ names a file; what cannot be read is a usage error. */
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
  return lines
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'))
    .map(readConsumer);
}

const NEARBY = 'MACHINE_ROOM_NEARBY';

type Strategy = (typeof STOCK_STRATEGIES)[number];

/** As RocketMQ itself names its strategies; the nearby one without a word for the inner one has AVG. */
function readStrategy(text: string): Strategy {
  const known = STOCK_STRATEGIES.find((one) => one === (text === NEARBY ? `${NEARBY}-AVG` : text));
  if (known !== undefined) return known;
  throw new InvalidArgumentError(`Known are ${STOCK_STRATEGIES.join(', ')}.`);
}

type BrokerIdc = { readonly set: string; readonly idc: string };

/** A brokerName may have an = of its own, an IDC has none. */
function readBrokerIdc(text: string): BrokerIdc {
  const at = text.lastIndexOf('=');
  if (at < 1 || at === text.length - 1)
    throw new InvalidArgumentError(`'${text}' is not of the form BROKER-SET=IDC.`);
  return { set: text.slice(0, at), idc: text.slice(at + 1) };
}

type PlanOptions = {
  readonly consumers?: readonly ListedConsumer[];
  readonly consumerGroup?: string;
  readonly join?: ReturnType<typeof readMember>[];
  readonly leave?: string[];
  readonly leaveIdc?: string[];
  readonly strategy: Strategy;
  readonly near?: (typeof TOPIC_NEAR_RULES)[number];
  readonly zoneMode?: boolean;
  readonly brokerIdc?: BrokerIdc[];
  /** The former name of `--broker-idc`. */
  readonly room?: BrokerIdc[];
  readonly consumerIdc?: string[];
};

const streamsOption = (flags: string, help: string): Option =>
  new Option(flags, `Streams: ${help}`).conflicts([
    'strategy',
    'near',
    'zoneMode',
    'brokerIdc',
    'room',
    'consumerIdc',
  ]);

/**
 * `pollux plan allocation`. For Streams: which queues would move if members came or went. For RocketMQ: what its stock
 * strategies would give each consumer by the route that it gets here, and which queues nobody, or more than one, would read.
 */
const planAllocation = (register: Register): Command =>
  register<PlanOptions>(
    new Command('allocation')
      .description(
        'which queues of a topic each consumer would read, which would move, and which nobody would read',
      )
      .argument('<topic>')
      .option(
        '--consumers <list|file>',
        'CLIENT-ID@IDC, separated by commas or a line each; :zone behind it where it asks for its zone',
        readConsumers,
      )
      .addOption(streamsOption('--consumer-group <name>', 'begin with the members that this group has now'))
      .addOption(
        streamsOption('--join <member@idc>', 'a member that starts, repeatable').argParser(
          collect(readMember),
        ),
      )
      .addOption(
        streamsOption('--leave <member>', 'a member that stops, repeatable').argParser(collect(String)),
      )
      .addOption(
        streamsOption('--leave-idc <idc>', 'all members of an IDC stop, repeatable').argParser(
          collect(String),
        ),
      )
      .option('--strategy <name>', 'RocketMQ: allocation strategy of the consumers', readStrategy, 'AVG')
      .addOption(
        new Option(
          '--near <rule>',
          'rule of the topic that is thought of (default: the one in force)',
        ).choices(TOPIC_NEAR_RULES),
      )
      .option('--zone-mode', 'all consumers ask for their zone (rocketmq.zone.mode=true)')
      .option(
        '--broker-idc <set=idc>',
        `${NEARBY}: what the resolver says of a broker set, repeatable (default: where its master is)`,
        collect(readBrokerIdc),
      )
      .addOption(new Option('--room <set=idc>').argParser(collect(readBrokerIdc)).hideHelp())
      .option(
        '--consumer-idc <idc>',
        'MACHINE_ROOM: an IDC whose queues the consumers read, repeatable (default: their own)',
        collect((text: string) => text),
      ),
    (invocation, { positionals: [name], options }) => {
      const topic = must(name, 'commander requires the topic');
      return invocation.progress.during(
        `planning the allocation of ${topic}`,
        planTopic(invocation, topic, options),
      );
    },
  );

/** A bare list of consumers is meant for the RocketMQ topic of that name, if there is one. */
async function planTopic(
  { client, cluster, paint }: Invocation,
  topic: string,
  options: PlanOptions,
): Promise<Outcome> {
  const { consumers, consumerGroup, join, leave, leaveIdc } = options;
  if ((consumers ?? consumerGroup ?? join) === undefined)
    return failed('usage', 'name the consumers with --consumers, or for Streams with --consumer-group');
  const members = consumers?.map(({ clientId, idc }) => ({ member: clientId, idc }));
  const body = { topic, consumerGroup, members, join, leave, leaveIdcs: leaveIdc };
  if (consumers !== undefined && (consumerGroup ?? join ?? leave ?? leaveIdc) === undefined) {
    const { strategy, near, zoneMode = false, brokerIdc = [], room = [], consumerIdc } = options;
    const stock = await client.call('allocationPlan', {
      body: {
        topic,
        consumers: consumers.map((one) => ({ ...one, zoneMode: zoneMode || one.zoneMode })),
        strategy,
        rooms: [...brokerIdc, ...room],
        ...(near === undefined ? {} : { near }),
        ...(consumerIdc === undefined ? {} : { consumerIdcs: consumerIdc }),
      },
    });
    if (stock.ok) return planOutcome(paint, stock.value);
    const isUnknown = stock.failure.kind === 'refused' && stock.failure.refusal.code === 'unknownTopic';
    const isOfStreams =
      isUnknown && (await client.call('topicGet', { parameters: { topic }, query: { cluster } })).ok;
    if (!isOfStreams) return failureOutcome(stock.failure);
  }
  const answer = await client.call('streamPlan', { query: { cluster }, body });
  if (!answer.ok) return failureOutcome(answer.failure);
  const shown = streamPlanText(paint, answer.value);
  if (answer.value.queues.every(({ after }) => after !== null)) return done(answer.value, shown);
  return {
    exit: EXIT.refused,
    json: answer.value,
    text: 'pollux: not every queue would have a reader',
    shown,
  };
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

function planText(paint: Paint, plan: AllocationPlanAnswer): string {
  const head = facts([
    ['topic', `${plan.topic}, ${plan.queues} queues to read`],
    ['strategy', plan.strategy],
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
    [false, paint.warning('by whichever brokers the consumers happen to ask')],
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

export const plan = subcommands(planAllocation);
