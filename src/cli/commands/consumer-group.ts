/** `pollux consumer-group`: declares consumer groups, changes their settings, and adopts those that nobody declared. */

import { Argument, Command, Option } from 'commander';
import type { ConsumerGroupAnswer } from '../../contract/consumer-groups.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { exactDuration } from '../../core/primitives/quantities.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import { pauseScopeText } from '../../core/streams/pauses.ts';
import { DEFAULT_RETRY_POLICY, type RetryPolicy } from '../../core/streams/session-messages.ts';
import type { AdminFailure } from '../../sdk/admin-client.ts';
import { orFail } from '../ask.ts';
import { listConsumerGroups, listGroups } from '../lists.ts';
import { readCount, readDuration } from '../option-values.ts';
import { done, EXIT, failed, failureOutcome, failureText, type Outcome } from '../outcome.ts';
import { extend, type Invocation, type OptionsOf, type Subcommand, subcommands } from '../register.ts';
import {
  exactDurationText,
  ifAnySet,
  inChange,
  inDeclaration,
  NO_LIMIT,
  type OwnerOptions,
  orUnset,
  ownerChangeOf,
  pairsText,
  type Setting,
  withOwner,
  withOwnerChange,
} from '../setting-options.ts';
import { facts, lineList, NO_PROGRESS, type Paint, section, table } from '../terminal.ts';
import { askForBacklogs } from './backlog.ts';
import { pause, pauseTable, resume } from './consumer-group-pauses.ts';
import { rewind, skip } from './consumer-group-reposition.ts';

const WHEN_ORDERED = { wait: 'wait', 'put-aside': 'putAside' } as const;

type SettingOptions = OptionsOf<typeof withSettings>;

function withSettings(command: Command) {
  const { maxAttempts, firstRetryMs, longestRetryMs } = DEFAULT_RETRY_POLICY;
  const count = orUnset(readCount(1));
  const duration = orUnset(readDuration);
  return command
    .option(
      '--topic <topic>',
      "a topic that the group reads, repeatable; even before a member starts, pollux counts the group's backlog, and on Redis Streams keeps the messages for it",
      // The list is false after `--no-topic`.
      (text, earlier: string[] | false | undefined): string[] | false => [
        ...(earlier || []),
        ...text.split(/\s*,\s*/),
      ],
    )
    .option(
      '--max-attempts <count>',
      `the number of delivery attempts before a message becomes a dead letter (default: ${maxAttempts})`,
      count,
    )
    .option(
      '--first-retry <duration>',
      `the delay before a failed message is first retried; the delay doubles with each further failure (default: ${exactDuration(firstRetryMs)})`,
      duration,
    )
    .option(
      '--longest-retry <duration>',
      `the maximum delay between two attempts (default: ${exactDuration(longestRetryMs)})`,
      duration,
    )
    .addOption(
      new Option(
        '--when-ordered <choice>',
        'what happens when a message of an ordered queue fails its last attempt: wait (the default) keeps retrying it, and put-aside makes it a dead letter and continues',
      ).choices(['wait', 'put-aside']),
    )
    .option(
      '--max-in-flight <count>',
      "the maximum number of messages that each member handles concurrently, or 'none' for no limit",
      orUnset(readCount(1), ...NO_LIMIT),
    );
}

const settingsFrom = <Value>(options: SettingOptions, convert: (setting: Setting | undefined) => Value) => ({
  topics: options.topic === false ? [] : options.topic,
  retry: ifAnySet({
    maxAttempts: convert(options.maxAttempts),
    firstRetryMs: convert(options.firstRetry),
    longestRetryMs: convert(options.longestRetry),
    whenOrdered: options.whenOrdered && WHEN_ORDERED[options.whenOrdered],
  }),
  maxInFlight: convert(options.maxInFlight),
});

const add: Subcommand = (register) =>
  register(
    extend(withOwner(new Command('add')), withSettings)
      .description('declare a consumer group')
      .argument('<consumer-group>'),
    async ({ ask, cluster }, { positionals: [name], options }) => {
      const { owner, label = [] } = options;
      const body = {
        name,
        owner,
        labels: Object.fromEntries(label),
        ...settingsFrom(options, inDeclaration),
      };
      const answer = await ask(`declaring ${name}`, 'consumerGroupAdd', { query: { cluster }, body });
      return done(answer, `consumer group ${cluster}/${name} is declared`);
    },
  );

