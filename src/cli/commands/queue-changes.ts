/** `topic set --queues`, `topic move`, `topic abort` and `group drain`: each shows its plan, begins, and follows the change to its end. */

import { Command } from 'commander';
import type { QueueChangePlan, QueueChangeProgress } from '../../contract/queue-changes.ts';
import { sharedNotes } from '../../contract/shared-notes.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { countsOn, groupsOf, isSameLayout, layoutText } from '../../core/primitives/queue-counts.ts';
import type { AdminRequest } from '../../sdk/admin-client.ts';
import { withFileLines } from '../applications/file-lines.ts';
import { follow, isRefusedWith, orFail } from '../ask.ts';
import { maxWaitOption } from '../duration-options.ts';
import { listTopics } from '../lists.ts';
import { collect } from '../option-values.ts';
import { done, EXIT, failed, failureOutcome, NOT_CONFIRMED, type Outcome } from '../outcome.ts';
import { extend, type Invocation, type Subcommand } from '../register.ts';
import { facts, lineList, NO_PROGRESS, type Paint, section, table } from '../terminal.ts';
import { askForBacklogs } from './backlog.ts';
import { onHolder } from './rocketmq-topic.ts';

const POLL_MS = 500;
/** A line of progress is repeated this often, with a fresh count of messages. */
const REPEAT_MS = 5_000;

export type ChangeOptions = { readonly plan?: true; readonly wait: boolean; readonly maxWait: number };
type FollowOptions = ChangeOptions & { readonly isAbort?: true };
type QueueRequest = Omit<NonNullable<AdminRequest<'queueChangeBegin'>['body']>, 'plan'>;
type Goal = Pick<QueueChangePlan, 'topic' | 'to'>;

const withWaiting = (command: Command) =>
  command
    .option('--no-wait', 'do not wait until the change of queues is complete')
    .addOption(maxWaitOption(3_600_000));

export const withChangeOptions = (command: Command) =>
  extend(command.option('--plan', 'only show how the queues would change'), withWaiting);

function planText(paint: Paint, plans: readonly QueueChangePlan[]): string {
  const countText = (layout: Goal['to'], group: string): string =>
    layoutText([{ ...countsOn(layout, group), group: '' }]).slice(1);
  const rows = plans.flatMap(({ topic, from, to }) =>
    groupsOf(from, to).map((group) => [topic, group, countText(from, group), countText(to, group)]),
  );
  const shared = sharedNotes(plans.map(({ topic, warnings }) => ({ name: topic, notes: warnings })));
  const warnings = new Set(
    plans.flatMap(({ topic, warnings }) => warnings.map((text) => `${shared.get(text) ?? topic}: ${text}`)),
  );
  return [
    table(paint, ['TOPIC', 'GROUP', 'QUEUES NOW', 'AFTERWARDS'], rows),
    lineList([...new Set(plans.flatMap(({ notes }) => notes))]),
    ...[...warnings].map((text) => `${paint.warning('warning:')} ${lineList([text])}`),
  ].join('\n');
}

export const changeSection = (
  paint: Paint,
  { from, to, phase, isAborted, waitsFor }: NonNullable<QueueChangeProgress['change']>,
): string =>
  section(
    paint,
    'CHANGE OF QUEUES',
    facts([
      ['from', layoutText(from)],
      ['to', layoutText(to)],
      ['phase', isAborted ? `${phase}, aborted` : phase],
      ...waitsFor.map((text, at): [string, string] => [at === 0 ? 'status' : '', text]),
    ]),
  );

async function backlogText(invocation: Invocation, topic: string): Promise<string> {
  const answer = await askForBacklogs({ ...invocation, progress: NO_PROGRESS }, { topic });
  const parts = (answer.ok ? answer.value.backlogs : []).flatMap(({ group, consumerGroups }) => {
    const count = Math.max(0, ...consumerGroups.map(({ unread, pending }) => unread + pending));
    return count === 0 ? [] : `${counted(count, 'message')} on ${group}`;
  });
  return parts.length === 0 ? '' : ` (backlog: ${parts.join(', ')})`;
}

