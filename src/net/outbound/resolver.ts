/**
 * Opens sockets by name. Known addresses are used at once and refreshed in the background, and the one that
 * worked last comes first.
 *
 * Invariant: one lookup is under way for each name, and a failed lookup keeps the known addresses.
 */
import { connect, isIP, type LookupFunction, type Socket } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import { BoundedMap } from '../../core/primitives/bounded-map.ts';
import { LOOKUPS_AT_ONCE, type LookUp, lookupsInTurn } from './lookups.ts';

/** The most host names that are cached. Beyond this, the least recently used name is evicted. */
const NAMES_KEPT = 65_536;
const REFRESH_AFTER_MS = 1_000;
const REFRESH_STANDBY_AFTER_MS = 10_000;
/**
 * Most concurrent lookups for names that are already known. The rest of `LOOKUPS_AT_ONCE` is reserved for new
 * names.
 */
const REFRESHES_AT_ONCE = LOOKUPS_AT_ONCE / 2;
/**
 * If no address of a name has ever worked, its record may just have been corrected. So its refresh is awaited
 * for this long.
 */
const CORRECTION_WITHIN_MS = 50;

type Entry = {
  addresses: readonly string[];
  worked: string | null;
  /** The error of the last lookup; null after a success, and before the first answer. */
  code: string | null;
  answeredMs: number | null;
  lookup: Promise<void> | null;
  /** The names that this process would dial if this host failed. */
  standbys: readonly string[];
};

export type DialOptions = {
  readonly host: string;
  readonly port: number;
  readonly tls?: ConnectionOptions | null;
  /** Starts with this one of the name's addresses, to find out which server each address leads to. */
  readonly addressIndex?: number | undefined;
  /**
   * Decides whether an IP address may be dialled. It checks the very addresses that the socket gets, so DNS cannot
   * change between the check and the connection.
   */
  readonly mayDial?: (address: string) => boolean;
};

/** `mayDial` allows none of a name's addresses. */
export class OutOfRangeError extends Error {}

export class Resolver {
  readonly #lookUp: LookUp;
  readonly #nowMs: () => number;
  readonly #entries = new BoundedMap<string, Entry>(NAMES_KEPT);
  readonly #unresolved = new WeakMap<Socket, string>();
  #underWay = 0;

  constructor(lookUp: LookUp, nowMs = () => performance.now()) {
    this.#lookUp = lookUp;
    this.#nowMs = nowMs;
  }

  /** Returns a connecting socket. The caller sets the timeout. A certificate is checked against the name. */
  dial(options: DialOptions): Socket {
    const { host, port, tls = null, addressIndex = 0, mayDial = () => true } = options;
    if (isIP(host) !== 0) return tls === null ? connect({ host, port }) : connectTls({ ...tls, host, port });
    const entry = this.#entryOf(host);
    const lookup: LookupFunction = async (_host, _options, done) => {
      await this.#refresh(host, entry);
      if (entry.addresses.length === 0)
        return done(Object.assign(new Error(this.whyUnresolved(socket) ?? ''), { code: 'ENOTFOUND' }), []);
      this.#unresolved.delete(socket);
      const all = inOrder(entry, addressIndex)
        .filter(mayDial)
        .map((address) => ({ address, family: isIP(address) }));
      done(all.length === 0 ? new OutOfRangeError() : null, all);
    };
    const byName = { host, port, lookup, autoSelectFamily: true };
    const socket: Socket =
      tls === null ? connect(byName) : connectTls({ servername: host, ...tls, ...byName });
    this.#unresolved.set(socket, host);
    return socket.once('connect', () => {
      if (addressIndex === 0) entry.worked = socket.remoteAddress ?? null;
      this.#refreshStandbys(entry);
    });
  }

  /**
   * Why the socket's host name is not resolved yet; null once it is. Until then nothing was sent, so a failure of
   * the socket says nothing about the server.
   */
  whyUnresolved(socket: Socket): string | null {
    const name = this.#unresolved.get(socket);
    if (name === undefined) return null;
    const code = this.#entries.get(name)?.code ?? 'EAI_AGAIN';
    return `the name ${name} is not resolved (${code === 'EAI_AGAIN' ? 'no answer from DNS' : code})`;
  }

  knownAddresses(name: string): readonly string[] {
    return this.#entries.get(name)?.addresses ?? [];
  }

  /** The IP address at which this process has last reached the host; null if it never has. */
  workingAddress(host: string): string | null {
    return isIP(host) === 0 ? (this.#entries.get(host)?.worked ?? null) : host;
  }

  /**
   * Names the hosts that would take over from `host`. They are resolved in advance, because the failure of an IDC takes
   * name servers with it. A process that never connects to `host` does not resolve them.
   */
  noteStandbys(host: string, standbys: readonly string[]): void {
    if (isIP(host) !== 0) return;
    const entry = this.#entryOf(host);
    entry.standbys = standbys.filter((name) => name !== host && isIP(name) === 0);
    if (entry.worked !== null) this.#refreshStandbys(entry);
  }

  #refreshStandbys({ standbys }: Entry): void {
    for (const name of standbys) {
      const entry = this.#entryOf(name);
      const ageMs = this.#nowMs() - (entry.answeredMs ?? Number.NEGATIVE_INFINITY);
      if (ageMs >= REFRESH_STANDBY_AFTER_MS) void this.#refresh(name, entry);
    }
  }

  #entryOf(name: string): Entry {
    const entry = this.#entries.get(name) ?? {
      addresses: [],
      worked: null,
      code: null,
      answeredMs: null,
      lookup: null,
      standbys: [],
    };
    this.#entries.set(name, entry);
    return entry;
  }

  #isDue({ lookup, answeredMs, code }: Entry): boolean {
    if (lookup !== null) return false;
    if (answeredMs === null) return this.#underWay < NAMES_KEPT;
    // Names that fail must not keep the others from being refreshed.
    const places = code === null ? REFRESHES_AT_ONCE : REFRESHES_AT_ONCE / 2;
    return this.#nowMs() - answeredMs >= REFRESH_AFTER_MS && this.#underWay < places;
  }

  /** Resolves when the entry is good enough to connect with. */
  async #refresh(name: string, entry: Entry): Promise<void> {
    const isDue = this.#isDue(entry);
    if (isDue) {
      this.#underWay += 1;
      entry.lookup = this.#lookUp(name).then((found) => {
        this.#underWay -= 1;
        Object.assign(entry, { code: null, answeredMs: this.#nowMs(), lookup: null }, found);
      });
    }
    if (entry.addresses.length === 0) await entry.lookup;
    else if (isDue && entry.worked === null) await Promise.race([entry.lookup, delay(CORRECTION_WITHIN_MS)]);
  }
}

function inOrder({ addresses, worked }: Entry, addressIndex: number): readonly string[] {
  const first = (Math.max(0, addresses.indexOf(worked ?? '')) + addressIndex) % addresses.length;
  return [...addresses.slice(first), ...addresses.slice(0, first)];
}

/** The resolver that the whole process shares, because the lookup threads that it rations belong to the process. */
export const resolver = new Resolver(lookupsInTurn());
