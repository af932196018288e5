/**
 * A server as its host keeps it over its lives: a file, what is on its disk, and at most one process. Killing a process
 * resets its connections; a stopped one is silent, takes what is sent, and goes on with it when it is let go.
 */
import type { AccessList } from './access-list.ts';
import type { Ground } from './ground.ts';
import type { Journal } from './journal.ts';
import type { End, Network, Place, Traffic } from './network.ts';
import type { Write } from './replication-stream.ts';
import type { ClientMessage, ServerMessage } from './reply.ts';
import { ServerProcess } from './server-process.ts';
import { isAtLeast, type MasterAddress, parseServerFile, type ServerFile } from './server-settings.ts';

/** How long a snapshot travels, and how long it takes to load one. */
export type Pace = { transferMs(): number; loadMs(): number };

export type ModelServerOptions = {
  /** All servers of a run have the same one; loopback by default. */
  readonly ip?: string;
  readonly port: number;
  readonly place: Place;
  readonly pace: Pace;
  /** Its `redis_version`, which Valkey keeps at 7.2.4. */
  readonly version?: string | undefined;
  /** Text of its `redis.conf`. */
  readonly fileText: string;
  /** False: all of that was given as arguments, and there is no file. */
  readonly hasFile?: boolean;
  /** Its file can't be written. */
  readonly readOnlyFile?: boolean;
  /** Answers `INFO` in place of `infoText`. */
  readonly info?: (process: ServerProcess, sections: readonly string[]) => string;
};

type Saved = { readonly writes: readonly Write[]; readonly replicationId: string; readonly offset: bigint };

type Disk = {
  readonly saved: Saved | null;
  readonly logged: readonly Write[] | null;
  readonly baseWrites: number;
};

export class ModelServer {
  readonly ground: Ground;
  readonly network: Network;
  readonly journal: Journal;
  readonly place: Place;
  readonly ip: string;
  readonly port: number;
  readonly pace: Pace;
  readonly info: ModelServerOptions['info'];
  version: string;
  /** From 7.2 on `WAIT` covers only the last write of its own connection. */
  readonly waitsForOwnWrites: boolean;
  readonly configPath: string;
  file: ServerFile | null;
  readonly #arguments: ServerFile;
  readonly #readOnlyFile: boolean;
  readonly #others: ReadonlyMap<string, ModelServer>;
  #process: ServerProcess | null = null;
  /** What its master sends is on its way until then; with the end of the connection it is lost. */
  laggingUntilMs = 0;
  /** Nodes get no new connection. */
  hasBadCertificate = false;
  /** How far its host's time of day is ahead of the true one. */
  clockAheadMs = 0;
  /** When it last went on after standing still. */
  wentOnMs = Number.NEGATIVE_INFINITY;
  /** When its process started, and what that loaded from a snapshot. */
  lastStart: { readonly atMs: number; readonly writes: readonly Write[] } = { atMs: 0, writes: [] };
  /** A stranger has its address. */
  isLent = false;
  /** Set while a fault keeps new connections out. Only the oracles read it. */
  refusesNewClients = false;
  /** New connections get no answer: its host is gone, or its listen backlog is full. */
  dropsConnects = false;
  /** Why it answers with errors. */
  trouble: 'cannotSave' | 'script' | 'scriptThatWrote' | null = null;
  /** Its memory has room for values up to this length. It refuses a longer one as Redis does at `maxmemory`. */
  roomBytes = Number.POSITIVE_INFINITY;
  #stopped = false;
  #waiting: (() => void)[] = [];
  #saved: Saved | null = null;
  /** The log of writes as the system keeps it over the end of a process. */
  #logged: readonly Write[] | null = null;
  /** How many of these writes the last rewrite has put into the base of the log. */
  baseWrites = 0;
  /** Redis 8 counts on from its last offset after a start from its log, under a new id. */
  keepsOffset: boolean;
  #lastOffset = 0n;

  constructor(
    options: ModelServerOptions,
    world: { ground: Ground; network: Network; journal: Journal; servers: ReadonlyMap<string, ModelServer> },
  ) {
    this.ground = world.ground;
    this.network = world.network;
    this.journal = world.journal;
    this.#others = world.servers;
    this.ip = options.ip ?? '127.0.0.1';
    this.port = options.port;
    this.info = options.info;
    this.place = options.place;
    this.pace = options.pace;
    this.version = options.version ?? '7.0.15';
    this.waitsForOwnWrites = isAtLeast(this.version, '7.2');
    this.keepsOffset = isAtLeast(this.version, '8');
    this.configPath = `/etc/redis/${options.port}.conf`;
    this.#arguments = parseServerFile(options.fileText);
    this.file = options.hasFile === false ? null : this.#arguments;
    this.#readOnlyFile = options.readOnlyFile ?? false;
  }

