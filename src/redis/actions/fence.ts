/**
 * Revokes a server: afterwards it acknowledges nothing and helps no other server to acknowledge. One transaction does
 * it, so it never holds half. The report is read afterwards, because an earlier offset may still grow.
 */
import type { ServerReport } from '../../core/detection/evidence.ts';
import type { SteerAction, SteerOutcome } from '../../core/promotion/steering.ts';
import { closeOtherAccounts, isGrant, isPolluxUser, restrictedRules } from '../access-rules.ts';
import type { Command } from '../connections.ts';
import { FENCED_SETTINGS, PING_PERIOD, setCommand } from '../managed-settings.ts';
import { done, failed, type Step } from '../outcome.ts';
import { adoptServer, keptCommands, makeFileSafe } from '../prepare.ts';
import type { SteeringSession } from '../steering-session.ts';
import { renewUsersIfBehind } from '../users/renewal.ts';
import { type ActionContext, type DriverSettings, transactAndReport } from './context.ts';

type Revoke = Extract<SteerAction, { kind: 'revoke' }>;

type FenceOptions = {
  readonly users: readonly string[];
  readonly killClients: boolean;
  /** Commands that `default` keeps. Null leaves `default` alone, because the file already restricts it. */
  readonly restrictDefaultTo: readonly (readonly string[])[] | null;
};

/**
 * `min-replicas-to-write` out of reach is a second lock: it also refuses writes if somebody makes this server a
 * master by hand. Inbound connections are killed by type as well, because one that logged in as `default` before
 * would go on replicating.
 *
 * `killClients` ends the connections of every user that does not belong to pollux. Programs may use the operator's
 * account too, and an open connection would keep them at the old master.
 */
export function fenceCommands(settings: DriverSettings, options: FenceOptions): readonly Command[] {
  const grants = options.users.filter(isGrant);
  const applications = options.users.filter((name) => !isPolluxUser(name));
  const { host, port } = settings.blackhole;
  const commands: Command[] = [];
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
  // A delayed CONFIG REWRITE of an older leader ends with its connection.
  const isPreparing = options.restrictDefaultTo !== null;
  const ended = applications.filter(
    (name) => options.killClients || (isPreparing && name === settings.adminUsername),
  );
  commands.push(...ended.map((name) => ['CLIENT', 'KILL', 'USER', name]));
  return commands;
}

async function sessionFor(context: ActionContext, prepare: boolean): Promise<Step<SteeringSession>> {
  const session = await context.session();
  if (session.ok || !prepare || session.code !== 'notPrepared') return session;
  const adopted = await adoptServer(context);
  return adopted.ok ? await context.session() : adopted;
}

async function fence(
  session: SteeringSession,
  context: ActionContext,
  action: Revoke,
): Promise<Step<ServerReport>> {
  const users = await session.askForStrings(['ACL', 'USERS']);
  if (!users.ok) return users;
  const kept = action.prepare ? await keptCommands(session) : null;
  if (kept !== null && !kept.ok) return kept;
  return transactAndReport(
    session,
    fenceCommands(context.settings, {
      users: users.value,
      killClients: action.killClients,
      restrictDefaultTo: kept === null ? null : kept.value,
    }),
  );
}

export async function revoke(context: ActionContext, action: Revoke): Promise<SteerOutcome> {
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

/**
 * Holds writes back on a master for a planned move, or lets them go again. The report is read afterwards: from then
 * on the offset stays the same until the pause ends.
 */
async function orderAndReport(context: ActionContext, commands: readonly Command[]): Promise<SteerOutcome> {
  const session = await context.session();
  if (!session.ok) return failed(session);
  const report = await transactAndReport(session.value, commands);
  return report.ok ? done(report.value) : failed(report);
}

const setPingPeriod = (period: string): Command => ['CONFIG', 'SET', 'repl-ping-replica-period', period];

/**
 * Held writes wait; they are neither refused nor lost. The server lets them go by itself after `forMs`. Pings to the
 * slaves are held back as well, because each would move the offset that the chosen slave has to reach. Whatever ends
 * the move resumes them: resume, revoke, promote, or the next leader's grant.
 */
export const pauseWrites = (context: ActionContext, forMs: number): Promise<SteerOutcome> =>
  orderAndReport(context, [
    setPingPeriod(PING_PERIOD.heldBack),
    ['CLIENT', 'PAUSE', String(Math.max(1, Math.round(forMs))), 'WRITE'],
  ]);

export const resumeWrites = (context: ActionContext): Promise<SteerOutcome> =>
  orderAndReport(context, [['CLIENT', 'UNPAUSE'], setPingPeriod(PING_PERIOD.running)]);
