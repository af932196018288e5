/**
 * Connections between places, as TCP has them: in order, with delays, never half delivered. What is sent into a cut
 * arrives when the cut heals, even if its sender closed the connection or is gone. A side that is cut off does not
 * notice the end of the other one. So commands arrive late and connections stay half open without any plan for it.
 */
import type { Ground } from './ground.ts';

export type Place = string;
/** Each can be cut without the others: nodes watch and control, servers replicate, producers write. */
export type Traffic = 'steering' | 'replication' | 'clients';

/** Longest and shortest time of one segment, by whether it stays in its place. */
export type NetworkOptions = {
  readonly withinMs: readonly [low: number, high: number];
  readonly betweenMs: readonly [low: number, high: number];
  /** Share of segments that are lost and sent again, after up to `lateMs`. */
  readonly lateShare: number;
  readonly lateMs: number;
  /** Whether the world around lets anything through; everything where it is left out. */
  readonly carries?: (from: Place, to: Place) => boolean;
  /** Places that lie next to each other; by default only what is the same place. */
  readonly areNear?: (one: Place, other: Place) => boolean;
};

/** Between two segments of one direction, so that no rounding changes their order. */
const GAP_MS = 0.001;

/** What is held back by a cut is tried again so often. */
const TRY_AGAIN_MS = 60;

export type Path = { readonly from: Place; readonly to: Place; readonly traffic: Traffic };
const keyOf = ({ from, to, traffic }: Path): string => `${from}>${to} ${traffic}`;

/** A fault that lets only some bytes through. The rate holds for each connection. */
type Impairment = {
  readonly affects: (path: Path) => boolean;
  readonly bytesPerSecond: number;
  readonly largestBytes: number;
};

/** About the size of a payload on the wire. */
function bytesOf(payload: unknown): number {
  if (typeof payload === 'string') return payload.length;
  if (typeof payload !== 'object' || payload === null) return 4;
  return Object.values(payload).reduce((sum: number, part) => sum + bytesOf(part), 0);
}

type Segment = { readonly deliver: () => void; readonly payload: unknown };

/** One direction of a connection. */
class Pipe {
  readonly path: Path;
  readonly #network: Network;
  readonly #firewallRestarts: number;
  #lastMs = 0;
  readonly #held: Segment[] = [];
  /** When the first held segment began to cross a narrow line. */
  #crossingSinceMs = 0;

  constructor(network: Network, path: Path) {
    this.#network = network;
    this.path = path;
    this.#firewallRestarts = network.firewallRestarts;
  }

