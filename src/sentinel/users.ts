/**
 * Users of the Sentinel listener, and what each may see. They come from the node's configuration, and may only look up.
 * A client whose password is a token sees every group, and has the token's role. The hashes of configured passwords are
 * compared in constant time, so that the duration reveals nothing.
 */

import { createHash, timingSafeEqual } from 'node:crypto';
import { hasExpired, permitsAll } from '../core/access/roles.ts';
import { matchesGlob } from '../core/primitives/glob.ts';
import type { SiteName } from '../core/primitives/identifiers.ts';
import type { OperatorToken } from '../core/state/state.ts';
import { findToken, grantOf } from '../core/state/tier/tokens.ts';
import type { SentinelUserSettings } from './ports.ts';
import type { Protocol } from './reply.ts';

export const DEFAULT_USER = 'default';

export type SentinelUser = {
  readonly name: string;
  readonly groups: readonly string[];
  readonly idc: SiteName | null;
  /** The name of the user's token if that may change things; null for a read-only user. */
  readonly operator: string | null;
  /** The token that was used as the password, as it was at the login. */
  readonly token?: OperatorToken;
};

const EVERYTHING = ['*'] as const;
const hashOf = (password: string): Buffer => createHash('sha256').update(password, 'latin1').digest();

export class UserRegistry {
  readonly #known: readonly { readonly user: SentinelUser; readonly hash: Buffer | null }[];

  /**
   * Without a setting for `default`, anybody may see everything, as at a Sentinel without a password, unless
   * `needsLogin` is set.
   */
  constructor(settings: readonly SentinelUserSettings[], needsLogin = false) {
    const named = settings.map(({ name, password, groups, idc }) => ({
      user: { name, groups, idc, operator: null },
      hash: password === null ? null : hashOf(password),
    }));
    const open = { name: DEFAULT_USER, groups: EVERYTHING, idc: null, operator: null };
    this.#known =
      needsLogin || named.some(({ user }) => user.name === DEFAULT_USER)
        ? named
        : [...named, { user: open, hash: null }];
  }

  /** The user of an unauthenticated client; null if a login is required. */
  get anonymous(): SentinelUser | null {
    return this.#known.find(({ user, hash }) => user.name === DEFAULT_USER && hash === null)?.user ?? null;
  }

  /** Lists all users. `isOpen` means that the user needs no password. */
  list(): { readonly name: string; readonly isOpen: boolean }[] {
    return this.#known.map(({ user, hash }) => ({ name: user.name, isOpen: hash === null }));
  }

  /** Whether a user of the configuration has this password. */
  hasPassword(password: string): boolean {
    const presented = hashOf(password);
    return this.#known.some(({ hash }) => hash !== null && timingSafeEqual(hash, presented));
  }

  /**
   * The user that the name and password log in as; null if either is wrong. A user without a password accepts any,
   * like `nopass` on a server.
   */
  authenticate(
    name: string,
    password: string,
    tokens: ReadonlyMap<string, OperatorToken>,
    wallMs: number,
  ): SentinelUser | null {
    const presented = hashOf(password);
    const token = findToken(tokens, presented.toString('hex'));
    let found: SentinelUser | null = null;
    if (token !== null && !hasExpired(grantOf(token), wallMs)) {
      const operator = permitsAll(grantOf(token), 'operate') ? token.id : null;
      found = { name, groups: EVERYTHING, idc: null, operator, token };
    }
    for (const { user, hash } of this.#known) {
      const fits = hash === null || timingSafeEqual(hash, presented);
      if (fits && user.name === name) found ??= user;
    }
    return found;
  }
}

export const sees = (user: SentinelUser, masterName: string): boolean =>
  user.groups.some((pattern) => pattern === '*' || matchesGlob(pattern, masterName));

/** The state of one client. Commands read and change it, but only the connection writes to the client. */
export type SentinelSession = {
  /** The id that CLIENT ID returns. It is unique in the life of the process. Clients can ask for it. */
  readonly id: number;
  /** `host:port` of the client. */
  readonly address: string;
  /** `host:port` of this listener that the client has connected to. */
  readonly localAddress: string;
  readonly sinceMs: number;
  protocol: Protocol;
  /** The client's user; null while a required login is still missing. */
  user: SentinelUser | null;
  name: string;
  library: string;
  libraryVersion: string;
  lastCommand: string;
  lastCommandMs: number;
  readonly channels: Set<string>;
  readonly patterns: Set<string>;
  /** The client has sent a SENTINEL command on this connection. */
  hasQueried: boolean;
  /** The connection ends once the replies are written. */
  isEnding: boolean;
};

export const subscriptionsOf = ({ channels, patterns }: SentinelSession): number =>
  channels.size + patterns.size;
