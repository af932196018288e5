/**
 * Readers of the event stream. The memory for each reader is bounded. A reader that is too slow is cut off and has to
 * read the resources again.
 */

import type { ServerResponse } from 'node:http';
import type { TierEventAnswer } from '../contract/events.ts';
import type { TierEvent } from '../core/context/effects.ts';
import type { NodeFace } from '../core/node/face.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { visibleJson } from '../core/primitives/visible-text.ts';
import { keyParts } from './endpoint.ts';

const eventView = (event: TierEvent): TierEventAnswer =>
  event.type === 'leadership' ? { ...event } : { ...event, ...keyParts(event.group) };

/** Proxies drop connections that are silent for a minute. */
const KEEP_ALIVE_MS = 15_000;

const frameOf = (event: TierEvent): string =>
  `id: ${event.index}\nevent: ${event.type}\ndata: ${visibleJson(eventView(event))}\n\n`;

export class EventStreams {
  readonly #readers = new Set<ServerResponse>();
  readonly #face: NodeFace;
  readonly #bytesPerReader: number;
  #unsubscribe: (() => void) | null = null;
  #keepAlive: NodeJS.Timeout | null = null;

  constructor(face: NodeFace, bytesPerReader: number = LIMITS.eventStreamBytes) {
    this.#face = face;
    this.#bytesPerReader = bytesPerReader;
  }

  get readers(): number {
    return this.#readers.size;
  }

  /** Refusal: overloaded, while the node has as many readers as it may. */
  admit(): Result<null> {
    return this.#readers.size < LIMITS.eventStreams
      ? accepted(null)
      : refused(
          'overloaded',
          `This node has ${LIMITS.eventStreams} readers of events already; ask another node.`,
        );
  }

  /**
   * Takes over an admitted response and writes every event to it until either side ends it. A response to `HEAD` ends
   * with its headers.
   */
  add(response: ServerResponse): void {
    response.writeHead(200, {
      'content-type': 'text/event-stream; charset=utf-8',
      'cache-control': 'no-store',
      'x-accel-buffering': 'no',
    });
    if (response.req.method === 'HEAD') {
      response.end();
      return;
    }
    response.write('retry: 1000\n\n');
    this.#readers.add(response);
    response.on('close', () => this.#remove(response));
    // An error concerns this reader only; `close` follows.
    response.on('error', () => undefined);
    this.#unsubscribe ??= this.#face.subscribe((event) => this.#sendAll(frameOf(event)));
    this.#keepAlive ??= setInterval(() => this.#sendAll(': still here\n\n'), KEEP_ALIVE_MS).unref();
  }

  close(): void {
    for (const reader of this.#readers) reader.end();
    this.#readers.clear();
    this.#stopWhenIdle();
  }

  #sendAll(frame: string): void {
    for (const reader of this.#readers) {
      if (reader.writableLength + frame.length > this.#bytesPerReader) {
        reader.destroy();
        this.#remove(reader);
      } else reader.write(frame);
    }
  }

  #remove(reader: ServerResponse): void {
    this.#readers.delete(reader);
    this.#stopWhenIdle();
  }

  #stopWhenIdle(): void {
    if (this.#readers.size > 0) return;
    this.#unsubscribe?.();
    this.#unsubscribe = null;
    if (this.#keepAlive !== null) clearInterval(this.#keepAlive);
    this.#keepAlive = null;
  }
}
