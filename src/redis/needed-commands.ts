/**
 * The commands that a managed server has to know, and what an operator is told where one is renamed or
 * forbidden. `rename-command` affects a command with all its subcommands, and lasts for the life of a
 * process.
 */
import { LIMITS } from '../core/primitives/limits.ts';
import type { ControlOutcome, ServerInspection } from '../core/promotion/control.ts';
import type { ActionContext } from './actions/context.ts';
import type { RedisCommand } from './connections.ts';
import type { ControlConnection } from './control-connection.ts';
import { type ActionStep, failed, RENAME_ADVICE, stop, taken } from './outcome.ts';
import { mayRun } from './prepare.ts';

type Finding = ServerInspection['problems'][number];

/**
 * Without one of these a server cannot be fenced, promoted, followed or waited for. The entries have arguments
 * because `ACL DRYRUN` checks their number.
 */
export const NEEDED_COMMANDS: readonly RedisCommand[] = [
  ['REPLICAOF', 'NO', 'ONE'],
  ['CONFIG', 'REWRITE'],
  ['ACL', 'USERS'],
  ['CLIENT', 'LIST'],
  ['MULTI'],
  ['EXEC'],
  ['AUTH', 'password'],
  ['INFO'],
  ['PING'],
  ['PSYNC', '?', '-1'],
  ['REPLCONF'],
  ['WAIT', '0', '0'],
];

/** Commands that a failover does not need. `cost` says what is lost if a server lacks one. */
export const OPTIONAL_COMMANDS: readonly { readonly command: RedisCommand; readonly cost: string }[] = [
  { command: ['SCRIPT', 'KILL'], cost: 'pollux cannot end a script that runs without end' },
  { command: ['FUNCTION', 'LIST'], cost: 'pollux can neither mark its data nor end a function' },
  { command: ['HELLO', '2', 'SETNAME', 'name'], cost: 'another tier cannot see that this one watches it' },
  { command: ['PUBSUB', 'NUMSUB'], cost: 'only the names of their connections show Sentinels' },
  { command: ['COMMAND', 'INFO'], cost: "its commands are not compared with the master's" },
  { command: ['SYNC'], cost: "redis-cli --rdb and Valkey's dual-channel replication fail" },
];

/** What the operator's account runs on a server before pollux has users there. */
const OWNER_COMMANDS: readonly RedisCommand[] = [
  ['ACL', 'SETUSER', 'name'],
  ['ACL', 'USERS'],
  ['ACL', 'LIST'],
  ['CONFIG', 'REWRITE'],
  ['CLIENT', 'LIST'],
];

export const WATCH_ADVICE = 'A managed service fails over by itself, and can be watched with --watch-only';