const set: Subcommand = (register) =>
  register(
    extend(withOwnerChange(new Command('set')), withSettings)
      .description('change a consumer group; omitted settings keep their values')
      .argument('<consumer-group>')
      .option('--no-topic', 'clear the list of topics that the group is declared to read')
      .addHelpText(
        'after',
        "\n--topic replaces all topics of the group. 'default' in place of a count or duration resets that setting.",
      ),
    async ({ ask, cluster }, { positionals: [consumerGroup], options }) => {
      const body = ifAnySet({ ...ownerChangeOf(options), ...settingsFrom(options, inChange) });
      if (body === undefined) return failed('usage', 'say what is to change; --help lists the settings');
      const answer = await ask(`changing ${consumerGroup}`, 'consumerGroupChange', {
        parameters: { consumerGroup },
        query: { cluster },
        body,
      });
      const topics =
        body.topics === undefined ? '' : `; its topics are now: ${body.topics.join(', ') || 'none'}`;
      return done(answer, `consumer group ${cluster}/${consumerGroup} is changed${topics}`);
    },
  );

const remove: Subcommand = (register) =>
  register(
    new Command('remove')
      .description(
        'remove a consumer group with its settings and pauses; its position in the Streams is kept',
      )
      .argument('<consumer-group>'),
    async ({ ask, cluster }, { positionals: [name] }) => {
      const answer = await ask(`removing ${name}`, 'consumerGroupRemove', {
        parameters: { consumerGroup: name },
        query: { cluster },
      });
      const lines = [
        `consumer group ${cluster}/${name} is no longer declared`,
        `Streams that it has read keep their messages for it until '${commandLine('topic retention forget', ['TOPIC', name], { cluster })}'`,
        'RocketMQ brokers keep the group until mqadmin deleteSubGroup',
      ];
      return done(answer, lineList(lines));
    },
  );

const pausedText = (paint: Paint, { pauses }: ConsumerGroupAnswer): string =>
  pauses.length === 0 ? 'no' : paint.warning(pauses.map(({ scope }) => pauseScopeText(scope)).join(', '));

const retryFacts = (retry: RetryPolicy): [name: string, value: string][] => [
  ['attempts', `${retry.maxAttempts}, then a dead letter`],
  [
    'retry delay',
    `${exactDurationText(retry.firstRetryMs)}, doubling up to ${exactDurationText(retry.longestRetryMs)}`,
  ],
  [
    'ordered queues',
    openTable({ wait: 'wait, and go on trying', putAside: 'put the message aside, and go on' }, String)[
      retry.whenOrdered
    ],
  ],
];

const streamsFacts = ({ retry, maxInFlight }: ConsumerGroupAnswer): [name: string, value: string][] => [
  ...retryFacts(retry),
  ['handlers', maxInFlight ? `at most ${maxInFlight} a member` : "limited only by each member's own setting"],
];

const show: Subcommand = (register) =>
  register(
    new Command('show')
      .description('show the settings and pauses of a consumer group')
      .argument('<consumer-group>'),
    async ({ ask, cluster, paint }, { positionals: [consumerGroup] }) => {
      const group = await ask(`asking for ${consumerGroup}`, 'consumerGroupGet', {
        parameters: { consumerGroup },
        query: { cluster },
      });
      const head = facts([
        ['consumer group', `${cluster}/${group.name}`],
        ['owner', group.owner || '-'],
        ['labels', pairsText(group.labels)],
        ['topics', group.topics.join(', ') || '-'],
        ...(group.brokerSets === undefined
          ? streamsFacts(group)
          : [['RocketMQ broker sets', group.brokerSets.join(', ')] as const]),
        ['paused', pausedText(paint, group)],
      ]);
      return done(group, `${head}\n${section(paint, 'PAUSES', pauseTable(paint, group))}`);
    },
  );

type Undeclared = {
  readonly cluster: string;
  readonly name: string;
  readonly topics: readonly string[];
  readonly hasMembers: boolean;
};
/** `gaps` lists the reasons why the search may have missed undeclared groups. */
type Search = { readonly undeclared: readonly Undeclared[]; readonly gaps: readonly string[] };

