/** `pollux server add`, `replace`, `remove`, `drain` and `resume`: each asks for its plan, begins, and follows the change to its end. */

import { Argument, Command } from 'commander';
import type {
  GroupAddAnswer,
  GroupDetail,
  GroupPlanAnswer,
  ReplicaDeclaration,
} from '../../contract/groups.ts';
import { commandFor, commandLine } from '../../core/primitives/command-line.ts';
import type { AdminAnswer } from '../../sdk/admin-client.ts';
import { accessField, type LoginOptions, readLogin, withLoginOptions } from '../access-options.ts';
import { follow, isRefusedWith, orFail } from '../ask.ts';
import { usage } from '../connection.ts';
import { maxWaitOption } from '../duration-options.ts';
import { readReplica } from '../option-values.ts';
import { done, EXIT, failed, failureOutcome, type Outcome } from '../outcome.ts';
import { extend, type Invocation, type Subcommand } from '../register.ts';
import { facts, lineList, type Paint, section } from '../terminal.ts';
import {
  changeLines,
  findingLines,
  POLL_MS,
  serverTable,
  survivalTable,
  type WaitOptions,
} from './group-add.ts';

/** A progress line in which only numbers have changed is printed at most once per this interval. */
const REPEAT_MS = 2_000;
/** A new server may have to copy many gigabytes. */
export const CHANGE_WAIT_MS = 3_600_000;

type Options = WaitOptions &
  LoginOptions & { readonly plan?: true; readonly alignSettings?: true; readonly forget?: true };

/** A requested change of one server: `order` is the kind of change, and `id` is the server. */
type Goal = { readonly order: keyof typeof ORDERS; readonly id: string };

const replicaIn = ({ replicas }: GroupDetail, id: string) => replicas.find((one) => one.id === id);
const changeIn = ({ serverChanges }: GroupDetail, id: string) =>
  serverChanges?.find(({ replica }) => replica === id);

const joinedText = (group: GroupDetail, id: string): string | null =>
  changeIn(group, id) === undefined && replicaIn(group, id)?.caughtUp === true ? 'is in the sync set' : null;

function removedText(group: GroupDetail, id: string): string | null {
  if (replicaIn(group, id) !== undefined) return null;
  const change = changeIn(group, id);
  if (change === undefined) return 'is removed, and pollux no longer manages it';
  return change.stage === 'away' ? `is removed; ${change.message}` : null;
}

const JOINS = 'catches up without holding up any write, then joins the sync set';
const LEAVES = 'leaves the sync set; its clients and readers are cut off, and find another server';

/** For each kind of change: the steps that the plan lists, and `end`, which returns the final message or null. */
const ORDERS = {
  add: { steps: ['is fenced and prepared', JOINS], end: joinedText },
  resume: { steps: [JOINS], end: joinedText },
  remove: {
    steps: [
      LEAVES,
      'gets its rights and settings back if it answers; it keeps its data, read-only, and follows nobody',
    ],
    end: removedText,
  },
  forget: { steps: ['is forgotten, and stays as it is'], end: removedText },
  drain: {
    steps: [LEAVES, 'joins again after its restart'],
    end: (group: GroupDetail, id: string): string | null => {
      const change = changeIn(group, id);
      return change?.stage === 'drained' ? `is drained: ${change.message}` : null;
    },
  },
} as const;

function planText(paint: Paint, name: string, goals: readonly Goal[], plan: GroupPlanAnswer): string {
  const steps = goals.flatMap(({ order, id }) => ORDERS[order].steps.map((step) => `${id} ${step}`));
  const head = facts([
    ['plan for', `${name} (nothing was changed)`],
    ['fit', plan.fit ? paint.good('yes') : paint.bad('no, see the problems below')],
  ]);
  return [
    `${head}\n`,
    section(paint, 'STEPS', lineList(steps.map((step, position) => `${position + 1}. ${step}`))),
    section(paint, 'NEW SERVER', plan.servers.length === 0 ? '' : serverTable(paint, plan)),
    section(paint, 'WOULD CHANGE', changeLines(plan)),
    section(paint, 'PROBLEMS', findingLines(paint.bad('!'), plan.problems)),
    section(paint, 'WARNINGS', findingLines(paint.warning('!'), plan.warnings)),
    section(paint, 'SURVIVES AFTERWARDS', survivalTable(paint, plan)),
  ].join('');
}

