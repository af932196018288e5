/**
 * Fences (revokes) a server: afterwards it acknowledges nothing and helps no other server to acknowledge. One
 * transaction does all of it, and a fence that has missed a user does not count. The report is read afterwards, because
 * an earlier offset may still grow.
 */

import type { ServerReport } from '../../core/detection/evidence.ts';
import type { ControlAction, ControlOutcome } from '../../core/promotion/control.ts';
import { closeOtherAccounts, endsWithFence, isPolluxUser, restrictedRules } from '../access-rules.ts';
import { creatingAdministrator } from '../administrator.ts';
import type { RedisCommand } from '../connections.ts';
import type { ControlConnection } from '../control-connection.ts';
import { FENCED_SETTINGS, PING_PERIOD, setCommand } from '../managed-settings.ts';
import { type ActionStep, done, failed, stop, taken } from '../outcome.ts';
import { adoptServer, keptCommands, makeFileSafe } from '../prepare.ts';
import { renewUsersIfBehind } from '../users/renewal.ts';
import { type ActionContext, type DriverSettings, transactAndReport } from './context.ts';

type Revoke = Extract<ControlAction, { kind: 'revoke' }>;

type FenceOptions = {
  readonly users: readonly string[];
  readonly killClients: boolean;
  /** Commands that `default` keeps. Null leaves `default` alone, because the file already restricts it. */
  readonly restrictDefaultTo: readonly (readonly string[])[] | null;
};

/**
 * The commands that fence a server: they delete its replication and producer users, and make it follow an address
 * that refuses connections. A `min-replicas-to-write` that cannot be met is a second lock: it also refuses writes
 * if somebody makes this server a master by hand. Replica connections are killed by type as well, because one that
 * logged in as `default` before would go on replicating.
 *
 * `killClients` ends the connections of every user that does not belong to pollux. Applications may use the
 * operator's account too, and an open connection would keep them at the old master.
 */
export function fenceCommands(settings: DriverSettings, options: FenceOptions): readonly RedisCommand[] {
  const grants = options.users.filter(endsWithFence);
  const applications = options.users.filter((name) => !isPolluxUser(name));
  const { host, port } = settings.blackhole;
  const commands: RedisCommand[] = [];
  if (options.restrictDefaultTo !== null) {
    commands.push(['ACL', 'SETUSER', 'default', ...restrictedRules(options.restrictDefaultTo)]);
    commands.push(...closeOtherAccounts(options.users));
  }
  if (grants.length > 0) commands.push(['ACL', 'DELUSER', ...grants]);
  commands.push(
    setCommand([...FENCED_SETTINGS, ['masteruser', ''], ['masterauth', '']]),
    setCommand([['repl-ping-replica-period', PING_PERIOD.running]]),
    ['REPLICAOF', host, String(port)],
    ['CLIENT', 'KILL', 'TYPE', 'replica'],
    ['CLIENT', 'UNPAUSE'],
  );
  // While preparing, kill the administrator's connections: one may carry an older leader's delayed CONFIG
  // REWRITE.
  const isPreparing = options.restrictDefaultTo !== null;
  const ended = applications.filter(
    (name) => options.killClients || (isPreparing && name === settings.adminUsername),
  );
  commands.push(...ended.map((name) => ['CLIENT', 'KILL', 'USER', name]));
  return commands;
}

async function sessionFor(context: ActionContext, prepare: boolean): Promise<ActionStep<ControlConnection>> {
  const session = await context.session();
  if (session.ok || !prepare || session.code !== 'notPrepared') return session;
  const adopted = await adoptServer(context);
  return adopted.ok ? await context.session() : adopted;
}

/** Fences a server that is being adopted. The same transaction restricts `default`. */
async function fenceAndRestrict(
  session: ControlConnection,
  context: ActionContext,
  { killClients }: Revoke,
): Promise<ActionStep<ServerReport>> {
  const [users, kept, administrator] = await Promise.all([
    session.listUsers(),
    keptCommands(session),
    creatingAdministrator(context, session),
  ]);
  if (!users.ok) return users;
  if (!kept.ok) return kept;
  if (!administrator.ok) return administrator;
  return transactAndReport(session, [
    ...administrator.value,
    ...fenceCommands(context.settings, { users: users.value, killClients, restrictDefaultTo: kept.value }),
  ]);
}

/**
 * The transaction names users, but waiting for their list would cost a round trip. So it is built from the connection's
 * last list, and a new list is requested just ahead of it. The fence counts only if the new list has no further user.
 * Otherwise it is repeated with the new list, as it is if Redis refuses to kill the clients of a user that is gone.
 */
async function fence(
  session: ControlConnection,
  context: ActionContext,
  action: Revoke,
): Promise<ActionStep<ServerReport>> {
  if (action.prepare) return fenceAndRestrict(session, context, action);
  const { killClients } = action;
  const fenceWith = (users: readonly string[]): Promise<ActionStep<ServerReport>> =>
    transactAndReport(
      session,
      fenceCommands(context.settings, { users, killClients, restrictDefaultTo: null }),
    );
  const expected = session.lastListedUsers() ?? [];
  const [users, fenced] = await Promise.all([session.listUsers(), fenceWith(expected)]);
  if (!users.ok) return users;
  if (!fenced.ok && fenced.reason !== 'refused') return fenced;
  const isAffected = (name: string): boolean => endsWithFence(name) || (killClients && !isPolluxUser(name));
  const isComplete = users.value.filter(isAffected).every((name) => expected.includes(name));
  return fenced.ok && isComplete ? fenced : fenceWith(users.value);
}

