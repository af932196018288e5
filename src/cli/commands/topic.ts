/** `pollux topic`: topics, and on which groups their queues are. */

import { Argument, Command, Option } from 'commander';
import { NEAR_RULES, PERMISSIONS, TOPIC_NEAR_RULES } from '../../contract/choices.ts';
import type { TopicAnswer, TopicDeclaration } from '../../contract/topics.ts';
import { commandFor, commandLine } from '../../core/primitives/command-line.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { sum } from '../../core/primitives/lists.ts';
import { exactDuration } from '../../core/primitives/quantities.ts';
import { sizeText } from '../../core/primitives/size-text.ts';
import { kafkaTables, producerTable } from '../../reports/details.ts';
import type { AdminAnswer } from '../../sdk/admin-client.ts';
import { withFileLines } from '../applications/file-lines.ts';
import { orFail } from '../ask.ts';
import { withDetails } from '../details.ts';
import { listTopics } from '../lists.ts';
import { collect, readDuration, readPair, readSize, readTopicQueues } from '../option-values.ts';
import { done, EXIT, failed, failureOutcome, type Outcome } from '../outcome.ts';
import { extend, type Invocation, type OptionsOf, type Subcommand, subcommands } from '../register.ts';
import {
  exactDurationText,
  ifAnySet,
  inChange,
  inDeclaration,
  keepText,
  NO_LIMIT,
  orUnset,
  ownerChangeOf,
  pairsText,
  readKeepTime,
  type Setting,
  withOwnerChange,
} from '../setting-options.ts';
import { facts, type Paint, section, table } from '../terminal.ts';
import { yesNo } from '../words.ts';
import { heldWarnings } from './backlog.ts';
import { changeQueues, changeSection, topicAbort, topicMove, withChangeOptions } from './queue-changes.ts';
import { onHolder, onTopic, rocketmqTopicOutcome, rocketmqTopicRow } from './rocketmq-topic.ts';

type RetentionOptions = OptionsOf<typeof withRetention>;

const withRetention = (command: Command) =>
  command
    .option(
      '--keep-acknowledged <duration>',
      `keep acknowledged messages until they are this old, such as 0, 2h or forever (default: ${exactDuration(LIMITS.defaultKeepAcknowledgedMs)})`,
      orUnset(readKeepTime),
    )
    .option(
      '--max-age <duration>',
      "drop messages that are older than this age, even unread ones, such as 7d; 'none' sets no limit",
      orUnset(readDuration, 'forever', ...NO_LIMIT),
    )
    .option(
      '--max-bytes <size>',
      "drop the oldest messages, even unread ones, when the topic uses more than this much memory on one broker group, such as 2GB; 'none' sets no limit",
      orUnset(readSize, ...NO_LIMIT),
    );

const retentionFrom = <Value>(options: RetentionOptions, convert: (setting: Setting | undefined) => Value) =>
  ifAnySet({
    keepAcknowledgedMs: convert(options.keepAcknowledged),
    maxAgeMs: convert(options.maxAge),
    maxBytes: convert(options.maxBytes),
  });

type DropLimits = Readonly<Record<'maxAgeMs' | 'maxBytes', number | null | undefined>>;

/** Describes the limits at which unread messages are dropped. Returns null if there is no limit. */
function dropText({ maxAgeMs, maxBytes }: DropLimits): string | null {
  const conditions = [
    ...(maxAgeMs ? [`when they are ${exactDurationText(maxAgeMs)} old`] : []),
    ...(maxBytes ? [`when the topic takes more than ${sizeText(maxBytes)} on a broker group`] : []),
  ];
  return conditions.length === 0 ? null : `dropped ${conditions.join(', or ')}`;
}

function dropWarning(paint: Paint, limits: DropLimits | undefined): string {
  const dropped = limits === undefined ? null : dropText(limits);
  return dropped === null
    ? ''
    : `\n${paint.warning('warning:')} messages that nobody has read are ${dropped}`;
}

const addCommand = () =>
  extend(
    new Command('add')
      .description('declare a topic, on broker groups or on RocketMQ broker sets')
      .argument('<topic>')
      .requiredOption(
        '--queues <group=count>',
        'the number of queues on a group or broker set, repeatable: GROUP=QUEUES or GROUP=READ/WRITE',
        collect(readTopicQueues),
      )
      .addOption(
        new Option('--permission <permission>', 'whether clients may read the topic, write to it, or both')
          .choices(PERMISSIONS)
          .default('readWrite'),
      )
      .option('--order', 'declare the topic as ordered')
      .addOption(
        new Option(
          '--near <rule>',
          "which IDC's brokers a client uses: prefer (the default for a new topic) falls back to the other IDC, and strict uses only the client's own IDC",
        ).choices(NEAR_RULES),
      )
      .option('--owner <text>', 'the responsible team or person')
      .option('--label <name=value>', 'a label of your choice, repeatable', collect(readPair))
      .option('--attribute <name=value>', 'an attribute of the topic, repeatable', collect(readPair)),
    withRetention,
  );

