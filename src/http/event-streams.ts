/**
 * Readers of server-sent events. The memory for each reader is bounded. A reader that is too slow is cut off and has to
 * read the resources again.
 */

import type { ServerResponse } from 'node:http';
import type { AlertEventAnswer } from '../contract/alerts.ts';
import type { TierEventAnswer } from '../contract/events.ts';
import type { TierEvent } from '../core/leader/effects.ts';
import type { NodeApi } from '../core/node/node-api.ts';
import { keyParts } from '../core/primitives/identifiers.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { visibleJson } from '../core/primitives/visible-text.ts';
import { pushTo } from '../core/routing/allocate.ts';
import { alertAnswer } from './endpoints/alerts.ts';

/** The limits of one event stream. `of` is the stream's name in the refusal message, such as `events`. */
type ReaderLimits = { readonly of: string; readonly readers: number; readonly bytesPerReader: number };

/** The open responses of one event stream, each with the reader's subscription. */
export class StreamReaders<Asked> {
  readonly #readers = new Map<ServerResponse, Asked>();
  readonly #limits: ReaderLimits;
  readonly #onIdle: () => void;

  /** `onIdle` is called when the last reader has left. */
  constructor(limits: ReaderLimits, onIdle: () => void) {
    this.#limits = limits;
    this.#onIdle = onIdle;
  }

  get size(): number {
    return this.#readers.size;
  }

  entries(): IterableIterator<[ServerResponse, Asked]> {
    return this.#readers.entries();
  }

  /**
   * Makes room for a reader from `address`. If the node is full, the address with the most readers gives one up, so that
   * no address can take all places. Refuses with `overloaded` if that would leave the newcomer's address with the most.
   */
  admit(address: string | undefined): Result<null> {
    const { of, readers } = this.#limits;
    if (this.#readers.size < readers) return accepted(null);
    const byAddress = new Map<string | undefined, ServerResponse[]>();
    for (const reader of this.#readers.keys()) pushTo(byAddress, reader.req.socket.remoteAddress, reader);
    const [most = []] = [...byAddress.values()].sort((one, other) => other.length - one.length);
    const dispensable = most.length > (byAddress.get(address)?.length ?? 0) + 1 ? most.at(-1) : undefined;
    if (dispensable === undefined)
      return refused('overloaded', `This node has ${readers} readers of ${of} already; ask another node.`);
    dispensable.destroy();
    this.#remove(dispensable);
    return accepted(null);
  }

  /** Takes over an admitted response until either side ends it. False for `HEAD`, whose response ends with its headers. */
  add(response: ServerResponse, asked: Asked): boolean {
    response.writeHead(200, {
      'content-type': 'text/event-stream; charset=utf-8',
      'cache-control': 'no-store',
      'x-accel-buffering': 'no',
    });
    if (response.req.method === 'HEAD') {
      response.end();
      return false;
    }
    response.write('retry: 1000\n\n');
    this.#readers.set(response, asked);
    response.on('close', () => this.#remove(response));
    // An error concerns this reader only; `close` follows.
    response.on('error', () => undefined);
    return true;
  }

  /** Sends one event, given in parts, to one reader. A reader that has left meanwhile is skipped. */
  send(reader: ServerResponse, ...parts: readonly (string | Uint8Array)[]): void {
    if (!this.#readers.has(reader)) return;
    const bytes = parts.reduce((sum, part) => sum + part.length, reader.writableLength);
    if (reader.writableLength > 0 && bytes > this.#limits.bytesPerReader) {
      reader.destroy();
      this.#remove(reader);
    } else for (const part of parts) reader.write(part);
  }

  sendAll(event: string | Uint8Array): void {
    for (const reader of this.#readers.keys()) this.send(reader, event);
  }

  close(): void {
    for (const reader of this.#readers.keys()) {
      reader.end();
      this.#remove(reader);
    }
  }

  #remove(reader: ServerResponse): void {
    if (this.#readers.delete(reader) && this.#readers.size === 0) this.#onIdle();
  }
}

export type EventStream = 'events' | 'alertEvents';

/**
 * Maps an event to its form in each stream. `/v1/events` gets no new types, because released clients would refuse
 * them.
 */
function viewsOf(
  event: TierEvent,
  nodeApi: NodeApi,
): { events?: TierEventAnswer; alertEvents?: AlertEventAnswer } {
  switch (event.type) {
    case 'leadership':
      return { events: event };
    case 'routesChanged':
    case 'groupPhase':
      return { events: { ...event, ...keyParts(event.group) } };
    case 'alertRaised':
    case 'alertCleared': {
      const alertEvents = { ...event, alert: alertAnswer(event.alert) };
      const { subject, message } = event.alert;
      if (event.type === 'alertCleared' || subject.group === undefined || nodeApi.status().role !== 'leader')
        return { alertEvents };
      return {
        alertEvents,
        events: { type: 'alert', index: event.index, ...keyParts(subject.group), message },
      };
    }
  }
}

/** The interval of keep-alive comments. Proxies drop connections that are silent for a minute. */
const KEEP_ALIVE_MS = 15_000;

const frameOf = (event: TierEventAnswer | AlertEventAnswer): string =>
  `id: ${event.index}\nevent: ${event.type}\ndata: ${visibleJson(event)}\n\n`;

/** The readers of `/v1/events` and `/v1/alerts/events`. */
export class EventStreams {
  readonly #readers: StreamReaders<EventStream>;
  readonly #nodeApi: NodeApi;
  #unsubscribe: (() => void) | null = null;
  #keepAlive: NodeJS.Timeout | null = null;

  constructor(nodeApi: NodeApi, bytesPerReader: number = LIMITS.eventStreamBytes) {
    this.#nodeApi = nodeApi;
    const limits = { of: 'events', readers: LIMITS.eventStreams, bytesPerReader };
    this.#readers = new StreamReaders(limits, () => this.#stop());
  }

  get readers(): number {
    return this.#readers.size;
  }

  admit(address: string | undefined): Result<null> {
    return this.#readers.admit(address);
  }

  add(response: ServerResponse, stream: EventStream): void {
    if (!this.#readers.add(response, stream)) return;
    this.#unsubscribe ??= this.#nodeApi.subscribe((event) => this.#send(event));
    this.#keepAlive ??= setInterval(() => this.#readers.sendAll(': still here\n\n'), KEEP_ALIVE_MS).unref();
  }

  close(): void {
    this.#readers.close();
  }

  #send(event: TierEvent): void {
    for (const [stream, view] of Object.entries(viewsOf(event, this.#nodeApi))) {
      const frame = frameOf(view);
      for (const [reader, asked] of this.#readers.entries())
        if (asked === stream) this.#readers.send(reader, frame);
    }
  }

  #stop(): void {
    this.#unsubscribe?.();
    this.#unsubscribe = null;
    if (this.#keepAlive !== null) clearInterval(this.#keepAlive);
    this.#keepAlive = null;
  }
}