/** Polls one topic's change. Returns null when the topic has the requested queues, and otherwise the failure. */
async function followOne(
  invocation: Invocation,
  { topic, to }: Goal,
  deadlineMs: number,
): Promise<Outcome | null> {
  const { client, cluster, progress } = invocation;
  let said = { line: '', atMs: 0 };
  const look = () => client.call('queueChangeGet', { parameters: { topic }, query: { cluster } });
  for await (const answer of follow(look, { everyMs: POLL_MS, forMs: deadlineMs - performance.now() })) {
    if (!answer.ok && isRefusedWith(answer.failure, 'unknownTopic')) return failureOutcome(answer.failure);
    if (!answer.ok) continue;
    const { queues, change } = answer.value;
    if (change === null && isSameLayout(queues, to)) return null;
    if (change === null)
      return {
        exit: EXIT.refused,
        json: answer.value,
        text: `pollux: the change was aborted; ${topic} has the queues ${layoutText(queues)}`,
      };
    const line = `${topic}: ${change.phase}: ${change.waitsFor.join('; ')}`;
    if (line === said.line && performance.now() - said.atMs < REPEAT_MS) continue;
    progress.note(line + (await backlogText(invocation, topic)));
    said = { line, atMs: performance.now() };
  }
  return failed(
    'outcomeUnknown',
    `the change of ${topic} was not over in time; it goes on by itself\n  next: '${commandLine('topic show', [topic], { cluster })}' says what it waits for`,
  );
}

async function awaitAll(
  invocation: Invocation,
  goals: readonly Goal[],
  json: unknown,
  options: FollowOptions,
): Promise<Outcome> {
  const { cluster, interruption } = invocation;
  const name = goals.length === 1 ? (goals[0]?.topic ?? '') : 'TOPIC';
  const follows = `'${commandLine('topic show', [name], { cluster })}' follows it`;
  const goesOn = options.isAbort
    ? `the abort goes on in the tier; ${follows}`
    : `the change goes on in the tier; ${follows}, and '${commandLine('topic abort', [name], { cluster })}' takes it back`;
  if (!options.wait) return done(json, goesOn);
  interruption.say(goesOn);
  const deadlineMs = performance.now() + options.maxWait;
  for (const goal of goals) {
    const failure = await followOne(invocation, goal, deadlineMs);
    if (failure !== null) return failure;
  }
  return done(
    json,
    lineList(goals.map(({ topic, to }) => `topic ${topic} has the queues ${layoutText(to)}`)),
  );
}

async function followAll(
  invocation: Invocation,
  goals: readonly Goal[],
  json: unknown,
  options: FollowOptions,
): Promise<Outcome> {
  const topics = goals.map(({ topic }) => topic);
  return withFileLines(invocation, topics, await awaitAll(invocation, goals, json, options));
}

/**
 * Changes the queues of `topics`. Every topic is planned before the first is changed, so that a refused plan leaves
 * nothing half done.
 */
export async function changeQueues(
  invocation: Invocation,
  topics: readonly string[],
  request: QueueRequest,
  options: ChangeOptions,
): Promise<Outcome> {
  const { client, cluster, confirm, paint, progress } = invocation;
  const askForChange = (topic: string, plan: boolean) =>
    progress.during(
      `${plan ? 'planning' : 'beginning'} the change of ${topic}`,
      client.call('queueChangeBegin', {
        parameters: { topic },
        query: { cluster },
        body: { ...request, plan },
      }),
    );
  const plans: QueueChangePlan[] = [];
  for (const topic of topics) {
    const plan = orFail(await askForChange(topic, true));
    if (!isSameLayout(plan.from, plan.to)) plans.push(plan);
  }
  if (plans.length === 0) return done({ plans }, 'nothing to do: the queues are as asked');
  if (options.plan) return done({ plans }, `${planText(paint, plans)}\nnothing was changed`);
  for (const line of planText(paint, plans).split('\n')) progress.note(line);
  if (confirm !== null && plans.some(({ strandsClients }) => strandsClients)) {
    const isConfirmed = await confirm(paint.warning('Move, although connected clients cannot follow?'));
    if (!isConfirmed) return NOT_CONFIRMED;
  }
  const begun: QueueChangePlan[] = [];
  for (const { topic } of plans) {
    const answer = await askForChange(topic, false);
    if (!answer.ok) {
      if (begun.length > 0)
        progress.note(`the changes of ${begun.map((one) => one.topic).join(', ')} have begun, and go on`);
      return failureOutcome(answer.failure);
    }
    begun.push(answer.value);
  }
  // An unsafe move ends only when the old brokers are back.
  return followAll(
    invocation,
    begun,
    { plans: begun },
    { ...options, wait: options.wait && request.unsafe !== true },
  );
}

