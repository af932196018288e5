/**
 * Reads a piece of a server's replication stream from its backlog, as a replica would ask for it. It sends no
 * acknowledgements, so it never counts towards WAIT. If the server offers only a full resync, it closes the
 * connection.
 */

import type { ConnectionOptions } from 'node:tls';
import type { TimerPort } from '../core/node/ports.ts';
import { messageOf } from '../core/primitives/error-message.ts';
import type { Lineage } from '../core/primitives/identifiers.ts';
import { encodeCommand, failure, openSocket } from './connections.ts';
import { REDIS_LIMITS } from './limits.ts';
import type { CallFailure, RedisAnswer } from './outcome.ts';

export type StreamRequest = {
  readonly address: string;
  readonly username: string;
  readonly password: string;
  readonly tls: ConnectionOptions | null;
  readonly lineage: Lineage;
  /** The first byte wanted, as `PSYNC` counts them, and how many. */
  readonly from: bigint;
  readonly bytes: number;
  readonly timeoutMs: number;
  readonly timers: TimerPort;
};

/** Returns the bytes that arrived in time, which may be fewer than requested. */
export type ReadStream = (request: StreamRequest) => Promise<RedisAnswer<Buffer>>;

/**
 * Collects what the server sends: one line each for AUTH, REPLCONF and PSYNC, then the stream. `ready` is
 * called when PSYNC may be sent.
 */
class Reader {
  readonly #request: StreamRequest;
  readonly #ready: () => void;
  readonly #finish: (answer: RedisAnswer<Buffer>) => void;
  #awaited = ['AUTH', 'REPLCONF', 'PSYNC'];
  #pending = Buffer.alloc(0);
  readonly #chunks: Buffer[] = [];
  #have = 0;
  #lineBytes = 0;

  constructor(request: StreamRequest, ready: () => void, finish: (answer: RedisAnswer<Buffer>) => void) {
    this.#request = request;
    this.#ready = ready;
    this.#finish = finish;
  }

  /** Finishes with the bytes read so far, or with `why` if the stream had not begun. */
  end(why: CallFailure): void {
    if (this.#awaited.length > 0) this.#finish(why);
    else this.#finish({ ok: true, value: Buffer.concat(this.#chunks) });
  }

  take(chunk: Buffer): void {
    if (this.#awaited.length === 0) this.#keep(chunk);
    else {
      this.#pending = Buffer.concat([this.#pending, chunk]);
      this.#takeAnswers();
    }
  }

  #takeAnswers(): void {
    for (;;) {
      const [awaited] = this.#awaited;
      const end = this.#pending.indexOf('\n');
      if (awaited === undefined || end < 0 || this.#lineBytes + end > REDIS_LIMITS.answerLineBytes) break;
      this.#lineBytes += end + 1;
      const line = this.#pending.toString('latin1', 0, end).trim();
      this.#pending = this.#pending.subarray(end + 1);
      if (line === '') continue;
      const expected = awaited === 'PSYNC' ? '+CONTINUE' : '+OK';
      if (!line.startsWith(expected)) {
        const detail = line.startsWith('+FULLRESYNC') ? 'its backlog does not reach back so far' : line;
        this.#finish(failure('answeredError', `${awaited}: ${detail}`));
        return;
      }
      this.#awaited.shift();
      if (awaited === 'REPLCONF') this.#ready();
    }
    if (this.#awaited.length > 0) {
      if (this.#lineBytes + this.#pending.length > REDIS_LIMITS.answerLineBytes)
        this.#finish(failure('answeredError', `${this.#awaited[0]}: its answer is no line`));
    } else if (this.#pending.length > 0) this.#keep(this.#pending);
  }

  #keep(chunk: Buffer): void {
    const wanted = chunk.subarray(0, this.#request.bytes - this.#have);
    this.#chunks.push(wanted);
    this.#have += wanted.length;
    if (this.#have >= this.#request.bytes) this.#finish({ ok: true, value: Buffer.concat(this.#chunks) });
  }
}

export const readStream: ReadStream = (request) =>
  new Promise((resolve) => {
    const socket = openSocket(request);
    if (socket === null) {
      resolve(failure('silent', `badAddress: ${request.address} is not host:port`));
      return;
    }
    const stopTimer = request.timers.after(request.timeoutMs, () =>
      reader.end(failure('silent', `nothing within ${request.timeoutMs} ms`)),
    );
    // Redis refuses PSYNC while it still has something to send.
    const ask = (): void => {
      socket.write(encodeCommand(['PSYNC', request.lineage, String(request.from)]));
    };
    const reader = new Reader(request, ask, (answer) => {
      stopTimer();
      socket.destroy();
      resolve(answer);
    });
    socket.on('data', (chunk: Buffer) => reader.take(chunk));
    socket.on('error', (error) => reader.end(failure('disconnected', messageOf(error))));
    socket.on('close', () => reader.end(failure('disconnected', 'the server closed the connection')));
    socket.write(
      encodeCommand(['AUTH', request.username, request.password]) +
        encodeCommand(['REPLCONF', 'capa', 'psync2']),
    );
  });