/** Returns the command's outcome once the change is complete or needs an operator, and null while it is running. */
function outcomeOf(group: GroupDetail, goals: readonly Goal[]): Outcome | null {
  const ends = goals.map(({ order, id }) => ({ id, text: ORDERS[order].end(group, id) }));
  const open = ends.find(({ text }) => text === null);
  if (open === undefined) return done({ group }, lineList(ends.map(({ id, text }) => `${id} ${text}`)));
  const change = changeIn(group, open.id);
  return change?.needsOperator === true ? failed('outcomeUnknown', lineList([change.message])) : null;
}

/** Polls the group and prints progress until the change ends or the wait times out. Unanswered polls are retried. */
async function awaitChange(
  { client, cluster, progress }: Invocation,
  name: string,
  goals: readonly Goal[],
  maxWaitMs: number,
): Promise<Outcome> {
  const said = new Map<string, { readonly line: string; readonly atMs: number }>();
  const say = (line: string): void => {
    const words = line.replace(/ \d+/g, '');
    const last = said.get(words);
    if (last !== undefined && (last.line === line || performance.now() - last.atMs < REPEAT_MS)) return;
    said.set(words, { line, atMs: performance.now() });
    progress.note(line);
  };
  const look = () => client.call('groupGet', { parameters: { group: name }, query: { cluster } });
  for await (const answer of follow(look, { everyMs: POLL_MS, forMs: maxWaitMs })) {
    if (!answer.ok && isRefusedWith(answer.failure, 'unknownGroup')) return failureOutcome(answer.failure);
    if (!answer.ok || answer.value.stale) continue;
    const outcome = outcomeOf(answer.value, goals);
    if (outcome !== null) return outcome;
    for (const { order, id } of goals) {
      const change = changeIn(answer.value, id);
      if (change !== undefined) say(`${id}: ${change.stage}: ${change.message}`);
      for (const alert of answer.value.alerts)
        if (order !== 'remove' && alert.subject.server === id) say(alert.message);
    }
  }
  return failed(
    'outcomeUnknown',
    `the change was not over after ${maxWaitMs / 1_000} s; it goes on by itself\n  next: '${commandLine('group show', [name], { cluster })}' says what it waits for`,
  );
}

type Change = {
  readonly group: string;
  /** Called with null, requests the plan. Called with that plan, starts the change. */
  readonly ask: (plan: GroupPlanAnswer | null) => Promise<AdminAnswer<GroupAddAnswer>>;
  readonly goalsOf: (plan: GroupPlanAnswer) => readonly Goal[];
};

async function carryOut(
  invocation: Invocation,
  { group, ask, goalsOf }: Change,
  options: Options,
): Promise<Outcome> {
  const { cluster, paint, progress } = invocation;
  const planned = orFail(await progress.during('making the plan', ask(null)));
  if (planned.kind !== 'plan') return failed('outcomeUnknown', 'the node answered without a plan');
  const { plan } = planned;
  const goals = goalsOf(plan);
  const shown = planText(paint, `${cluster}/${group}`, goals, plan);
  if (!plan.fit)
    return {
      exit: EXIT.refused,
      json: planned,
      shown,
      text: 'pollux: nothing was changed; repair the problems above, then try again',
    };
  if (options.plan) return done(planned, shown);
  for (const { message } of plan.warnings) progress.note(`warning: ${message}`);
  const begun = orFail(await progress.during('beginning the change', ask(plan)));
  const goesOn = `the change has begun, and goes on without this command; '${commandLine('group show', [group], { cluster })}' follows it`;
  if (!options.wait) return done(begun, goesOn);
  const show = commandFor({ cluster, name: group }, 'group show');
  invocation.interruption.say(`the change of ${group} goes on in the tier; '${show}' follows it`);
  progress.note(goesOn);
  return progress.during('waiting for its end', awaitChange(invocation, group, goals, options.maxWait));
}

