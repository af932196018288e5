/**
 * The tab's single event stream. It reconnects to the next node when its node falls silent or is stale.
 * A browser allows six connections to a host, so a background tab closes its stream and only polls.
 */

import { batch } from '@preact/signals';
import type { ErrorAnswer } from '../../contract/errors.ts';
import type { PulseEvent, PulseFrame } from '../../contract/pulse.ts';
import { PROXIED_STREAM_MS } from '../../core/primitives/console-limits.ts';
import { PAGE_LIMITS } from '../limits.ts';
import { isNews, storyOfElection, storyOfRecord } from '../story.ts';
import { trafficOf, withFrame } from '../traffic.ts';
import { parseAnswer, request, urlOf } from './client.ts';
import { readEvents } from './events.ts';
import {
  closeOldStory,
  departure,
  feature,
  frame,
  isCritical,
  keepStories,
  lockedOut,
  nowWallMs,
  origin,
  receiveStory,
  silentMs,
  stories,
  token,
  traffic,
} from './store.ts';

/**
 * Fetches the newest history records. If the page missed a failover while it was hidden or was switching nodes, that
 * failover's row is expanded.
 */
export async function readHistory(limit: number = PAGE_LIMITS.recordsAtStart): Promise<void> {
  const query = { limit: String(limit) };
  const before = new Map(stories.peek().map((story) => [story.key, story]));
  const [moves, elections] = await Promise.all([
    request(origin.peek(), 'historyList', { query }),
    request(origin.peek(), 'brokerSetHistory', { query }),
  ]);
  const held = new Map(stories.peek().map((story) => [story.key, story]));
  // What the stream has brought meanwhile is newer than these answers.
  const read = [
    ...(moves.ok ? moves.value.records.map(storyOfRecord) : []),
    ...(elections.ok ? elections.value.records.map(storyOfElection) : []),
  ].filter(({ key }) => held.get(key) === before.get(key));
  keepStories(read);
  const newest = stories.peek().find(isNews);
  if (newest === undefined || held.has(newest.key)) return;
  if (isCritical(newest.groupKey) || nowWallMs.peek() - newest.startWallMs < PAGE_LIMITS.newsMs)
    feature(newest);
}

/** The origins to try. The page's own is always included: it may be a load balancer, and the only one reachable. */
function allOrigins(): string[] {
  const named = (frame.peek()?.nodes ?? []).map(({ httpUrl }) => new URL(httpUrl).origin);
  return [...new Set([location.origin, ...named])];
}

export const otherOrigins = (): string[] => allOrigins().filter((one) => one !== origin.peek());

class Stream {
  #source: AbortController | null = null;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #groups = '';
  #tierId: string | null = null;
  /** The number of failed connection attempts since the last status update. */
  #failures = 0;
  #staleFrames = 0;
  #heardMs = performance.now();
  #leavesBecause = '';

