/**
 * Takes control of a Redis process that pollux has identified at a declared server's address. The process gets that
 * server's `pollux-keeper` user, is fenced, and has its configuration file rewritten. Fencing comes first, so even
 * a server with a read-only file stops taking writes.
 */
import type { ControlAction, ControlOutcome } from '../../core/promotion/control.ts';
import { SHARED_ACCOUNTS } from '../../core/state/groups/accounts.ts';
import { KEEPER_USER, PROBE_USER } from '../access-rules.ts';
import {
  accountCommands,
  type ControlConnection,
  createKeeper,
  openSession,
  openUnprepared,
} from '../control-connection.ts';
import { type ActionStep, done, failed } from '../outcome.ts';
import { refuseLivingTier } from '../tier-mark.ts';
import { type ActionContext, expectIncarnation, transactAndReport } from './context.ts';
import { revoke } from './fence.ts';

type Take = Extract<ControlAction, { kind: 'take' }>;

/**
 * Creates `pollux-keeper` on the expected process. The run id is read on the connection that makes the change,
 * because another connection may reach another server.
 */
async function giveKeeper(
  { settings, target }: ActionContext,
  action: Take,
  opened: ActionStep<ControlConnection>,
): Promise<ActionStep<unknown>> {
  if (!opened.ok) return opened;
  const session = opened.value;
  try {
    const [same, clients] = await Promise.all([
      expectIncarnation(session, action.expectedIncarnation),
      session.ask(['CLIENT', 'LIST']),
    ]);
    if (!same.ok) return same;
    if (!clients.ok) return clients;
    return (
      refuseLivingTier(String(clients.value), target.tier?.id ?? '') ??
      (await createKeeper(session, settings, target))
    );
  } finally {
    session.close();
  }
}

/**
 * Creates `pollux-keeper` with the operator's account or, failing that, with a former keeper password. A server
 * that was prepared under another group or replica name accepts only the keeper password of that name. That
 * password is valid on another server too, so it is sent only at an operator's request.
 */
async function gainAccess(context: ActionContext, action: Take): Promise<ActionStep<unknown>> {
  const { settings, target } = context;
  const asOwner = await giveKeeper(context, action, await openUnprepared(settings, target));
  if (asOwner.ok || !action.isRequested || asOwner.code !== 'missingPermission') return asOwner;
  for (const former of [...action.formerNames, { version: SHARED_ACCOUNTS } as const]) {
    const visitor = await openSession(settings, { ...target, ...former, isVisit: true });
    if (visitor.ok || visitor.code !== 'notPrepared') return giveKeeper(context, action, visitor);
  }
  const advice = 'Set redis.admin, or start the server from a file without the users of pollux';
  return { ...asOwner, detail: `${asOwner.detail}. ${advice}` };
}

export async function take(context: ActionContext, action: Take): Promise<ControlOutcome> {
  let session = await context.session();
  if (!session.ok && session.code === 'notPrepared') {
    const gained = await gainAccess(context, action);
    session = gained.ok ? await context.session() : gained;
  }
  if (!session.ok) return failed(session);
  const same = await expectIncarnation(session.value, action.expectedIncarnation);
  if (!same.ok) return failed(same);
  // Recreate the keeper, which may have been deleted while the control connection stayed open. A server that
  // is prepared below gets its probe user when its file is written.
  const users = action.keepsRole ? [KEEPER_USER, PROBE_USER] : [KEEPER_USER];
  const report = await transactAndReport(
    session.value,
    accountCommands(context.settings, context.target, users),
  );
  if (!report.ok) return failed(report);
  return action.keepsRole
    ? done(report.value)
    : revoke(context, { kind: 'revoke', killClients: true, prepare: true });
}
