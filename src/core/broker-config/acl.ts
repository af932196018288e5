/** Compares the ACL users of two brokers. RocketMQ keeps users on each broker, and only the plug-in replicates them. */

import { counted } from '../primitives/figure-text.ts';
import { firstNames } from '../primitives/lists.ts';

const USERS_NAMED = 5;

export type AclUser = {
  /** A keyed digest, which tells only whether two passwords are equal. */
  readonly passwordDigest: string;
  readonly isEnabled: boolean;
  /** A super user needs no rights. */
  readonly isSuper: boolean;
  /** Each text stands for one action on one resource. Null if the broker does not check rights. */
  readonly rights: { readonly allowed: ReadonlySet<string>; readonly denied: ReadonlySet<string> } | null;
};

export type Acl =
  | { readonly kind: 'off' }
  /** The broker has ACL, but its users are unknown. `why` is a whole sentence. `isRefused`: the nodes' account may not list them. */
  | { readonly kind: 'unread'; readonly why: string; readonly isRefused?: boolean }
  | { readonly kind: 'read'; readonly users: ReadonlyMap<string, AclUser> };

/** `unchecked`: the broker refuses the nodes, so its users cannot be listed. */
export const LOCKOUT_CAUSES = ['missing', 'disabled', 'otherPassword', 'fewerRights', 'unchecked'] as const;

const LOCKOUTS: Readonly<Record<Lockout['cause'], (users: string) => string>> = {
  missing: (users) => `lacks ${users}`,
  disabled: (users) => `has disabled ${users}`,
  otherPassword: (users) => `has another password for ${users}`,
  fewerRights: (users) => `lacks rights of ${users}`,
  unchecked: (users) => `may lack ${users}`,
};

/** A user who can work at one broker, and cannot do the same at another. */
export type Lockout = { readonly user: string; readonly cause: (typeof LOCKOUT_CAUSES)[number] };

/** Whether the broker lets this user do anything. */
export const canWork = ({ isEnabled, isSuper, rights }: AclUser): boolean =>
  isEnabled && (isSuper || rights === null || rights.allowed.size > 0);

const textOfUser = ({ rights, ...fields }: AclUser): string =>
  JSON.stringify([fields, [...(rights?.allowed ?? [])].sort(), [...(rights?.denied ?? [])].sort()]);

export const isSameUser = (one: AclUser | undefined, other: AclUser): boolean =>
  one !== undefined && textOfUser(one) === textOfUser(other);

function losesRights(here: AclUser, there: AclUser): boolean {
  const { rights: had } = here;
  const { rights: has } = there;
  if (there.isSuper || has === null) return false;
  if (here.isSuper) return true;
  if (had === null) return has.allowed.size === 0;
  return (
    [...had.allowed].some((right) => !has.allowed.has(right)) ||
    [...has.denied].some((right) => !had.denied.has(right))
  );
}

function causeOf(here: AclUser, there: AclUser | undefined): Lockout['cause'] | null {
  if (!here.isEnabled) return null;
  if (there === undefined) return 'missing';
  if (!there.isEnabled) return 'disabled';
  if (there.passwordDigest !== here.passwordDigest) return 'otherPassword';
  return losesRights(here, there) ? 'fewerRights' : null;
}

/** The users whom a change of the master from one broker to the other would lock out, wholly or in part. */
export function lockoutsOf(from: Acl, to: Acl): Lockout[] {
  if (from.kind !== 'read' || to.kind !== 'read') return [];
  return [...from.users].flatMap(([user, here]) => {
    const cause = causeOf(here, to.users.get(user));
    return cause === null ? [] : { user, cause };
  });
}

function textOfLockouts(lockouts: readonly Lockout[], usersText: (users: string[]) => string): string | null {
  const parts = Object.entries(LOCKOUTS).flatMap(([cause, textOf]) => {
    const users = [...new Set(lockouts.filter((one) => one.cause === cause).map(({ user }) => user))].sort();
    return users.length === 0 ? [] : textOf(usersText(users));
  });
  return parts.length === 0 ? null : parts.join(', and ');
}

/**
 * Completes a sentence about a broker, as in "lacks the ACL user shop". Null without a lockout. Only a caller who may see a
 * broker set's details may get this text, so it must reach no alert, forecast or record.
 */
export const namedLockoutText = (lockouts: readonly Lockout[]): string | null =>
  textOfLockouts(
    lockouts,
    (users) => `the ACL ${users.length === 1 ? 'user' : 'users'} ${firstNames(users, USERS_NAMED)}`,
  );

/** Like {@link namedLockoutText}, for everybody: "lacks 1 ACL user". */
export const countedLockoutText = (lockouts: readonly Lockout[]): string | null =>
  textOfLockouts(lockouts, (users) => counted(users.length, 'ACL user'));

/**
 * Nodes of 0.6.0 wrote {@link namedLockoutText} into the records of elections. A name can contain any character, so
 * everything from the first name on is left out.
 */
export const withoutUserNames = (recorded: string): string =>
  recorded.replace(/the ACL users? .*/s, 'some ACL users');