/**
 * Finds undeclared consumer groups: among the connected clients, and on the Redis Streams, which also show groups whose
 * members are not running.
 */
async function findUndeclared(invocation: Invocation): Promise<Search> {
  const { client, cluster, progress } = invocation;
  const [sessions, streams] = await progress.during(
    'looking for undeclared consumer groups',
    Promise.all([
      client.call('clientList', { query: { cluster } }),
      askForBacklogs({ ...invocation, progress: NO_PROGRESS }, {}),
    ]),
  );
  const gaps = new Set(
    streams.ok ? streams.value.problems.map(({ message }) => message) : [failureText(streams.failure)],
  );
  if (!sessions.ok) gaps.add(failureText(sessions.failure));
  else if (!sessions.value.isComplete) gaps.add('A new leader has not heard from all clients yet.');
  const running = new Set(
    sessions.ok ? sessions.value.undeclared.map(({ consumerGroup }) => consumerGroup) : [],
  );
  const topicsOf = new Map([...running].map((name) => [name, new Set<string>()]));
  for (const { consumer, topics } of sessions.ok ? sessions.value.clients : [])
    for (const topic of topics) topicsOf.get(consumer?.consumerGroup ?? '')?.add(topic);
  for (const { topic, consumerGroups } of streams.ok ? streams.value.backlogs : []) {
    for (const { consumerGroup, owner } of consumerGroups)
      if (owner === null)
        topicsOf.set(consumerGroup, (topicsOf.get(consumerGroup) ?? new Set<string>()).add(topic));
  }
  const undeclared = [...topicsOf].map(([name, topics]) => ({
    cluster,
    name,
    topics: [...topics].sort(),
    hasMembers: running.has(name),
  }));
  return { undeclared: undeclared.sort(byName), gaps: [...gaps] };
}

const byName = (one: { readonly name: string }, other: { readonly name: string }): number =>
  one.name < other.name ? -1 : 1;

function searchText(paint: Paint, { undeclared, gaps }: Search): string {
  const rows = undeclared.map(({ cluster, name, topics, hasMembers }) => [
    `${cluster}/${name}`,
    topics.join(', '),
    hasMembers ? 'running' : 'none',
  ]);
  const found = rows.length === 0 ? '' : table(paint, ['CONSUMER GROUP', 'TOPICS', 'MEMBERS'], rows);
  return (
    section(paint, 'NOT DECLARED', found) + section(paint, 'UNDECLARED GROUPS MAY BE MISSING', lineList(gaps))
  );
}

const adoptHint = (cluster: string): string =>
  `'${commandLine('consumer-group adopt', [], { cluster })}' declares them`;

const policyText = (refuses: boolean): string =>
  `the tier ${refuses ? 'refuses' : 'allows'} undeclared consumer groups on Streams`;

const list: Subcommand = (register) =>
  register(
    new Command('list').description('list the consumer groups of the cluster, including undeclared ones'),
    async (invocation) => {
      const { client, cluster, paint, progress } = invocation;
      const answer = orFail(
        await progress.during('asking for the consumer groups', listConsumerGroups(client, cluster)),
      );
      const { consumerGroups, refusesUndeclared = false } = answer;
      const search = await findUndeclared(invocation);
      const rows = consumerGroups
        .toSorted(byName)
        .map((group) => [
          `${cluster}/${group.name}`,
          group.topics.join(', '),
          pausedText(paint, group),
          group.owner,
        ]);
      const declared =
        rows.length === 0
          ? `no consumer groups are declared in the cluster '${cluster}'; 'pollux consumer-group add' declares one`
          : table(paint, ['CONSUMER GROUP', 'TOPICS', 'PAUSED', 'OWNER'], rows);
      const next = search.undeclared.length === 0 ? '' : `; ${adoptHint(cluster)}`;
      return done(
        { ...answer, ...search },
        `${declared}\n${searchText(paint, search)}\n${policyText(refusesUndeclared)}${next}`,
      );
    },
  );

/**
 * Declares every undeclared consumer group. Its topics are not declared, because a Stream already keeps messages for
 * each group that exists on it.
 */
