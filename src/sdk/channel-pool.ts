/**
 * The write channels of one producer to one master, all with the same terms. WAIT blocks its connection, so each batch
 * in flight needs a channel of its own. The pool opens a channel when a write finds none that is free, up to a number
 * that follows from the round trip, and closes the extra ones when they are idle.
 *
 * Invariant: all writes of one key that are in the pool are in the same channel, so the master gets them in order.
 */
import { SDK_LIMITS } from './limits.ts';
import { MemoryGauge } from './memory-gauge.ts';
import { type ChannelSettings, type ChannelTerms, WriteChannel } from './write-channel.ts';

const LIMITS = SDK_LIMITS.writeConnections;

export type PoolSettings = Pick<
  ChannelSettings,
  'password' | 'tls' | 'waitRoundMs' | 'onOpen' | 'onClose'
> & {
  /** Called when a channel that was taking writes has failed. */
  readonly onFailure: () => void;
};

export class ChannelPool {
  readonly terms: ChannelTerms;
  readonly #settings: PoolSettings;
  /** One gauge serves all channels, so that more channels do not write more between two readings. */
  readonly #memory = new MemoryGauge();
  /** Oldest first. Writes prefer the first free channel, which lets the last ones become idle. */
  #channels: WriteChannel[] = [];
  /** The round trip is the shortest acknowledged round, because a busy process or a slow slave only lengthens rounds. */
  #roundTripMs = Number.POSITIVE_INFINITY;
  #rounds = 0;
  #growsFromMs = 0;
  /** The channel that collects all writes until it begins another round, and when its present round began. */
  #merge: { readonly channel: WriteChannel; readonly sinceMs: number } | null = null;
  #mergesFromMs = 0;
  #sweep: NodeJS.Timeout | null = null;

  constructor(terms: ChannelTerms, settings: PoolSettings) {
    this.terms = terms;
    this.#settings = settings;
  }

  /** The channel that has earlier writes of this key. The key's next write has to follow them there. */
  holderOf(key: string): WriteChannel | undefined {
    return this.#channels.find((channel) => channel.holds(key));
  }

  /**
   * The channel that can send a write soonest. A channel that is still opening gets writes only if no other is open,
   * because the master may refuse another connection. For the same reason only one channel opens at a time.
   */
  soonest(): WriteChannel {
    const share = Math.min(
      LIMITS.gatheredMessages * Math.max(1, this.#roundTripMs),
      SDK_LIMITS.messagesPerBatch,
    );
    const merging = this.#mergeTarget();
    if (merging !== null && merging.queued < share) return merging;
    const most = this.#most();
    // If the round trip has turned out shorter than it seemed, the channels beyond the limit are left to become idle.
    const channels = this.#channels.length > most ? this.#channels.slice(0, most) : this.#channels;
    let best: WriteChannel | null = null;
    let opening: WriteChannel | null = null;
    for (const channel of channels) {
      if (channel.isOpening) opening = channel;
      else if (channel.busySinceMs === null && channel.queued < share) return channel;
      else if (best === null || isSooner(channel, best)) best = channel;
    }
    if (best === null) return opening ?? this.#open();
    if (opening === null && channels.length < most && performance.now() >= this.#growsFromMs) this.#open();
    return best;
  }

  /** Closes each channel once its writes have an outcome. The pool must get no further writes. */
  async retire(): Promise<void> {
    await Promise.all(this.#channels.map((channel) => channel.retire()));
  }

  /** Closes every channel at once. Writes that were sent but not acknowledged get the outcome `unknown`. */
  close(detail: string): void {
    for (const channel of this.#channels) channel.close(detail);
  }

  #most(): number {
    if (this.#rounds < LIMITS.roundsToMeasure) return LIMITS.near;
    const needed = Math.ceil(this.#roundTripMs / LIMITS.roundTripMsEach);
    return Math.max(LIMITS.near, Math.min(needed, LIMITS.most));
  }

  #noteRound(channel: WriteChannel, roundMs: number): void {
    this.#rounds += 1;
    this.#roundTripMs = Math.min(this.#roundTripMs, roundMs);
    if (roundMs > LIMITS.slowRoundTrips * this.#roundTripMs) this.#beginMerge(channel);
  }

  /**
   * After a partial resync, a slave of Redis 7.0 leaves Nagle's algorithm on, and so confirms only once in a round trip.
   * Batches that take turns then need two round trips each, and a single batch needs one. So for one round all writes
   * queue behind the newest batch, and callers that await their sends stay together from then on. That is tried only
   * now and then, because it delays writes in vain where other clients wait for the same slave.
   */
  #beginMerge(ended: WriteChannel): void {
    const nowMs = performance.now();
    if (nowMs < this.#mergesFromMs) return;
    this.#merge = null;
    for (const channel of this.#channels) {
      const sinceMs = channel.busySinceMs;
      if (channel === ended || sinceMs === null || sinceMs < (this.#merge?.sinceMs ?? 0)) continue;
      this.#merge = { channel, sinceMs };
      this.#mergesFromMs = nowMs + LIMITS.mergePauseMs;
    }
  }

  #mergeTarget(): WriteChannel | null {
    if (this.#merge === null) return null;
    const { channel, sinceMs } = this.#merge;
    if (channel.usable && (channel.busySinceMs ?? sinceMs) === sinceMs) return channel;
    this.#merge = null;
    return null;
  }

  #open(): WriteChannel {
    const channel: WriteChannel = new WriteChannel(this.terms, {
      ...this.#settings,
      memory: this.#memory,
      onAcknowledged: (roundMs) => this.#noteRound(channel, roundMs),
      onClose: (detail) => this.#onClose(channel, detail),
    });
    this.#channels.push(channel);
    if (this.#channels.length > LIMITS.near)
      this.#sweep ??= setInterval(() => this.#closeIdle(), LIMITS.idleMs).unref();
    return channel;
  }

  #onClose(channel: WriteChannel, detail: string): void {
    // `#closeIdle` takes a channel out of the list before it closes it.
    if (this.#channels.includes(channel)) this.#noteFailure(channel);
    this.#channels = this.#channels.filter((other) => other !== channel);
    if (this.#sweep !== null && this.#channels.length <= LIMITS.near) {
      clearInterval(this.#sweep);
      this.#sweep = null;
    }
    this.#settings.onClose(detail);
  }

  /** A master that refuses a further connection may only be at `maxclients`, so the open channels go on writing to it. */
  #noteFailure({ lastWriteMs }: WriteChannel): void {
    if (lastWriteMs === null) this.#growsFromMs = performance.now() + LIMITS.refusedPauseMs;
    else this.#settings.onFailure();
  }

  #closeIdle(): void {
    const usedFromMs = performance.now() - LIMITS.idleMs;
    const idle = this.#channels
      .slice(LIMITS.near)
      .filter((channel) => channel.isEmpty && (channel.lastWriteMs ?? 0) <= usedFromMs);
    this.#channels = this.#channels.filter((channel) => !idle.includes(channel));
    for (const channel of idle) channel.close('the connection was idle');
  }
}

/** The rounds that a channel has to end before it sends one more write. */
const roundsAhead = ({ busySinceMs, queued }: WriteChannel): number =>
  (busySinceMs === null ? 0 : 1) + Math.floor(queued / SDK_LIMITS.messagesPerBatch);

function isSooner(left: WriteChannel, right: WriteChannel): boolean {
  const difference = roundsAhead(left) - roundsAhead(right);
  if (difference !== 0) return difference < 0;
  if (left.busySinceMs === null || right.busySinceMs === null) return left.queued < right.queued;
  return left.busySinceMs < right.busySinceMs;
}