type MoveOptions = ChangeOptions & { readonly to: string[]; readonly from?: string; readonly unsafe?: true };

const withTargets = (command: Command) =>
  extend(
    command.requiredOption(
      '--to <group>',
      'the group that receives the queues; repeat it to spread them over several',
      collect(String),
    ),
    withChangeOptions,
  );

export const topicMove: Subcommand = (register) =>
  register(
    withTargets(new Command('move'))
      .description(
        'move the queues of a topic to other broker groups, or to an external cluster; no message is left unread',
      )
      .argument('<topic>')
      .option('--from <group>', 'move only the queues that are on this group')
      .option(
        '--unsafe',
        'if the old brokers are down, switch clients to the new brokers at once; messages with the same key may then be consumed out of order',
      ),
    (invocation, { positionals, options }) =>
      changeQueues(
        invocation,
        positionals,
        { move: { from: options.from, to: options.to }, unsafe: options.unsafe },
        options,
      ),
  );

async function drainSet(invocation: Invocation, from: string, options: MoveOptions): Promise<Outcome> {
  const { client, cluster } = invocation;
  const list = orFail(await client.call('rocketmqClusterTopics', { parameters: { cluster } }));
  if (list.leftOff > 0)
    return failed(
      'usage',
      `cluster ${cluster} has too many topics to list; move them with 'pollux topic move'`,
    );
  const topics = list.topics.filter(({ queues }) => queues.some(({ set }) => set === from));
  return changeQueues(
    invocation,
    topics.map(({ name }) => name),
    { move: { from, to: options.to } },
    options,
  );
}

export const groupDrain: Subcommand = (register) =>
  register(
    withTargets(new Command('drain'))
      .description('move the queues of all topics off a broker group or a RocketMQ broker set')
      .argument('<group>'),
    async (invocation, { positionals: [from], options }) => {
      const { client, cluster, progress } = invocation;
      const [group, list] = await progress.during(
        `asking for the topics of ${from}`,
        Promise.all([
          client.call('groupGet', { parameters: { group: from }, query: { cluster } }),
          listTopics(client, cluster),
        ]),
      );
      if (!group.ok)
        return onHolder(invocation, from, group, {
          topic: () => failureOutcome(group.failure),
          rocketmq: (set) => drainSet({ ...invocation, cluster: set.cluster }, from, options),
        });
      if (!list.ok) return failureOutcome(list.failure);
      const topics = list.value.topics.filter(({ queues, changingGroups = [] }) =>
        [...groupsOf(queues), ...changingGroups].includes(from),
      );
      if (topics.length === 0) return done({ plans: [] }, `nothing to do: ${from} carries no topic`);
      return changeQueues(
        invocation,
        topics.map((topic) => topic.name),
        { move: { from, to: options.to } },
        options,
      );
    },
  );

export const topicAbort: Subcommand = (register) =>
  register(
    withWaiting(new Command('abort'))
      .description('abort a change of queues, and return the topic to its previous queues')
      .argument('<topic>'),
    async (invocation, { positionals: [topic], options }) => {
      const { ask, cluster, paint, progress } = invocation;
      const answer = await ask(`aborting the change of ${topic}`, 'queueChangeAbort', {
        parameters: { topic },
        query: { cluster },
      });
      const { to, warnings = [] } = answer;
      for (const text of warnings) progress.note(`${paint.warning('warning:')} ${text}`);
      return followAll(invocation, [{ topic, to }], answer, { ...options, isAbort: true });
    },
  );
