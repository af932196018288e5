/**
 * Caches answers that many clients ask for, the listener's busiest path. An entry is valid until its own topic changes.
 * All entries are dropped when `brokersRevision` changes, which covers what many routes depend on. Invariant: the cache
 * is bounded in bytes, and the oldest entry goes first.
 */

import { LIMITS } from '../../core/primitives/limits.ts';
import type { MetadataState } from '../../core/state/state.ts';
import type { RemotingAnswer } from './answer.ts';

/** Estimated size of an entry without its body: the key, the remark and the map's own memory. */
const BYTES_BESIDE_BODY = 512;

type Kept = { readonly about: unknown; readonly answer: RemotingAnswer; readonly bytes: number };

export class ReadyAnswers {
  readonly #mostBytes: number;
  readonly #kept = new Map<string, Kept>();
  #bytes = 0;
  #revision = -1;

  constructor(mostBytes: number = LIMITS.rocketmqReadyAnswerBytes) {
    this.#mostBytes = mostBytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * The answer cached under `key`, or a new one from `make`. `about` is the value of the state that the
   * answer depends on, in addition to `brokersRevision`. It is compared by identity.
   */
  answer(
    { brokersRevision }: Pick<MetadataState, 'brokersRevision'>,
    key: string,
    about: unknown,
    make: () => RemotingAnswer,
  ): RemotingAnswer {
    if (brokersRevision !== this.#revision) {
      this.#kept.clear();
      this.#bytes = 0;
      this.#revision = brokersRevision;
    }
    const ready = this.#kept.get(key);
    if (ready !== undefined && ready.about === about) return ready.answer;
    const answer = make();
    this.#keep(key, { about, answer, bytes: bytesOf(key, answer) });
    return answer;
  }

  #keep(key: string, made: Kept): void {
    this.#drop(key);
    if (made.bytes > this.#mostBytes) return;
    for (const oldest of this.#kept.keys()) {
      if (this.#bytes + made.bytes <= this.#mostBytes) break;
      this.#drop(oldest);
    }
    this.#kept.set(key, made);
    this.#bytes += made.bytes;
  }

  #drop(key: string): void {
    this.#bytes -= this.#kept.get(key)?.bytes ?? 0;
    this.#kept.delete(key);
  }
}

const bytesOf = (key: string, { body }: RemotingAnswer): number =>
  (body?.length ?? 0) + key.length * 2 + BYTES_BESIDE_BODY;
