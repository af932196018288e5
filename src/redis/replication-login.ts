/**
 * The login with which a slave follows its master once pollux stops managing it (a release). Its login from before
 * adoption may not work any more: a former master had none, and passwords change.
 */
import { z } from 'zod';
import { type GroupKey, replicaId } from '../core/primitives/identifiers.ts';
import { OWN_ACCOUNTS } from '../core/state/groups/accounts.ts';
import { type AccessEntry, derivePassword, takesPassword } from './access-rules.ts';
import { openSealedText, sealText } from './sealed-text.ts';

/** `masteruser` and `masterauth`. An empty user means `default`. */
const loginSchema = z.object({ user: z.string(), password: z.string() });
export type ReplicationLogin = Readonly<z.infer<typeof loginSchema>>;

export const NO_LOGIN: ReplicationLogin = { user: '', password: '' };

/**
 * A user that a release leaves on the servers if no known login works. Its name is not reserved, so the
 * servers can be adopted again.
 */
export const FALLBACK_USER = 'released-replica';

/**
 * The label under which logins are encrypted (`sealText`). It names no group, because an encrypted login moves with
 * its server into another group.
 */
const PURPOSE = 'replication login';

export const sealLogin = (steeringSecret: string, login: ReplicationLogin): string =>
  sealText(steeringSecret, PURPOSE, JSON.stringify(login));

export function openLogin(steeringSecret: string, sealed: string | null): ReplicationLogin | null {
  const text = sealed === null ? null : openSealedText(steeringSecret, PURPOSE, sealed);
  return text === null ? null : loginSchema.parse(JSON.parse(text));
}

export const fallbackLogin = (steeringSecret: string, group: GroupKey): ReplicationLogin => ({
  user: FALLBACK_USER,
  password: derivePassword(
    steeringSecret,
    { version: OWN_ACCOUNTS, group, replica: replicaId('all') },
    FALLBACK_USER,
  ),
});

function accepts(users: readonly AccessEntry[], { user, password }: ReplicationLogin): boolean {
  // Without a password a slave sends no AUTH at all.
  const name = user === '' || password === '' ? 'default' : user;
  const entry = users.find((one) => one.name === name);
  if (entry === undefined || !entry.rules.includes('on')) return false;
  // AUTH without a user's name is an error where `default` needs no password.
  if (entry.rules.includes('nopass')) return password === '' || user !== '';
  return password !== '' && takesPassword(entry, password);
}

/**
 * The first login that one of `users` accepts. Each former login is tried as it was, and then with the `passwords` that
 * are known now. `default` comes last.
 */
export const workingLogin = (
  users: readonly AccessEntry[],
  former: readonly ReplicationLogin[],
  passwords: readonly string[],
): ReplicationLogin | null =>
  [...former, NO_LOGIN]
    .flatMap((login) => [login, ...passwords.map((password) => ({ ...login, password }))])
    .find((login) => accepts(users, login)) ?? null;
