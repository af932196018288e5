/**
 * Lets a producer learn of a new master at once. While a write is overdue or a retry is waiting, the nodes are
 * long-polled for a change of the topic's route. No poll runs while writes succeed.
 */

import type { RouteAnswer } from '../contract/routes.ts';
import { BoundedMap } from '../core/primitives/bounded-map.ts';
import { backoffMs, pause, SDK_LIMITS } from './limits.ts';
import type { RouteClient } from './route-client.ts';

/** A pause between two attempts is at most this share of the time since the topic's last news. */
const PAUSE_AFTER_NEWS_SHARE = 0.125;

/** Writes to one topic that began in the same turn of the event loop. They share a timer. */
type Watch = { writes: number; readonly settled: () => void };

export class RouteWatcher {
  readonly #routes: RouteClient;
  readonly #onNews: (route: RouteAnswer) => void;
  readonly #closing: AbortSignal;
  /** The watches that began in the current turn, by topic. */
  readonly #watches = new Map<string, Watch>();
  /** The number of overdue watches of each topic. A topic is long-polled while it has any. */
  readonly #overdue = new Map<string, number>();
  /** The number of retries in backoff, by topic. */
  readonly #pausing = new Map<string, number>();
  /** When each topic last had news. */
  readonly #heardMs = new BoundedMap<string, number>(SDK_LIMITS.topicsPerClient);
  readonly #told = new WeakSet<RouteAnswer>();
  readonly #followed = new Set<string>();

  constructor(routes: RouteClient, onNews: (route: RouteAnswer) => void, closing: AbortSignal) {
    this.#routes = routes;
    this.#onNews = onNews;
    this.#closing = closing;
  }

  /** Returns `write`, and long-polls the topic's route if the write takes longer than `newsAfterMs`. */
  during<Value>(topic: string, write: Promise<Value>): Promise<Value> {
    const watch = this.#watches.get(topic) ?? this.#watch(topic);
    watch.writes += 1;
    void write.then(watch.settled, watch.settled);
    return write;
  }

  #watch(topic: string): Watch {
    let isOverdue = false;
    const timer = setTimeout(() => {
      isOverdue = true;
      this.#count(topic, 1);
    }, SDK_LIMITS.newsAfterMs);
    const watch: Watch = {
      writes: 0,
      settled: () => {
        watch.writes -= 1;
        if (watch.writes > 0) return;
        this.#watches.delete(topic);
        clearTimeout(timer);
        if (isOverdue) this.#count(topic, -1);
      },
    };
    this.#watches.set(topic, watch);
    // A server sends each message from another callback, so a watch for each tick would cost a timer for each message.
    setImmediate(() => this.#watches.delete(topic));
    return watch;
  }

  /**
   * Pauses before another attempt. A new route of the topic ends the pause early, and shortens the pauses after it: the
   * caller's backoff grew while the old master was lost, and a new master refuses writes only until its slaves attach.
   */
  async pause(topic: string, durationMs: number): Promise<void> {
    const sinceNewsMs = performance.now() - (this.#heardMs.get(topic) ?? Number.NEGATIVE_INFINITY);
    const longestMs = Math.max(SDK_LIMITS.attemptPauseMs.first, sinceNewsMs * PAUSE_AFTER_NEWS_SHARE);
    const heard = new AbortController();
    add(this.#pausing, topic, 1);
    void this.#ask(topic).then((route) => {
      if (route === null) return;
      this.#tell(route);
      heard.abort();
    });
    await pause(Math.min(durationMs, longestMs), AbortSignal.any([this.#closing, heard.signal]));
    add(this.#pausing, topic, -1);
  }

  #ask(topic: string): Promise<RouteAnswer | null> {
    const isWanted = () => !this.#closing.aborted && (this.#pausing.has(topic) || this.#overdue.has(topic));
    return this.#routes.news(topic, isWanted);
  }

  /** Reports each new route once, although many callers may share the poll that returned it. */
  #tell(route: RouteAnswer): void {
    if (this.#told.has(route)) return;
    this.#told.add(route);
    this.#heardMs.set(route.topic, performance.now());
    this.#onNews(route);
  }

  #count(topic: string, change: 1 | -1): void {
    add(this.#overdue, topic, change);
    if (this.#overdue.has(topic) && !this.#followed.has(topic)) void this.#follow(topic);
  }

  async #follow(topic: string): Promise<void> {
    this.#followed.add(topic);
    let fruitless = 0;
    while (this.#overdue.has(topic) && !this.#closing.aborted) {
      const askedAtMs = performance.now();
      const route = await this.#ask(topic);
      if (route !== null) this.#tell(route);
      // A poll that the node held needs no further pause. Polls that fail quickly are repeated with backoff.
      const wasHeld = performance.now() - askedAtMs > SDK_LIMITS.attemptPauseMs.longest;
      fruitless = route !== null || wasHeld ? 0 : fruitless + 1;
      if (fruitless > 0) await pause(backoffMs(fruitless), this.#closing);
    }
    this.#followed.delete(topic);
  }
}

function add(counts: Map<string, number>, key: string, change: 1 | -1): void {
  const now = (counts.get(key) ?? 0) + change;
  if (now > 0) counts.set(key, now);
  else counts.delete(key);
}