/** The command that a server's error calls unknown; null for any other error. */
export const unknownCommandIn = (error: string): string | null =>
  /ERR (?:unknown command|Command) ['`](\w{1,32})['`]/.exec(error)?.[1]?.toUpperCase() ?? null;

const dryRun = (session: ControlConnection, command: RedisCommand) =>
  session.ask(['ACL', 'DRYRUN', 'default', ...command]);

/** The names of those `commands` that the server does not know. It uses dry runs, so none of them is run. */
async function unknownAmong(
  session: ControlConnection,
  commands: readonly RedisCommand[],
): Promise<ActionStep<string[]>> {
  const answers = await Promise.all(commands.map((one) => dryRun(session, one)));
  const errors = answers.filter((answer) => !answer.ok);
  const unknown = [...new Set(errors.flatMap(({ detail }) => unknownCommandIn(detail) ?? []))];
  const other = errors.find(({ detail }) => unknownCommandIn(detail) === null);
  if (other === undefined && !unknown.includes('ACL')) return taken(unknown);
  if (other !== undefined && other.reason !== 'refused') return other;
  // `ACL DRYRUN` itself is missing or forbidden, so ask `COMMAND INFO` instead.
  return taken(
    (await unlistedAmong(
      session,
      commands.map(([name = '']) => name),
    )) ?? unknown,
  );
}

/** The `names` that `COMMAND INFO` does not list; undefined if that command fails. */
async function unlistedAmong(
  session: ControlConnection,
  names: readonly string[],
): Promise<string[] | undefined> {
  const listed = await session.ask(['COMMAND', 'INFO', ...names]);
  const entries = listed.ok ? listed.value : null;
  return Array.isArray(entries) ? names.filter((_, at) => entries[at] === null) : undefined;
}

/**
 * The results of {@link readRenamedWrites}, cached per connection: the answer is long, and cannot change without a
 * restart of the server.
 */
const renamedWrites = new WeakMap<ControlConnection, readonly string[] | undefined>();

/** The renamed commands among those that a master sends its slaves. `ACL CAT` still has their standard names. */
export async function readRenamedWrites(session: ControlConnection): Promise<readonly string[] | undefined> {
  if (renamedWrites.has(session)) return renamedWrites.get(session);
  const writes = await session.askForStrings(['ACL', 'CAT', 'write']);
  if (!writes.ok) return undefined;
  const names = new Set(writes.value.flatMap((name) => /^[\w.-]{1,64}/.exec(name.toUpperCase()) ?? []));
  const renamed = await unlistedAmong(session, ['SELECT', ...names].sort().slice(0, LIMITS.comparedCommands));
  renamedWrites.set(session, renamed);
  return renamed;
}

const lackText = (names: readonly string[]): string =>
  `it does not know ${names.join(', ')}, which a failover needs`;

/**
 * The preflight problem for missing commands, with special advice for a hosted Redis. No field of `INFO` reliably
 * identifies a managed service. But such services disable both CONFIG and REPLICAOF.
 */
export const lackProblem = (names: readonly string[]): Finding =>
  names.includes('CONFIG') && names.includes('REPLICAOF')
    ? {
        code: 'managedService',
        message: `${lackText(names)}. It looks like a managed service such as ElastiCache, which fails over by itself: watch it with --watch-only. On a server of your own, remove rename-command and restart it`,
      }
    : { code: 'commandMissing', message: `${lackText(names)}. ${RENAME_ADVICE}. ${WATCH_ADVICE}` };

/**
 * Finds the needed commands that the operator's account may not run. pollux's own users need no check, because
 * pollux sets their rights.
 */
async function ownerProblems(session: ControlConnection, owner: string): Promise<ActionStep<Finding[]>> {
  const answers = await Promise.all(OWNER_COMMANDS.map((command) => mayRun(session, owner, command)));
  const error = answers.find((answer) => !answer.ok);
  if (error !== undefined && error.code !== 'missingPermission') return error;
  const forbidden =
    error === undefined
      ? OWNER_COMMANDS.filter((_, at) => answers[at]?.ok === true && !answers[at].value)
      : [['ACL', 'DRYRUN']];
  if (forbidden.length === 0) return taken([]);
  const names = forbidden.map((command) => command.slice(0, 2).join(' ')).join(', ');
  const message = `user ${owner} may not run ${names}, which preparing the server needs. Allow that, or give the nodes another account as redis.admin. ${WATCH_ADVICE}`;
  return taken([{ code: 'commandForbidden', message }]);
}

/**
 * The preflight check for renamed and forbidden commands. `owner` is the operator's account, if `session` is logged
 * in with it.
 */
export async function tryCommands(
  session: ControlConnection,
  owner: string | null,
): Promise<ActionStep<{ readonly problems: readonly Finding[]; readonly warnings: readonly Finding[] }>> {
  const all = [...NEEDED_COMMANDS, ...OPTIONAL_COMMANDS.map(({ command }) => command)];
  const unknown = await unknownAmong(session, all);
  if (!unknown.ok) return unknown;
  const lacking = unknown.value.filter((name) => NEEDED_COMMANDS.some(([needed]) => needed === name));
  if (lacking.length > 0) return taken({ problems: [lackProblem(lacking)], warnings: [] });
  const problems = owner === null ? taken([]) : await ownerProblems(session, owner);
  if (!problems.ok) return problems;
  const warnings = OPTIONAL_COMMANDS.flatMap(({ command: [name = ''], cost }) =>
    unknown.value.includes(name)
      ? [{ code: 'optionalCommandMissing', message: `it does not know ${name}, so ${cost}` }]
      : [],
  );
  return taken({ problems: problems.value, warnings });
}

/**
 * For each control connection, whether the dry runs of all needed commands have succeeded. A server loses a command only
 * by a restart, which ends the connection.
 */
const knowsNeeded = new WeakMap<ControlConnection, boolean>();

/** Does the dry runs of {@link withCommandsTried} in advance, once for each connection, while no client waits for them. */
export async function tryNeededCommands(session: ControlConnection): Promise<void> {
  if (knowsNeeded.has(session)) return;
  const answers = await Promise.all(NEEDED_COMMANDS.map((one) => dryRun(session, one)));
  const areKnown = answers.every(({ ok }) => ok);
  knowsNeeded.set(session, areKnown);
}

/**
 * Wraps `revoke` so that it fails on a server that lacks a needed command, after fencing the server as far as
 * possible. Every new process is revoked before it joins or is promoted, so such a server does neither. The
 * dry runs are pipelined with the revocation, and add no round trip to a failover.
 */
export async function withCommandsTried(
  context: ActionContext,
  revoke: (context: ActionContext) => Promise<ControlOutcome>,
): Promise<ControlOutcome> {
  let asked: Promise<ActionStep<string[]>> | undefined;
  const outcome = await revoke({
    ...context,
    session: async () => {
      const session = await context.session();
      if (session.ok && knowsNeeded.get(session.value) !== true)
        asked ??= unknownAmong(session.value, NEEDED_COMMANDS);
      return session;
    },
  });
  const unknown = await asked;
  const met = outcome.kind === 'failed' ? unknownCommandIn(outcome.detail) : null;
  const lacking = unknown?.ok === true ? unknown.value : [met ?? []].flat();
  if (lacking.length === 0) return outcome;
  const detail = `${lackText(lacking)}. It neither joins the sync set nor is promoted. ${RENAME_ADVICE}`;
  return failed(stop('refused', 'commandMissing', detail));
}