type AddOptions = OptionsOf<typeof addCommand>;

const topicAdd: Subcommand = (register) =>
  register(addCommand(), (invocation, { positionals: [name], options }) =>
    invocation.progress.during(`declaring ${name}`, addTopic(invocation, name, options)),
  );

const NO_RETENTION =
  "RocketMQ keeps messages by its brokers' fileReservedTime, and has no retention for one topic";

const onSets = (queues: TopicDeclaration['queues']) =>
  queues.map(({ group, ...counts }) => ({ set: group, ...counts }));

/** Returns a warning if producers write to more queues than consumers read, and otherwise an empty string. */
function writeOnlyQueuesWarning(
  { cluster, paint }: Pick<Invocation, 'cluster' | 'paint'>,
  name: string,
  queues: TopicDeclaration['queues'],
): string {
  const uneven = queues.filter(({ readQueues, writeQueues }) => writeQueues > readQueues);
  if (uneven.length === 0) return '';
  const groups = uneven.map(({ group }) => group).join(', ');
  const fix = commandFor({ name, cluster }, 'topic set', {
    queues: uneven.map(({ group, writeQueues }) => `${group}=${writeQueues}`),
  });
  return `\n${paint.warning('warning:')} on ${groups}, producers write to more queues than consumers read, so messages stay unread. Have all queues read: ${fix}`;
}

async function addTopic(invocation: Invocation, name: string, options: AddOptions): Promise<Outcome> {
  const { client, cluster, paint } = invocation;
  const { label = [], attribute = [], order = false, owner = '', queues, permission, near } = options;
  const retention = retentionFrom(options, inDeclaration);
  const labels = Object.fromEntries(label);
  const attributes = Object.fromEntries(attribute);
  const topic = { name, permission, order, owner, labels, attributes };
  const answer = await client.call('topicAdd', {
    query: { cluster },
    body: { ...topic, queues, near: near ?? 'prefer', retention },
  });
  const shows = `'${commandLine('topic route', [name], { idc: 'IDC', cluster })}' shows its route${writeOnlyQueuesWarning({ cluster, paint }, name, queues)}`;
  const declared = async (json: unknown, text: string): Promise<Outcome> => {
    const warnings = await heldWarnings(
      invocation,
      name,
      sum(queues.map(({ readQueues, writeQueues }) => Math.max(readQueues, writeQueues))),
    );
    return done(json, [text, ...warnings.map((one) => `${paint.warning('warning:')} ${one}`)].join('\n'));
  };
  return onHolder(invocation, queues[0]?.group ?? '', answer, {
    topic: (added) =>
      declared(
        orFail(added),
        `topic ${cluster}/${name} is declared; ${shows}${dropWarning(paint, retention)}`,
      ),
    async rocketmq() {
      if (retention !== undefined) return failed('usage', NO_RETENTION);
      const added = orFail(
        await client.call('rocketmqTopicAdd', { body: { ...topic, near, queues: onSets(queues) } }),
      );
      const sets = queues.map(({ group }) => group).join(', ');
      return declared(added, `RocketMQ topic ${name} is declared, and on ${sets}; ${shows}`);
    },
  });
}

const setCommand = () =>
  extend(extend(withRetention(new Command('set')), withOwnerChange), withChangeOptions)
    .description("change a topic's queues or settings; omitted settings keep their values")
    .argument('<topic>')
    .option(
      '--queues <group=count>',
      'the new number of queues on a group, repeatable: GROUP=QUEUES or GROUP=READ/WRITE; GROUP=0 takes the topic off that group',
      collect(readTopicQueues),
    )
    .addOption(
      new Option(
        '--permission <permission>',
        'RocketMQ: whether clients may read the topic, write to it, or both',
      ).choices(PERMISSIONS),
    );

type SetOptions = OptionsOf<typeof setCommand>;

const topicSet: Subcommand = (register) =>
  register(setCommand(), (invocation, { positionals: [name], options }) =>
    changeTopic(invocation, name, options),
  );

/**
 * Changes a topic's settings or its queues, never both in one command: settings apply at once, whereas a change of
 * queues is planned first and takes time.
 */
async function changeTopic(invocation: Invocation, topic: string, options: SetOptions): Promise<Outcome> {
  const { queues, permission, plan } = options;
  if (queues === undefined) {
    if (plan) return failed('usage', '--plan needs --queues');
    const changing = changeSettings(invocation, topic, options);
    const outcome = await invocation.progress.during(`changing ${topic}`, changing);
    return outcome.exit === EXIT.done ? withFileLines(invocation, [topic], outcome) : outcome;
  }
  if (
    ifAnySet({ ...ownerChangeOf(options), retention: retentionFrom(options, inChange), permission }) !==
    undefined
  )
    return failed('usage', 'change the queues and the other settings in two commands');
  return changeQueues(invocation, [topic], { queues }, options);
}

