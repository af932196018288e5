/**
 * Limits what the connections of one listener may use together: connection slots, bytes and time. At a limit
 * the most expensive connections are closed, not the one that happened to come last.
 *
 * Time is counted in periodic checks and not read from a clock, so a stall of this process is not blamed on
 * any client.
 */

import type { Socket } from 'node:net';
import type { AuditEntry } from '../../core/access/audit.ts';
import { CONNECTION_LIMITS } from './limits.ts';
import type { RequestRates } from './rates.ts';

export const CUT_MEANINGS = {
  tooManyConnections: 'the listener has reached its limit of connections',
  outOfMemory: 'all connections together held too many bytes, and this one was among the most costly',
  slowRequest: 'its request was not complete in time',
  slowReader: 'it did not read its answers',
} as const;

export type CutReason = keyof typeof CUT_MEANINGS;

/**
 * The measurements of a connection that only its protocol handler can supply. The budget reads the number of unsent
 * bytes from the socket itself.
 */
export type ConnectionMeter = {
  heldBytes(): number;
  /** True while a request has partly arrived, and the listener waits for the rest. */
  awaitsRest(): boolean;
  /** The bytes that wait to be sent. Needed where answers are buffered in a layer above the socket, as with TLS. */
  unsentBytes?(): number;
  /** True if a TLS socket wraps this one. */
  carriesTls?(): boolean;
};

/** A listener's handle for reporting one connection's use. The connection stops counting when its socket closes. */
export type Account = {
  /** Call this after reading or writing. It may close connections, including this one. */
  measure(): void;
  /** Call this when a request has arrived. */
  requested(): void;
  cut(reason: CutReason): void;
};

export type BudgetOptions = {
  /**
   * The listener's connection limit. It is a function, because listeners share the file descriptors of the process,
   * so the limit changes.
   */
  readonly mostConnections: () => number;
  readonly mostBytes: number;
  readonly onCut: (host: string, reason: CutReason, socket: Socket) => void;
};

/** What the process gives a listener to protect itself. */
export type ListenerGuard = {
  readonly budget: ConnectionBudget;
  readonly rates: RequestRates;
  /** `why` is a clause for the log. It never repeats what the client sent, which may be a mistyped secret. */
  readonly onRefusedLogin: (host: string, why: string, known?: Partial<AuditEntry>) => void;
  /** `onRefusedLogin` writes to the audit log too. */
  readonly audit: (entry: AuditEntry) => void;
};

/** The connections of one IP address, oldest first. `unused`: those without a request so far. */
type Host = {
  readonly address: string;
  readonly all: Set<Entry>;
  readonly unused: Set<Entry>;
  bytes: number;
};

type Entry = {
  readonly socket: Socket;
  readonly meter: ConnectionMeter;
  readonly host: Host;
  readonly admittedAtCheck: number;
  isOpen: boolean;
  isUsed: boolean;
  bytes: number;
  /**
   * How many consecutive checks found the same request unfinished, and how many found that the client had
   * read nothing more.
   */
  unfinishedChecks: number;
  unreadChecks: number;
  sentBytes: number;
};

/**
 * When the byte limit is exceeded, connections are closed until usage is down to this fraction of it. Otherwise the
 * next byte would trigger another sort of all connections.
 */
const SHARE_AFTER_CUTTING = 7 / 8;
/**
 * The fraction of the byte limit that requests being served may take. It is below 1 because closing a connection
 * does not free such a request's memory.
 */
const RESERVABLE_SHARE = 3 / 4;