  send(deliver: () => void, payload: unknown = null): void {
    const { ground } = this.#network;
    const now = ground.nowMs();
    this.#lastMs = Math.max(this.#lastMs + GAP_MS, now + this.#network.delayMs(this.path));
    ground.after(this.#lastMs - now, () => this.#arrive({ deliver, payload }));
  }

  #arrive(segment: Segment): void {
    if (this.#firewallRestarts !== this.#network.firewallRestarts && this.path.traffic !== 'clients') return;
    if (this.#held.length === 0) {
      this.#crossingSinceMs = this.#network.ground.nowMs();
      if (!this.#network.isCut(this.path) && this.#hasCrossed(segment)) {
        segment.deliver();
        return;
      }
    }
    this.#held.push(segment);
    this.#network.holds(this);
  }

  #hasCrossed({ payload }: Segment): boolean {
    const crossedMs = this.#crossingSinceMs + this.#network.crossingMs(this.path, payload);
    if (crossedMs > this.#network.ground.nowMs()) return false;
    this.#crossingSinceMs = crossedMs;
    return true;
  }

  /** At once and in order, because what was sent later may already be on its way. Returns whether nothing is left. */
  release(): boolean {
    while (this.#held[0] !== undefined && this.#hasCrossed(this.#held[0])) this.#held.shift()?.deliver();
    return this.#held.length === 0;
  }
}

/** One side of a connection. */
export type End<Out, In> = {
  readonly peerPlace: Place;
  send(payload: Out): void;
  /** The other side learns of it behind everything that was sent before. */
  close(error: string): void;
  isOpen(): boolean;
  listen(handlers: Handlers<In>): void;
};

type Handlers<In> = { readonly payload: (payload: In) => void; readonly closed: (error: string) => void };

class Side<Out, In> implements End<Out, In> {
  readonly peerPlace: Place;
  readonly pipe: Pipe;
  #open = true;
  #peer: Side<In, Out> | null = null;
  #handlers: Handlers<In> | null = null;

  constructor(pipe: Pipe) {
    this.pipe = pipe;
    this.peerPlace = pipe.path.to;
  }

  meet(peer: Side<In, Out>): void {
    this.#peer = peer;
  }

  isOpen(): boolean {
    return this.#open;
  }

  listen(handlers: Handlers<In>): void {
    this.#handlers = handlers;
  }

  send(payload: Out): void {
    if (this.#open) this.pipe.send(() => this.#peer?.take(payload), payload);
  }

  close(error: string): void {
    if (!this.#open) return;
    this.#open = false;
    this.pipe.send(() => this.#peer?.ended(error));
  }

  take(payload: In): void {
    if (this.#open) this.#handlers?.payload(payload);
  }

  ended(error: string): void {
    if (!this.#open) return;
    this.#open = false;
    this.#handlers?.closed(error);
  }
}

export class Network {
  readonly ground: Ground;
  /** Only then are segments lost and sent again. */
  isRough = false;
  /** Connections of nodes and slaves that are older than the last restart carry nothing. */
  firewallRestarts = 0;
  readonly #options: NetworkOptions;
  readonly #cuts = new Map<string, number>();
  readonly #impairments = new Set<Impairment>();
  readonly #holding = new Set<Pipe>();
  #tries = false;

  constructor(ground: Ground, options: NetworkOptions) {
    this.ground = ground;
    this.#options = options;
  }

  delayMs({ from, to }: Path): number {
    const { withinMs, betweenMs, lateShare, lateMs } = this.#options;
    const isNear = this.#options.areNear?.(from, to) ?? from === to;
    const [low, high] = isNear ? withinMs : betweenMs;
    const late = this.isRough && lateShare > 0 && this.ground.random.next() < lateShare;
    return low + this.ground.random.next() * ((late ? lateMs : high) - low);
  }

  isCut(path: Path): boolean {
    if (this.#cuts.size > 0 && this.#cuts.has(keyOf(path))) return true;
    return this.#options.carries?.(path.from, path.to) === false;
  }

  /** Cuts one direction; as many heals are needed as there were cuts. */
  cut(from: Place, to: Place, traffic: Traffic): void {
    const key = keyOf({ from, to, traffic });
    this.#cuts.set(key, (this.#cuts.get(key) ?? 0) + 1);
  }

  heal(from: Place, to: Place, traffic: Traffic): void {
    const key = keyOf({ from, to, traffic });
    const left = (this.#cuts.get(key) ?? 0) - 1;
    if (left > 0) this.#cuts.set(key, left);
    else this.#cuts.delete(key);
  }

  /** Returns the function that ends the impairment. */
  impair(impairment: Impairment): () => void {
    this.#impairments.add(impairment);
    return () => void this.#impairments.delete(impairment);
  }

  /** How long the impairments of a path hold a payload up. */
  crossingMs(path: Path, payload: unknown): number {
    let longestMs = 0;
    for (const { affects, bytesPerSecond, largestBytes } of this.#impairments) {
      const bytes = affects(path) ? bytesOf(payload) : 0;
      longestMs = Math.max(longestMs, bytes > largestBytes ? Infinity : (bytes * 1_000) / bytesPerSecond);
    }
    return longestMs;
  }

  healAll(): void {
    this.#impairments.clear();
    this.#cuts.clear();
  }

  holds(pipe: Pipe): void {
    this.#holding.add(pipe);
    if (this.#tries) return;
    this.#tries = true;
    this.ground.after(TRY_AGAIN_MS, () => this.#release());
  }

  #release(): void {
    this.#tries = false;
    for (const pipe of this.#holding) {
      if (!this.isCut(pipe.path) && pipe.release()) this.#holding.delete(pipe);
    }
    if (this.#holding.size === 0 || this.#tries) return;
    this.#tries = true;
    this.ground.after(TRY_AGAIN_MS, () => this.#release());
  }

  /**
   * Opens a connection. `listener` is asked where it arrives for whoever takes the far side; null refuses it. `opened`
   * hears what became of it. Who closes before that has given up: then nobody is asked any more.
   */
  dial<Up, Down>(
    path: Path,
    listener: () => ((far: End<Down, Up>) => void) | null,
    opened: (refusal: string | null) => void,
  ): End<Up, Down> {
    const near = new Side<Up, Down>(new Pipe(this, path));
    const far = new Side<Down, Up>(new Pipe(this, { from: path.to, to: path.from, traffic: path.traffic }));
    near.meet(far);
    far.meet(near);
    near.pipe.send(() => {
      if (!near.isOpen()) return;
      const accept = listener();
      const refusal = accept === null ? 'ECONNREFUSED' : null;
      far.pipe.send(() => {
        if (near.isOpen()) opened(refusal);
      });
      accept?.(far);
    });
    return near;
  }
}