async function changeSettings(invocation: Invocation, topic: string, options: SetOptions): Promise<Outcome> {
  const { client, cluster, paint } = invocation;
  const owned = ownerChangeOf(options);
  const retention = retentionFrom(options, inChange);
  const ofBrokers = ifAnySet({ permission: options.permission });
  if (ifAnySet({ ...owned, retention, ofBrokers }) === undefined)
    return failed('usage', 'say what is to change; --help lists the settings');
  const request = { parameters: { topic }, query: { cluster } };
  const answer: AdminAnswer<unknown> = ofBrokers
    ? await client.call('topicGet', request)
    : await client.call('topicChange', { ...request, body: { ...owned, retention } });
  return onTopic(invocation, topic, answer, {
    topic: (changed) =>
      changed.ok && ofBrokers
        ? failed('usage', "only the permission of one of RocketMQ's own topics can be changed")
        : done(orFail(changed), `topic ${cluster}/${topic} is changed${dropWarning(paint, retention)}`),
    async rocketmq() {
      if (retention !== undefined) return failed('usage', NO_RETENTION);
      const changed = orFail(
        await client.call('rocketmqTopicChange', { parameters: { topic }, body: { ...owned, ...ofBrokers } }),
      );
      return done(changed, `RocketMQ topic ${topic} is changed on all its masters`);
    },
  });
}

const topicList: Subcommand = (register) =>
  register(
    new Command('list').description('list the topics of the cluster'),
    async ({ ask, client, cluster, paint, progress }) => {
      const answer = orFail(await progress.during('asking for the topics', listTopics(client, cluster)));
      const { topics } = answer;
      const { topics: rocketmqTopics, leftOff } = await ask(
        'asking for the topics of RocketMQ',
        'rocketmqClusterTopics',
        { parameters: { cluster } },
      );
      if (topics.length + rocketmqTopics.length === 0) {
        return done(answer, `no topics in the cluster '${cluster}'; 'pollux topic add' declares one`);
      }
      const rows = topics.map(({ name, queues, permission, order, near, source, owner }) => [
        `${cluster}/${name}`,
        queues.map(({ group, readQueues }) => `${group}=${readQueues}`).join(' '),
        permission,
        yesNo(order),
        near,
        source,
        owner,
      ]);
      const headings = ['TOPIC', 'QUEUES', 'PERMISSION', 'ORDERED', 'NEAR', 'SOURCE', 'OWNER'];
      const more = leftOff === 0 ? '' : `\n${leftOff} more topics are not shown`;
      return done(
        { ...answer, ...(rocketmqTopics.length > 0 && { rocketmqTopics, leftOff }) },
        table(paint, headings, [...rows, ...rocketmqTopics.map(rocketmqTopicRow)]) + more,
      );
    },
  );

/** `pollux topic near`: where the clients of a RocketMQ topic write and read. */
const RULES = `
Rules:
  prefer      producers write in their IDC while a set there takes writes; consumers see all queues
  client      clients see all broker sets, but those with rocketmq.zone.mode=true see only their IDC's
  strict      clients see only the broker sets of their IDC, and get an error if it has none
  everywhere  clients see all broker sets, even in zone mode and while a set's master is being moved
  none        remove the topic's own rule, so that the rule of '*' applies, or else 'client'
'strict' and zone mode hide queues from consumers, and can leave some without a reader: ask 'pollux topic plan-allocation'.
No rule changes the route of an ordered topic.`;

const STRICT_WARNING =
  "\nwarning: its consumers see near queues only, and may leave some unread; 'pollux topic plan-allocation' shows which";

const topicNear: Subcommand = (register) =>
  register(
    new Command('near')
      .description(
        "set which IDC's brokers the clients of a RocketMQ topic use; without a topic, list the rules",
      )
      .argument('[topic]', "a topic, or '*' for every topic without a rule of its own")
      .addArgument(
        new Argument('[rule]', 'the rule to set, as explained below').choices([...TOPIC_NEAR_RULES, 'none']),
      )
      .addHelpText('after', RULES),
    async (invocation, { positionals: [topic, rule] }) => {
      if (topic === undefined) return listRules(invocation);
      if (rule === undefined) return failed('usage', `say which rule ${topic} is to have`);
      const { ask } = invocation;
      const near = rule === 'none' ? null : rule;
      const answer = await ask(`changing the routes of ${topic}`, 'topicNearSet', { body: { topic, near } });
      const outcome = done(
        answer,
        `topic ${topic} has ${near === null ? 'no rule of its own' : `the rule ${near}`}${near === 'strict' ? STRICT_WARNING : ''}`,
      );
      return withFileLines(invocation, [topic], outcome);
    },
  );

