/**
 * pollux takes the administrative commands from `default`, so that no old Sentinel or script can undo a fence. On a
 * server with `requirepass` alone, nobody could run SHUTDOWN or BGSAVE afterwards. Such a server gets the user
 * `pollux-root`, which always has the passwords of `default`.
 */
import { ANY_PASSWORD } from '../core/state/groups/user-record.ts';
import { isPolluxUser, MAY_NOT_REPLICATE, ROOT_USER } from './access-rules.ts';
import type { ActionContext } from './actions/context.ts';
import type { RedisCommand } from './connections.ts';
import type { ControlConnection } from './control-connection.ts';
import { type ActionStep, taken } from './outcome.ts';
import { isPasswordRule, readAccessList } from './users/server-users.ts';

export const ADMINISTRATOR_CHANGE = `create user ${ROOT_USER} with the password of default, because no other user may run SHUTDOWN, CLIENT KILL or BGSAVE`;

/** The command that creates the administrator, if `default` is the only one now and has a password. */
export async function creatingAdministrator(
  { settings }: ActionContext,
  session: ControlConnection,
): Promise<ActionStep<readonly RedisCommand[]>> {
  if (settings.adminUsername !== null || settings.owner === null) return taken([]);
  const entries = await readAccessList(session);
  if (!entries.ok) return entries;
  const enabled = entries.value.filter(({ name, rules }) => !isPolluxUser(name) && rules.includes('on'));
  const answers = await Promise.all(
    enabled.map(({ name }) => session.ask(['ACL', 'DRYRUN', name, 'ACL', 'LIST'])),
  );
  const [only, ...others] = enabled.filter((_, at) => answers[at]?.ok === true && answers[at].value === 'OK');
  const passwords = only?.rules.filter(isPasswordRule) ?? [];
  if (only?.name !== 'default' || others.length > 0 || passwords.includes(ANY_PASSWORD)) return taken([]);
  return taken([
    ['ACL', 'SETUSER', ROOT_USER, 'reset', 'on', ...passwords, '~*', '&*', '+@all', ...MAY_NOT_REPLICATE],
  ]);
}