  start(): void {
    document.addEventListener('visibilitychange', () => this.#open());
    setInterval(() => this.#open(), PROXIED_STREAM_MS - PAGE_LIMITS.silenceMs);
    // This also opens the first stream, because a subscriber is called at once.
    token.subscribe(() => this.#open());
  }

  /** Subscribes to these groups, given as `cluster/name`, so that every status update includes them. */
  ask(groups: readonly string[]): void {
    if (groups.join() === this.#groups) return;
    this.#groups = groups.join();
    this.#open();
  }

  #after(delayMs: number, then: () => void): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(then, delayMs);
  }

  #open(): void {
    this.#source?.abort();
    const query = this.#groups === '' ? {} : { groups: this.#groups };
    const source = new AbortController();
    const onData = (data: string): void => batch(() => this.#receive(parseAnswer(data)));
    void readEvents(urlOf(origin.peek(), 'pulse', { query }), source.signal, onData).then((refusal) => {
      if (source.signal.aborted) return;
      if (refusal?.code === 'unauthorized' || refusal?.code === 'notPermitted') this.#lockOut(refusal);
      else this.#fail();
    });
    this.#source = source;
    this.#after(PAGE_LIMITS.silenceMs, () => this.#fail());
  }

  /** The page waits for another token, and shows nothing that it had read with the former one. */
  #lockOut({ code, message }: ErrorAnswer['error']): void {
    clearTimeout(this.#timer);
    const hadNoToken = code === 'unauthorized' && token.peek() === null;
    batch(() => {
      lockedOut.value = hadNoToken
        ? ''
        : code === 'unauthorized'
          ? 'Your token has expired, or was revoked.'
          : message;
      frame.value = null;
      silentMs.value = null;
      stories.value = [];
    });
  }

  #fail(): void {
    this.#source?.abort();
    this.#failures += 1;
    this.#leavesBecause = 'stopped answering';
    const origins = allOrigins();
    const unheardMs = performance.now() - this.#heardMs;
    // Switching to the next node is usually instant, so show no alarm until all nodes were tried or the silence has
    // lasted long.
    if (this.#failures >= origins.length || unheardMs >= PAGE_LIMITS.silenceMs) silentMs.value = unheardMs;
    origin.value = origins[(origins.indexOf(origin.peek()) + 1) % origins.length] ?? location.origin;
    this.#after(this.#failures % origins.length === 0 ? PAGE_LIMITS.retryMs : 0, () => this.#open());
  }

  #receive(event: PulseEvent): void {
    switch (event.type) {
      case 'start':
        if (event.tierId !== null && event.tierId !== this.#tierId) {
          // A different pollux deployment may now answer at this address, as after a restart of the demo. Drop the old
          // records.
          if (this.#tierId !== null) stories.value = [];
          this.#tierId = event.tierId;
        }
        traffic.value = trafficOf(event.traffic);
        void readHistory();
        return;
      case 'frame':
        this.#receiveFrame(event);
        return;
      case 'record':
        receiveStory(storyOfRecord(event.record));
        return;
      case 'brokerSetRecord':
        receiveStory(storyOfElection(event.record));
        return;
      case 'recordsLeftOut':
        void readHistory();
        return;
      default:
        // The page ignores an event that a later release has added.
        event satisfies never;
    }
  }

  #receiveFrame(next: PulseFrame): void {
    const node = frame.peek()?.node ?? next.node;
    // Report a change of node only after a failure. Behind a load balancer, any new stream may reach another node.
    if (node !== next.node && this.#leavesBecause !== '')
      departure.value = { node, why: this.#leavesBecause };
    frame.value = next;
    lockedOut.value = null;
    traffic.value = withFrame(traffic.peek(), next);
    silentMs.value = null;
    closeOldStory();
    this.#heardMs = performance.now();
    this.#failures = 0;
    this.#leavesBecause = '';
    this.#staleFrames = next.stale ? this.#staleFrames + 1 : 0;
    if (this.#staleFrames === PAGE_LIMITS.staleFrames) void this.#seekCurrentNode();
    if (document.hidden) {
      this.#source?.abort();
      this.#after(PAGE_LIMITS.hiddenPeekMs, () => this.#open());
    } else this.#after(PAGE_LIMITS.silenceMs, () => this.#fail());
  }

  /**
   * Switches to an up-to-date node, if there is one. A node that is cut off from the majority still sends status
   * updates, but they are stale.
   */
  async #seekCurrentNode(): Promise<void> {
    for (const other of otherOrigins()) {
      const answer = await request(other, 'pulseGroups', { query: { limit: '1' } });
      if (!answer.ok || answer.value.stale || frame.peek()?.stale !== true) continue;
      this.#leavesBecause = 'lost touch with the other nodes';
      origin.value = other;
      this.#open();
      break;
    }
    this.#staleFrames = 0;
  }
}

export const stream = new Stream();