export async function revoke(context: ActionContext, action: Revoke): Promise<ControlOutcome> {
  let session = await sessionFor(context, action.prepare);
  if (!session.ok) return failed(session);
  const fenced = await fence(session.value, context, action);
  if (!fenced.ok) return failed(fenced);
  if (!action.prepare) return done(fenced.value);
  const renewed = await renewUsersIfBehind(context, session.value, fenced.value.incarnation);
  if (!renewed.ok) return failed(renewed);
  const safe = await makeFileSafe(context, session.value);
  if (!safe.ok) return failed(safe);
  session = await context.session();
  if (!session.ok) return failed(session);
  const report = await session.value.report();
  return report.ok ? done(report.value) : failed(report);
}

const setPingPeriod = (period: string): RedisCommand => ['CONFIG', 'SET', 'repl-ping-replica-period', period];
const pauseCommand = (forMs: number): RedisCommand => [
  'CLIENT',
  'PAUSE',
  String(Math.max(1, Math.round(forMs))),
  'WRITE',
];
const UNPAUSE: RedisCommand = ['CLIENT', 'UNPAUSE'];
const RESUME: readonly RedisCommand[] = [UNPAUSE, setPingPeriod(PING_PERIOD.running)];

/**
 * How long `CLIENT PAUSE` may go unanswered before it is cancelled. This is well below the command timeout, which
 * would close the connection.
 */
const TAKE_BACK_AFTER_MS = 1_000;

/**
 * Pauses writes for a planned move. Paused writes wait; they are neither refused nor lost, and the server
 * resumes by itself after `forMs`. Pings to the slaves are suspended too, because each would advance the
 * offset that the chosen slave has to reach. Any action that ends the move restores them: resume, revoke,
 * promote, or the next leader's grant.
 *
 * A busy server executes the pause later, even if the connection is closed by then. So an unanswered pause is
 * cancelled on the same connection, and the server reads both commands together.
 */
export async function pauseWrites(context: ActionContext, forMs: number): Promise<ControlOutcome> {
  const session = await context.session();
  if (!session.ok) return failed(session);
  const report = await new Promise<ActionStep<ServerReport>>((resolve, reject) => {
    const stopTimer = context.timers.after(TAKE_BACK_AFTER_MS, () => {
      void session.value.transact(RESUME);
      resolve(stop('unreachable', 'unreachable', `no answer within ${TAKE_BACK_AFTER_MS} ms`));
    });
    transactAndReport(session.value, [setPingPeriod(PING_PERIOD.heldBack), pauseCommand(forMs)])
      .finally(stopTimer)
      .then(resolve, reject);
  });
  return report.ok ? done(report.value) : failed(report);
}

export async function resumeWrites(context: ActionContext): Promise<ControlOutcome> {
  const session = await context.session();
  if (!session.ok) return failed(session);
  const report = await transactAndReport(session.value, RESUME);
  return report.ok ? done(report.value) : failed(report);
}

/**
 * Runs the action `grant` on a master, and ends a write pause that a former leader has left there in the middle of a
 * planned move. pollux raises `repl-ping-replica-period` whenever it pauses writes, so that setting distinguishes its
 * pause from an operator's own `CLIENT PAUSE`.
 */
export async function endingLeftoverHold(
  context: ActionContext,
  grant: () => Promise<ControlOutcome>,
): Promise<ControlOutcome> {
  const session = await context.session();
  if (!session.ok) return failed(session);
  const [period, outcome] = await Promise.all([
    session.value.askForStrings(['CONFIG', 'GET', 'repl-ping-replica-period']),
    grant(),
  ]);
  if (period.ok && period.value.includes(PING_PERIOD.heldBack)) await session.value.ask(UNPAUSE);
  return outcome;
}

/**
 * The duration of the write pause that lets a master at `maxmemory` accept MULTI ({@link evenIfFull}). The
 * transaction that follows ends the pause, so the duration matters only if that transaction is lost or refused.
 */
const QUEUEING_PAUSE_MS = 500;

const isFull = ({ detail }: { readonly detail: string }): boolean =>
  detail.includes('OOM command not allowed');

const pausingToQueue = (session: ControlConnection): ControlConnection => ({
  ...session,
  transact: async (commands) => {
    const [, replies] = await Promise.all([
      session.ask(pauseCommand(QUEUEING_PAUSE_MS)),
      session.transact([UNPAUSE, ...commands]),
    ]);
    return replies.ok ? taken(replies.value.slice(1)) : replies;
  },
});

/**
 * Retries an action that failed with OOM. A master at `maxmemory` that cannot evict refuses every command
 * within MULTI, but skips that check while writes are paused. The whole action is repeated, because the reads
 * that were pipelined after the refused transaction are invalid.
 */
export async function evenIfFull(
  context: ActionContext,
  act: (context: ActionContext) => Promise<ControlOutcome>,
): Promise<ControlOutcome> {
  const outcome = await act(context);
  if (outcome.kind !== 'failed' || !isFull(outcome)) return outcome;
  const session = async (): Promise<ActionStep<ControlConnection>> => {
    const opened = await context.session();
    return opened.ok ? taken(pausingToQueue(opened.value)) : opened;
  };
  return act({ ...context, session });
}

/** Like {@link evenIfFull}, for a single transaction on a connection other than the control connection. */
export async function transactEvenIfFull(
  session: ControlConnection,
  commands: readonly RedisCommand[],
): ReturnType<ControlConnection['transact']> {
  const replies = await session.transact(commands);
  return replies.ok || !isFull(replies) ? replies : pausingToQueue(session).transact(commands);
}
