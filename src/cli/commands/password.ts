/**
 * `pollux group password`: changes the passwords of Redis ACL users, other than pollux's own, on all servers of a
 * group.
 */

import { Command, Option } from 'commander';
import type { UserPasswords } from '../../contract/passwords.ts';
import type { Committed } from '../../contract/scalars.ts';
import { commandFor } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { exactDuration } from '../../core/primitives/quantities.ts';
import type { AdminAnswer } from '../../sdk/admin-client.ts';
import { follow, orFail } from '../ask.ts';
import { usage } from '../connection.ts';
import { maxWaitOption } from '../duration-options.ts';
import { isSelecting, SCOPES, selectedGroups, withSelection } from '../group-selection.ts';
import { listGroups } from '../lists.ts';
import { readDuration } from '../option-values.ts';
import { done, failed, failureOutcome, type Outcome } from '../outcome.ts';
import { readPassword } from '../password-source.ts';
import {
  type CommandLine,
  type Invocation,
  type OptionsOf,
  type Subcommand,
  subcommands,
} from '../register.ts';
import { lineList, table } from '../terminal.ts';
import { timeText } from '../words.ts';

const POLL_INTERVAL_MS = 250;

type OrderLine = CommandLine<[groups: string[]], OptionsOf<typeof orderCommand>>;
type Target = {
  readonly parameters: { readonly group: string };
  readonly query: { readonly cluster: string };
};
type Server = UserPasswords['servers'][number];

const targetOf = ({ cluster }: Invocation, group: string): Target => ({
  parameters: { group },
  query: { cluster },
});

const orderCommand = (name: string, description: string) =>
  withSelection(new Command(name), SCOPES.managedRedis)
    .description(description)
    .argument('[groups...]')
    .option(
      '--user <name>',
      "the Redis ACL user whose password changes; for 'default', requirepass and the password of the producers' users change too",
      'default',
    )
    .option('--no-wait', 'do not wait until the servers have applied the change')
    .addOption(maxWaitOption(60_000, 'the maximum time to wait until the servers have applied the change'));

async function groupsOf(
  invocation: Invocation,
  { positionals: [words], options }: OrderLine,
): Promise<AdminAnswer<readonly string[]>> {
  if (words.length > 0 === isSelecting(options)) throw usage('name groups, or give --all or --label');
  if (isSelecting(options)) return selectedGroups(invocation, options, SCOPES.managedRedis);
  const answer = await listGroups(invocation.client, invocation.cluster);
  if (!answer.ok) return answer;
  const names = new Set(answer.value.groups.map(({ name }) => name));
  // An argument that names no group may be a password typed by mistake, so it is neither sent nor printed.
  const unknown = words.findIndex((word) => !names.has(word));
  if (unknown < 0) return { ...answer, value: [...new Set(words)] };
  const message = `Argument ${unknown + 1} is no group of the cluster ${invocation.cluster}; nothing was changed.`;
  return {
    ok: false,
    failure: { kind: 'refused', refusal: { code: 'unknownGroup', message }, node: answer.node },
  };
}

/**
 * True once the master has the change in memory and every slave has it in its configuration or ACL file. The remaining
 * steps wait for an absent server to return, or for the master to become a slave.
 */
const isCarriedOut = ({ servers }: UserPasswords): boolean =>
  servers.some(({ role, inMemory }) => role === 'master' && inMemory) &&
  servers.every(({ role, inFile }) => role === 'master' || role === 'outside' || inFile);

/** Polls until the change is carried out or the deadline passes. Returns the last state, or null if there was none. */
async function awaitCarriedOut(
  invocation: Invocation,
  group: string,
  name: string,
  deadlineMs: number,
): Promise<UserPasswords | null> {
  let shown: UserPasswords | null = null;
  const look = () => invocation.client.call('passwordList', targetOf(invocation, group));
  const forMs = deadlineMs - performance.now();
  for await (const answer of follow(look, { everyMs: POLL_INTERVAL_MS, forMs })) {
    if (answer.ok) shown = answer.value.users.find(({ user }) => user === name) ?? null;
    if (shown !== null && isCarriedOut(shown)) break;
  }
  return shown;
}

function serverText({ role, inMemory, inFile }: Server, switchover: string): string {
  if (inFile) return 'in memory and in its file';
  if (!inMemory)
    return role === 'outside' ? 'not yet; it gets the change before it is attached or promoted' : 'not yet';
  return role === 'master'
    ? `in memory, and again after a restart; its file follows once it is a slave (${switchover})`
    : 'in memory; its file is not written yet';
}

function groupLines(
  invocation: Invocation,
  group: string,
  { user, formerEndWallMs, servers }: UserPasswords,
): string[] {
  const subject = { name: group, cluster: invocation.cluster };
  const finish = commandFor(subject, 'group password finish', { user: user !== 'default' && user });
  const switchover = commandFor(subject, 'group switchover');
  return [
    `${group}: user ${user} takes ${formerEndWallMs === null ? 'only the new password' : 'the new password and the former ones'}`,
    ...servers.map((server) => `  ${server.replica}: ${serverText(server, switchover)}`),
    formerEndWallMs === null
      ? '  connections that have logged in before stay open'
      : `  the former ones end about ${timeText(formerEndWallMs)}, or with: ${finish}`,
  ];
}