  get address(): string {
    return `${this.ip}:${this.port}`;
  }

  /** What runs now; only for looking at it. */
  get process(): ServerProcess | null {
    return this.#process;
  }

  get stopped(): boolean {
    return this.#stopped;
  }

  find({ host, port }: MasterAddress): ModelServer | null {
    return this.#others.get(`${host}:${port}`) ?? null;
  }

  start(): void {
    if (this.#process !== null) return;
    const process = new ServerProcess(this, this.file ?? this.#arguments);
    this.#process = process;
    const logged = process.settings.isOn('appendonly') ? this.#logged : null;
    if (logged !== null && this.keepsOffset) process.stream.offset = this.#lastOffset;
    if (logged !== null) process.load([...logged], () => undefined);
    else if (this.#saved !== null && process.settings.text('save') !== '')
      this.#bootFromSnapshot(process, this.#saved);
    this.lastStart = { atMs: this.ground.nowMs(), writes: logged === null ? [...process.writes] : [] };
    this.journal.started(process);
  }

  /** A snapshot knows the stream that it was taken of; a log of writes does not. */
  #bootFromSnapshot(process: ServerProcess, saved: Saved): void {
    const { stream, link } = process;
    if (link.master === null) {
      stream.secondId = saved.replicationId;
      stream.secondOffset = saved.offset + 1n;
      stream.offset = saved.offset;
      stream.createBacklog();
    } else {
      stream.replicationId = saved.replicationId;
      stream.offset = saved.offset;
      link.knowsItsPlace = true;
    }
    process.load([...saved.writes], () => undefined);
  }

  saved({ writes, stream }: ServerProcess): void {
    this.#saved = { writes: [...writes], replicationId: stream.replicationId, offset: stream.offset };
  }

  /** Of a running server, the log has every write. */
  copyDisk(): Disk {
    const logged =
      this.#process?.settings.isOn('appendonly') === true ? [...this.#process.writes] : this.#logged;
    return { saved: this.#saved, logged, baseWrites: this.baseWrites };
  }

  putDisk({ saved, logged, baseWrites }: Disk): void {
    this.#saved = saved;
    this.#logged = logged;
    this.baseWrites = baseWrites;
  }

  /** Writes since the last snapshot. */
  unsavedWrites({ writes }: ServerProcess): number {
    return Math.abs(writes.length - (this.#saved?.writes.length ?? 0));
  }

  kill(): void {
    const process = this.#process;
    if (process === null) return;
    this.#logged = process.settings.isOn('appendonly') ? [...process.writes] : null;
    this.#lastOffset = process.stream.offset;
    this.#process = null;
    this.#stopped = false;
    this.#waiting = [];
    process.end();
    this.journal.ended(process);
  }

  /** A stranger runs at this address, from its own file and log of writes, until the returned function is called. */
  lend(file: ServerFile, writes: readonly Write[]): () => void {
    this.kill();
    const own = [this.file, this.#logged, this.#saved, false] as const;
    this.file = file;
    this.#logged = writes;
    this.#saved = null;
    this.isLent = true;
    this.start();
    return () => {
      this.kill();
      [this.file, this.#logged, this.#saved, this.isLent] = own;
      this.start();
    };
  }

  stop(): void {
    if (this.#process !== null) this.#stopped = true;
  }

  continue(): void {
    if (!this.#stopped) return;
    this.#stopped = false;
    this.wentOnMs = this.ground.nowMs();
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const action of waiting) this.whenRunning(action);
  }

  /** Whoever connects is taken again, whatever somebody has set. */
  openAccounts(): void {
    this.#process?.settings.reset('bind');
    this.#process?.settings.reset('maxclients');
  }

  whenRunning(action: () => void): void {
    if (this.#stopped) this.#waiting.push(action);
    else action();
  }

  /** A connection to whatever process listens here when it arrives. The system takes it, also for a stopped one. */
  dial(
    from: Place,
    traffic: Traffic,
    opened: (refusal: string | null) => void,
  ): End<ClientMessage, ServerMessage> {
    return this.network.dial<ClientMessage, ServerMessage>(
      { from, to: this.place, traffic },
      () => {
        const process = this.#process;
        return process?.isListening !== true ? null : (far) => process.accept(far);
      },
      (refusal) => {
        if (!this.dropsConnects) opened(refusal);
      },
    );
  }

  /** Null when it is written, or why not. */
  rewriteFile(process: ServerProcess): string | null {
    if (this.file === null) return 'ERR The server is running without a config file';
    if (this.#readOnlyFile) return 'ERR Rewriting config file: Permission denied';
    this.file = {
      settings: process.settings.changed(),
      users: copies(process.access),
      replicaOf: process.link.master,
    };
    this.journal.fileWritten(process, this.file);
    return null;
  }
}

const copies = (access: AccessList) => access.all().map((user) => user.copy());
