/**
 * Users of the Sentinel listener, and what each may see. They come from the node's configuration. A client
 * whose password is an operator token may also run commands that change state. All password hashes are
 * compared in constant time, so that the duration reveals nothing.
 */
import { createHash, timingSafeEqual } from 'node:crypto';
import type { SiteName } from '../core/primitives/identifiers.ts';
import type { OperatorToken } from '../core/state/state.ts';
import { matchesGlob } from './glob.ts';
import type { SentinelUserSettings } from './ports.ts';
import type { Protocol } from './reply.ts';

export const DEFAULT_USER = 'default';

export type SentinelUser = {
  readonly name: string;
  readonly groups: readonly string[];
  readonly idc: SiteName | null;
  /** Id of the operator token that was used as the password; null for a read-only user. */
  readonly operator: string | null;
  /** The hash of that token, so that a rotation is detected. */
  readonly tokenSha256?: string;
};

const EVERYTHING = ['*'] as const;
const hashOf = (password: string): Buffer => createHash('sha256').update(password, 'latin1').digest();

export class UserRegistry {
  readonly #known: readonly { readonly user: SentinelUser; readonly hash: Buffer | null }[];

  /** Without a setting for `default`, anybody may see everything, as at a Sentinel without a password. */
  constructor(settings: readonly SentinelUserSettings[]) {
    const named = settings.map(({ name, password, groups, idc }) => ({
      user: { name, groups, idc, operator: null },
      hash: password === null ? null : hashOf(password),
    }));
    const open = { name: DEFAULT_USER, groups: EVERYTHING, idc: null, operator: null };
    this.#known = named.some(({ user }) => user.name === DEFAULT_USER)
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
  ): SentinelUser | null {
    const presented = hashOf(password);
    let found: SentinelUser | null = null;
    for (const token of tokens.values()) {
      const stored = Buffer.from(token.sha256, 'hex');
      if (stored.length !== presented.length || !timingSafeEqual(stored, presented)) continue;
      found = { name, groups: EVERYTHING, idc: null, operator: token.id, tokenSha256: token.sha256 };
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
export type Session = {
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

export const subscriptionsOf = ({ channels, patterns }: Session): number => channels.size + patterns.size;