const changeCommand = (name: string, description: string) =>
  new Command(name)
    .description(description)
    .argument('<group>', 'the name of the broker group')
    .option('--plan', 'only show what would happen')
    .option('--no-wait', 'do not wait until the work is complete')
    .addOption(maxWaitOption(CHANGE_WAIT_MS));

const newServerArgument = () =>
  new Argument(
    '<server>',
    'the new server: [ID=]HOST:PORT@SITE[,priority=N][,replication=HOST:PORT][,announced=HOST:PORT]',
  );

const withNewServer = (command: Command) =>
  withLoginOptions(command).option(
    '--align-settings',
    "copy the master's Redis settings and users to the new server, both at run time and into its configuration file",
  );

function serverIn(text: string): ReplicaDeclaration {
  try {
    return readReplica(text);
  } catch (error) {
    throw usage(
      `the server '${text}' cannot be read: ${error instanceof Error ? error.message : String(error)}`,
    );
  }
}

export async function addServer(
  invocation: Invocation,
  group: string,
  declared: ReplicaDeclaration,
  replaces: string | null,
  options: Options,
): Promise<Outcome> {
  const { client, cluster } = invocation;
  const { access: login } = accessField(await readLogin(options));
  const idIn = ({ servers }: GroupPlanAnswer): string => servers[0]?.replica ?? '';
  const ask: Change['ask'] = (plan) => {
    const server = plan === null ? declared : { ...declared, id: idIn(plan) };
    const body = {
      server,
      replaces,
      login,
      alignSettings: options.alignSettings === true,
      plan: plan === null,
    };
    return client.call('replicaAdd', { parameters: { group }, query: { cluster }, body });
  };
  const removal: Goal[] = replaces === null ? [] : [{ order: 'remove', id: replaces }];
  return carryOut(
    invocation,
    { group, ask, goalsOf: (plan) => [{ order: 'add', id: idIn(plan) }, ...removal] },
    options,
  );
}

const replicaAdd: Subcommand = (register) =>
  register(
    extend(changeCommand('add', 'add a server to a running group'), withNewServer).addArgument(
      newServerArgument(),
    ),
    (invocation, { positionals: [group, server], options }) =>
      addServer(invocation, group, serverIn(server), null, options),
  );

const replicaReplace: Subcommand = (register) =>
  register(
    extend(
      changeCommand(
        'replace',
        'add a new server, and remove the named slave once the new one has caught up',
      ).argument('<server-id>', "the id of the server, as 'group show' lists it"),
      withNewServer,
    ).addArgument(newServerArgument()),
    (invocation, { positionals: [group, replica, server], options }) =>
      addServer(invocation, group, serverIn(server), replica, options),
  );

export function orderServer(
  invocation: Invocation,
  group: string,
  replica: string,
  order: Exclude<Goal['order'], 'add'>,
  options: Options,
): Promise<Outcome> {
  const { client, cluster } = invocation;
  const ask: Change['ask'] = (plan) =>
    client.call('replicaOrder', {
      parameters: { group, replica },
      query: { cluster },
      body: { order, plan: plan === null },
    });
  return carryOut(invocation, { group, ask, goalsOf: () => [{ order, id: replica }] }, options);
}

const replicaOrder =
  (name: 'remove' | 'drain' | 'resume', description: string): Subcommand =>
  (register) => {
    const command = changeCommand(name, description).argument(
      '<server-id>',
      "the id of the server, as 'group show' lists it",
    );
    if (name === 'remove')
      command.option(
        '--forget',
        'stop trying to restore the settings of a removed server that is permanently gone',
      );
    return register(command, (invocation, { positionals: [group, replica], options: given }) => {
      // Only `remove` has --forget, so its type cannot be inferred.
      const options: Options = given;
      return orderServer(invocation, group, replica, options.forget ? 'forget' : name, options);
    });
  };

export const serverChangeCommands = [
  replicaAdd,
  replicaReplace,
  replicaOrder('remove', "remove a slave from its group, and undo pollux's changes on it"),
  replicaOrder(
    'drain',
    'take a slave out of the sync set until it restarts, so that the restart delays no write',
  ),
  replicaOrder('resume', 'let a drained slave rejoin the sync set without a restart'),
] as const;
