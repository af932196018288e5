/**
 * After a server's restart, recreates its ACL users from the copies in its configuration file (`server-file.ts`),
 * and tells the leader how the server booted.
 */
import type { ServerReport } from '../../core/detection/evidence.ts';
import type { ControlOutcome } from '../../core/promotion/control.ts';
import { isGrant, isReplicationUser, isSavedUser } from '../access-rules.ts';
import type { ControlConnection } from '../control-connection.ts';
import { done, failed } from '../outcome.ts';
import { readSettings } from '../prepare.ts';
import { restoreSavedUsers, writeServerFile } from '../server-file.ts';
import { type ActionContext, blackholeAddress } from './context.ts';

async function restore(context: ActionContext, report: ServerReport): Promise<ControlOutcome> {
  const session = await context.session();
  if (!session.ok) return failed(session);
  const restored = await restoreSavedUsers(session.value);
  if (!restored.ok) return failed(restored);
  const includedUsers = restored.value;
  if (includedUsers === null) return done(report);
  const { settings, target } = context;
  const isFenced = report.follows?.address === blackholeAddress(settings.blackhole);
  const hasNoIncludes = includedUsers !== 'all' && includedUsers.length === 0;
  if (isFenced && hasNoIncludes && (target.usersIn === 'unknown' || target.usersIn === 'main-file')) {
    // No included file declares users, so write the users into the main file under their own names. If this fails, the
    // file keeps the saved copies, which is safe.
    await writeServerFile({ ...context, target: { ...target, usersIn: 'main-file' } }, session.value, {});
  }
  return { kind: 'done', report, includedUsers };
}

export async function restoreUsers(context: ActionContext): Promise<ControlOutcome> {
  const session = await context.session();
  const report = session.ok ? await session.value.report() : session;
  return report.ok ? restore(context, report.value) : failed(report);
}

type Boot = { readonly hasSavedUsers: boolean; readonly wasUnfenced: boolean };

async function readBoot({ settings }: ActionContext, session: ControlConnection): Promise<Boot | null> {
  const [users, found] = await Promise.all([
    session.listUsers(),
    readSettings(session, ['replicaof', 'masteruser']),
  ]);
  if (!users.ok || !found.ok) return null;
  const isFenced = found.value.get('replicaof') === `${settings.blackhole.host} ${settings.blackhole.port}`;
  const isControlled = users.value.some(isGrant) || isReplicationUser(found.value.get('masteruser') ?? '');
  return { hasSavedUsers: users.value.some(isSavedUser), wasUnfenced: !isFenced && !isControlled };
}

/**
 * Runs `revoke` (which fences the server), and then recreates ACL users from their saved copies. Every restarted
 * server is revoked before it is attached or promoted, so no server misses this step. The extra reads are pipelined
 * with the first command of `revoke`, and add no round trip to a failover.
 */
export async function withUsersRestored(
  context: ActionContext,
  revoke: (context: ActionContext) => Promise<ControlOutcome>,
): Promise<ControlOutcome> {
  let asked: Promise<Boot | null> | undefined;
  const outcome = await revoke({
    ...context,
    session: async () => {
      const session = await context.session();
      asked ??= session.ok ? readBoot(context, session.value) : Promise.resolve(null);
      return session;
    },
  });
  const boot = await asked;
  if (!boot || outcome.kind !== 'done' || outcome.report === null) return outcome;
  const restored = boot.hasSavedUsers ? await restore(context, outcome.report) : outcome;
  return restored.kind === 'done' ? { ...outcome, ...restored, wasUnfenced: boot.wasUnfenced } : restored;
}

/**
 * Runs `revoke`, and then saves this tier's marks in the file of a server that it has taken from a predecessor. Otherwise
 * the server would boot with the predecessor's mark, and a predecessor that returns would overwrite its data.
 */
export async function withMarksSaved(
  context: ActionContext,
  revoke: () => Promise<ControlOutcome>,
): Promise<ControlOutcome> {
  const outcome = await revoke();
  const { succession, claim } = context.target.tier ?? {};
  const isTakeover = succession !== undefined && (claim === 'restore' || succession.wasAway);
  if (outcome.kind !== 'done' || !isTakeover) return outcome;
  const session = await context.session();
  const written = session.ok ? await writeServerFile(context, session.value, {}) : session;
  // A file that cannot be written must not keep the group without a master.
  return written.ok || written.reason === 'refused' ? outcome : failed(written);
}