export class ConnectionBudget {
  readonly #options: BudgetOptions;
  readonly #entries = new Set<Entry>();
  readonly #unused = new Set<Entry>();
  readonly #hosts = new Map<string, Host>();
  #bytes = 0;
  #reservedBytes = 0;
  #checks = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: BudgetOptions) {
    this.#options = options;
  }

  get connections(): number {
    return this.#entries.size;
  }

  get mostConnections(): number {
    return this.#options.mostConnections();
  }

  get bytes(): number {
    return this.#bytes + this.#reservedBytes;
  }

  /**
   * Starts to count a new connection. At the connection limit it closes another one to make room, or else closes
   * this socket and returns null.
   */
  admit(socket: Socket, meter: ConnectionMeter): Account | null {
    const address = socket.remoteAddress ?? '';
    if (this.#entries.size >= this.#options.mostConnections()) {
      const dispensable = this.#dispensable((this.#hosts.get(address)?.all.size ?? 0) + 1);
      if (dispensable === undefined) {
        this.#options.onCut(address, 'tooManyConnections', socket);
        socket.destroy();
        return null;
      }
      this.#cut(dispensable, 'tooManyConnections');
    }
    const entry = this.#add(address, socket, meter);
    return {
      measure: () => {
        if (this.#measure(entry) > 0) this.#keepBudget();
      },
      requested: () => {
        entry.unfinishedChecks = 0;
        if (entry.isUsed) return;
        entry.isUsed = true;
        this.#unused.delete(entry);
        entry.host.unused.delete(entry);
      },
      cut: (reason) => this.#cut(entry, reason),
    };
  }

  /**
   * Counts a request's bytes against the byte limit until the returned function is called, even if its connection
   * ends before. Null if there is no room.
   */
  reserve(bytes: number): (() => void) | null {
    if (this.#reservedBytes + bytes > this.#options.mostBytes * RESERVABLE_SHARE) return null;
    this.#reservedBytes += bytes;
    return () => {
      this.#reservedBytes -= bytes;
    };
  }

  #add(address: string, socket: Socket, meter: ConnectionMeter): Entry {
    const host = this.#hosts.get(address) ?? { address, all: new Set(), unused: new Set(), bytes: 0 };
    const entry: Entry = {
      socket,
      meter,
      host,
      admittedAtCheck: this.#checks,
      isOpen: true,
      isUsed: false,
      bytes: 0,
      unfinishedChecks: 0,
      unreadChecks: 0,
      sentBytes: 0,
    };
    this.#hosts.set(address, host);
    for (const set of [this.#entries, this.#unused, host.all, host.unused]) set.add(entry);
    socket.once('close', () => this.#remove(entry));
    this.#timer ??= setInterval(() => this.#check(), CONNECTION_LIMITS.checkIntervalMs).unref();
    return entry;
  }

  #remove(entry: Entry): void {
    if (!entry.isOpen) return;
    const { host } = entry;
    entry.isOpen = false;
    this.#measure(entry);
    for (const set of [this.#entries, this.#unused, host.all, host.unused]) set.delete(entry);
    if (host.all.size === 0) this.#hosts.delete(host.address);
    if (this.#entries.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #cut(entry: Entry, reason: CutReason): void {
    if (!entry.isOpen) return;
    const { socket, host } = entry;
    this.#remove(entry);
    this.#options.onCut(host.address, reason, socket);
    // Reset the connection: after an orderly close the kernel would keep megabytes for a client that does not
    // read.
    const isReset = unsentBytesOf(entry) > 0;
    const end = (): void => void (isReset && !socket.destroyed ? socket.resetAndDestroy() : socket.destroy());
    // This may run in a callback of the TLS socket. Node crashes if both sockets are destroyed there, the lower one first.
    if (entry.meter.carriesTls?.() === true) setImmediate(end);
    else end();
  }

  /** Returns by how many bytes the connection has grown. */
  #measure(entry: Entry): number {
    const bytes = entry.isOpen ? entry.meter.heldBytes() + unsentBytesOf(entry) : 0;
    const grownBytes = bytes - entry.bytes;
    entry.bytes = bytes;
    entry.host.bytes += grownBytes;
    this.#bytes += grownBytes;
    return grownBytes;
  }

  /**
   * The connection to close in favour of an address that would then have `rivalConnections`; undefined if
   * none has to give way.
   */
  #dispensable(rivalConnections: number): Entry | undefined {
    const [idle] = this.#unused;
    if (idle !== undefined && this.#checks - idle.admittedAtCheck > 1) return idle;
    let largest: Host | undefined;
    for (const host of this.#hosts.values()) if (host.all.size > (largest?.all.size ?? 0)) largest = host;
    if (largest === undefined) return undefined;
    const [unused] = largest.unused;
    return unused ?? (largest.all.size > rivalConnections ? [...largest.all].at(-1) : undefined);
  }

  #keepBudget(): void {
    const { mostBytes } = this.#options;
    if (this.bytes <= mostBytes) return;
    // Clients may have read their answers since they were measured.
    const holders = [...this.#entries].filter(({ bytes }) => bytes > 0);
    for (const entry of holders) this.#measure(entry);
    const ranked = holders.filter(({ bytes }) => bytes > 0).sort((one, other) => costOf(other) - costOf(one));
    // The last one is spared, so that a single answer larger than the budget can still be read.
    for (const entry of ranked.slice(0, -1)) {
      if (this.bytes <= mostBytes * SHARE_AFTER_CUTTING) return;
      this.#cut(entry, 'outOfMemory');
    }
  }

  #check(): void {
    const { checkIntervalMs, requestMs, readerMs, shedAtOnce } = CONNECTION_LIMITS;
    this.#checks += 1;
    for (const entry of this.#entries) {
      this.#measure(entry);
      entry.unfinishedChecks = entry.meter.awaitsRest() ? entry.unfinishedChecks + 1 : 0;
      noteReading(entry);
      if (entry.unfinishedChecks * checkIntervalMs > requestMs) this.#cut(entry, 'slowRequest');
      else if (entry.unreadChecks * checkIntervalMs >= readerMs) this.#cut(entry, 'slowReader');
    }
    this.#keepBudget();
    const excess = Math.min(shedAtOnce, this.#entries.size - this.#options.mostConnections());
    for (let shed = 0; shed < excess; shed += 1) {
      const dispensable = this.#dispensable(0);
      if (dispensable !== undefined) this.#cut(dispensable, 'tooManyConnections');
    }
  }
}

/**
 * Ranks connections for closing: a connection's bytes, weighted by the total bytes of its host and by its time
 * without progress. Size alone would close a broker's large registration before a thousand smaller requests that
 * never finish.
 */
const costOf = ({ bytes, host, unfinishedChecks, unreadChecks }: Entry): number =>
  bytes * host.bytes * (1 + unfinishedChecks + unreadChecks) ** 2;

const unsentBytesOf = ({ meter, socket }: Entry): number => meter.unsentBytes?.() ?? socket.writableLength;

function noteReading(entry: Entry): void {
  if (unsentBytesOf(entry) === 0) {
    entry.unreadChecks = 0;
    return;
  }
  const sentBytes = sentBytesOf(entry.socket);
  entry.unreadChecks = sentBytes === entry.sentBytes ? entry.unreadChecks + 1 : 0;
  entry.sentBytes = sentBytes;
}

type Handle = { readonly bytesWritten?: number; readonly writeQueueSize?: number };

/**
 * Bytes that the kernel has accepted. A socket's public counters move only when a whole write is done, so a
 * slow reader of one large answer would seem stalled. Node's own time-outs ask the handle for the same
 * reason.
 */
function sentBytesOf(socket: Socket): number {
  const { bytesWritten, writeQueueSize }: Handle = Reflect.get(socket, '_handle') ?? {};
  return bytesWritten === undefined || writeQueueSize === undefined
    ? socket.bytesWritten - socket.writableLength
    : bytesWritten - writeQueueSize;
}