async function listRules({ ask, paint }: Invocation) {
  const answer = await ask('asking for the rules', 'topicNearList', {});
  const { rules } = answer;
  return done(
    answer,
    rules.length === 0
      ? 'no rules: clients in zone mode get the broker sets of their IDC, and other clients get all'
      : table(
          paint,
          ['TOPIC', 'NEAR'],
          rules.map(({ topic, near }) => [topic, near]),
        ),
  );
}

const UNREAD_AFTER_REMOVAL =
  "no consumer gets its unread messages; if it has any, 'pollux alerts' soon shows the command that makes them readable again";

const topicRemove: Subcommand = (register) =>
  register(
    new Command('remove')
      .description(
        'remove a topic; on Redis its Streams are kept, on RocketMQ the brokers delete its messages',
      )
      .argument('<topic>')
      .option('--force', 'RocketMQ: remove the topic even if it has unread messages'),
    async (invocation, { positionals: [topic], options: { force = false } }) => {
      const { ask, cluster, client, progress } = invocation;
      const doing = `removing ${topic}`;
      const parameters = { topic };
      const answer = await progress.during(
        doing,
        client.call('topicRemove', { parameters, query: { cluster } }),
      );
      return onTopic(invocation, topic, answer, {
        topic: (removed) =>
          done(
            orFail(removed),
            `topic ${cluster}/${topic} is removed; its data on the brokers stays\n${UNREAD_AFTER_REMOVAL}`,
          ),
        async rocketmq() {
          const removed = await ask(doing, 'rocketmqTopicRemove', {
            parameters,
            query: { cluster, force: `${force}` },
          });
          return done(removed, `RocketMQ topic ${topic} is deleted, with its messages`);
        },
      });
    },
  );

const topicShow: Subcommand = (register) =>
  register(
    new Command('show')
      .description("show a topic's queues and settings, and any change of queues in progress")
      .argument('<topic>')
      .option(
        '--details',
        "also ask the brokers for the producers that do not use the SDK, and ask Kafka for the topic's settings, replicas and open transactions",
      ),
    async (invocation, { positionals: [topic], options }) => {
      const { ask, client, cluster, paint, progress } = invocation;
      const finish = async (json: object, text: string): Promise<Outcome> => {
        if (!options.details) return done(json, text);
        const details = await ask('asking the brokers', 'topicDetails', {
          parameters: { topic },
          query: { cluster },
        });
        return withDetails(paint, { json, text }, details, [producerTable(details), ...kafkaTables(details)]);
      };
      const shown = async (json: object, text: string, isChanging: unknown): Promise<Outcome> => {
        if (!isChanging) return finish(json, text);
        const { change } = orFail(
          await client.call('queueChangeGet', { parameters: { topic }, query: { cluster } }),
        );
        return finish(
          { ...json, change },
          change === null ? text : `${text}\n${changeSection(paint, change)}`,
        );
      };
      const answer = await progress.during(
        `asking for ${topic}`,
        client.call('topicGet', { parameters: { topic }, query: { cluster } }),
      );
      return onTopic(invocation, topic, answer, {
        topic: (found) =>
          found.ok
            ? shown(found.value, topicText(paint, found.value), found.value.changingGroups)
            : failureOutcome(found.failure),
        rocketmq: (found) => shown(found, rocketmqTopicOutcome(paint, found).text, found.isChanging),
      });
    },
  );

const retentionFacts = ({ retention }: TopicAnswer): [name: string, value: string][] => [
  ['acknowledged messages', keepText(retention.keepAcknowledgedMs)],
  ['unread messages', dropText(retention) ?? 'kept'],
  ['retention applies to', 'Redis Streams; Kafka and RocketMQ have their own settings'],
];

function topicText(paint: Paint, topic: TopicAnswer): string {
  const head = facts([
    ['topic', `${topic.cluster}/${topic.name}`],
    ['permission', topic.permission],
    ['ordered', yesNo(topic.order)],
    ['near', topic.near],
    ['source', topic.source],
    ['owner', topic.owner === '' ? '-' : topic.owner],
    ['labels', pairsText(topic.labels)],
    ['attributes', pairsText(topic.attributes)],
    ...retentionFacts(topic),
  ]);
  const queues = table(
    paint,
    ['GROUP', 'READ', 'WRITE'],
    topic.queues.map(({ group, readQueues, writeQueues }) => [
      group,
      String(readQueues),
      String(writeQueues),
    ]),
  );
  return `${head}\n${section(paint, 'QUEUES', queues)}`;
}

export const topic = subcommands(
  topicList,
  topicShow,
  topicAdd,
  topicSet,
  topicMove,
  topicAbort,
  topicRemove,
  topicNear,
);