const NODES_HINT =
  "If redis.applicationPassword or redis.admin of the nodes is this user's, store the new password there too. No node has to restart for these groups. Gateways need the password of default in their --brokers-file.";

/** Sends the request for each group, and then waits for all of them. Stops at the first refusal. */
async function order(
  invocation: Invocation,
  line: OrderLine,
  send: (target: Target) => Promise<AdminAnswer<Committed>>,
): Promise<Outcome> {
  const { progress } = invocation;
  const { user, wait, maxWait: maxWaitMs } = line.options;
  const groups = orFail(await progress.during('asking for the groups', groupsOf(invocation, line)));
  const committed: string[] = [];
  const committedText = (): string => `the change is committed for ${committed.join(', ')}`;
  for (const group of groups) {
    const answer = await progress.during(`changing ${group}`, send(targetOf(invocation, group)));
    if (!answer.ok) {
      if (committed.length > 0) progress.note(`${committedText()}, and goes on there`);
      return failureOutcome(answer.failure);
    }
    committed.push(group);
    const notBegun = groups.length - committed.length;
    const rest = notBegun === 0 ? '' : `; not confirmed: ${counted(notBegun, 'further group')}`;
    invocation.interruption.say(
      `${committedText()}, and goes on in the tier; '${commandFor({ cluster: invocation.cluster, name: group }, 'group password list')}' follows it${rest}`,
    );
  }
  if (!wait)
    return done({ committed }, `${committedText()}; 'pollux group password list GROUP' shows how far it is`);
  const deadlineMs = performance.now() + maxWaitMs;
  const shown: (UserPasswords & { readonly group: string })[] = [];
  const late: string[] = [];
  for (const group of committed) {
    const found = await progress.during(
      `waiting for the servers of ${group}`,
      awaitCarriedOut(invocation, group, user, deadlineMs),
    );
    if (found !== null) shown.push({ group, ...found });
    if (found === null || !isCarriedOut(found)) late.push(group);
  }
  const text = lineList([...shown.flatMap((one) => groupLines(invocation, one.group, one)), NODES_HINT]);
  if (late.length === 0) return done({ committed, groups: shown }, text);
  const why = `not all servers of ${late.join(', ')} have the change after ${maxWaitMs / 1_000} s. It goes on by itself; 'pollux status' says what holds it up`;
  return { ...failed('outcomeUnknown', why), shown: text };
}

const passwordChange: Subcommand = (register) =>
  register(
    orderCommand(
      'change',
      "set a user's new password on all servers; the old passwords stay valid for the time given by --keep-old",
    )
      .option('--from <file>', 'the file that holds the new password; give - to read standard input')
      .addOption(
        new Option('--from-env <variable>', 'the environment variable that holds the new password').conflicts(
          'from',
        ),
      )
      .addOption(
        new Option(
          '--keep-old <duration>',
          'how long old passwords stay valid, such as 30m or 7d; 0 revokes them at once',
        )
          .argParser((text) => (/^0[smhd]?$/.test(text) ? 0 : readDuration(text)))
          .default(LIMITS.defaultKeepOldMs, exactDuration(LIMITS.defaultKeepOldMs)),
      ),
    async (invocation, line) => {
      const { user, keepOld: keepOldMs } = line.options;
      const body = { user, keepOldMs, password: await readPassword(line.options, invocation.environment) };
      return order(invocation, line, (target) =>
        invocation.client.call('passwordChange', { ...target, body }),
      );
    },
  );

const passwordFinish: Subcommand = (register) =>
  register(orderCommand('finish', "revoke a user's old passwords now"), (invocation, line) =>
    order(invocation, line, (target) =>
      invocation.client.call('passwordFinish', { ...target, body: { user: line.options.user } }),
    ),
  );

const passwordList: Subcommand = (register) =>
  register(
    new Command('list')
      .description("list a group's users, and the progress of each password change")
      .argument('<group>'),
    async (invocation, { positionals: [group] }) => {
      const { ask, paint } = invocation;
      const answer = await ask('asking for the users', 'passwordList', targetOf(invocation, group));
      if (answer.users.length === 0)
        return done(
          answer,
          `no users of ${group} are known; pollux reads those of active Redis groups that it manages`,
        );
      const rows = answer.users.map(({ user, passwords, formerEndWallMs, servers }) => [
        user,
        passwords === null ? paint.warning('none needed') : String(passwords),
        formerEndWallMs === null ? '' : timeText(formerEndWallMs),
        servers.flatMap(({ replica, inMemory }) => (inMemory ? [] : replica)).join(','),
        servers.flatMap(({ replica, inFile }) => (inFile ? [] : replica)).join(','),
      ]);
      return done(
        answer,
        table(paint, ['USER', 'PASSWORDS', 'FORMER ONES END', 'NOT YET ON', 'NOT YET IN THE FILE OF'], rows),
      );
    },
  );

export const password = subcommands(passwordChange, passwordFinish, passwordList);