async function adoptAll(invocation: Invocation, { owner, label = [] }: OwnerOptions): Promise<Outcome> {
  const { client, cluster, paint, progress } = invocation;
  const reached = orFail(
    await progress.during('asking for the consumer groups', listConsumerGroups(client, cluster)),
  );
  const { undeclared, gaps } = await findUndeclared(invocation);
  const adopted: string[] = [];
  const problems = [...gaps];
  const declareEach = async (): Promise<AdminFailure | null> => {
    for (const { name } of undeclared) {
      const body = { name, owner, labels: Object.fromEntries(label) };
      const answer = await client.call('consumerGroupAdd', { query: { cluster }, body });
      // Any program can make a group on a Stream, also with a name that cannot be declared.
      if (answer.ok) adopted.push(name);
      else if (answer.failure.kind !== 'refused' || answer.failure.refusal.field !== 'name')
        return answer.failure;
      else if (answer.failure.refusal.code !== 'duplicateName')
        problems.push(`${name}: ${failureText(answer.failure)}`);
    }
    return null;
  };
  const failure = await progress.during(
    `declaring ${counted(undeclared.length, 'consumer group')}`,
    declareEach(),
  );
  const shown =
    lineList(adopted.map((name) => `consumer group ${cluster}/${name} is declared`)) ||
    'no consumer group was adopted';
  if (failure !== null) return { ...failureOutcome(failure), shown };
  if (problems.length > 0) {
    const text = section(paint, 'UNDECLARED GROUPS MAY BE LEFT', lineList(problems));
    return { exit: EXIT.refused, json: { adopted, problems }, shown, text };
  }
  const next = reached.refusesUndeclared
    ? ''
    : "; 'pollux consumer-group undeclared refuse' rejects undeclared groups from now on";
  return done(
    { adopted, problems },
    `${shown}\nall consumer groups of the cluster '${cluster}' are declared${next}`,
  );
}

const adopt: Subcommand = (register) =>
  register(
    withOwner(
      new Command('adopt').description(
        "declare all consumer groups that 'consumer-group list' shows as not declared",
      ),
    ),
    (invocation, { options }) => adoptAll(invocation, options),
  );

/** Returns a failure if refusing undeclared consumer groups might stop an application in any cluster, or else null. */
export async function objectionToRefusing(invocation: Invocation, isChecked = true): Promise<Outcome | null> {
  const { ask, client, paint, progress } = invocation;
  const query = { cluster: invocation.cluster };
  const before = await ask('asking for the policy', 'consumerGroupList', { query });
  if (!isChecked || before.refusesUndeclared !== false) return null;
  const { groups } = orFail(await progress.during('asking for the clusters', listGroups(client)));
  for (const cluster of new Set(groups.map((group) => group.cluster))) {
    const search = await findUndeclared({ ...invocation, cluster });
    if (search.undeclared.length + search.gaps.length === 0) continue;
    const next = search.undeclared.length > 0 ? adoptHint(cluster) : 'try again when that is put right';
    const text = `pollux: nothing was changed, because undeclared groups would stop reading\n  next: ${next}; --force refuses them all the same`;
    return { exit: EXIT.refused, json: search, shown: searchText(paint, search).trimStart(), text };
  }
  return null;
}

const undeclared: Subcommand = (register) =>
  register(
    new Command('undeclared')
      .description('refuse or allow consumer groups that nobody declared, in all clusters')
      .addArgument(
        new Argument('<policy>', 'whether undeclared consumer groups may read from Streams').choices([
          'refuse',
          'allow',
        ]),
      )
      .option(
        '--force',
        'refuse undeclared consumer groups even if some are in use; those groups then stop reading',
      ),
    async (invocation, { positionals: [policy], options: { force = false } }) => {
      const { ask } = invocation;
      const refusesUndeclared = policy === 'refuse';
      const against = await objectionToRefusing(invocation, refusesUndeclared && !force);
      if (against !== null) return against;
      const answer = await ask('changing the policy', 'consumerGroupPolicySet', {
        body: { refusesUndeclared },
      });
      return done(answer, policyText(refusesUndeclared));
    },
  );

export const consumerGroup = subcommands(
  list,
  show,
  add,
  set,
  remove,
  pause,
  resume,
  rewind,
  skip,
  adopt,
  undeclared,
);
