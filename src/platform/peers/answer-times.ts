/**
 * Measures the round-trip times of pings to the other nodes. A pong carries its sender's own measurements, so every
 * node also knows the links between other nodes.
 */
import { z } from 'zod';
import { LIMITS } from '../../core/primitives/limits.ts';
import { FRAME, type Frame, jsonFrame } from './frames.ts';
import { bodyOf } from './handshake.ts';

/** Round-trip times in ms, by peer name; null for a peer that does not answer. One not yet pinged is left out. */
export type AnswerTimes = ReadonlyMap<string, number | null>;

const answerTimesSchema = z
  .array(z.tuple([z.string(), z.number().min(0).nullable()]))
  .max(LIMITS.tierMembers);

export const pongFrame = (times: AnswerTimes): Frame => jsonFrame(FRAME.pong, [...times]);

function readPong(payload: Buffer): AnswerTimes {
  const parsed = answerTimesSchema.safeParse(bodyOf(payload));
  return new Map(parsed.data ?? []);
}

/** With more unanswered pings than this, the last round-trip time no longer describes the link. */
const PINGS_UNDER_WAY = 1;

/** The round-trip time of the last ping (undefined before the first), and the peer's own measurements from that pong. */
export type PingAnswers = { readonly answerMs: number | undefined; readonly told: AnswerTimes };

/** The pings of one connection. Pongs arrive in the order of their pings. */
export class PingTimes {
  /** When each unanswered ping was sent. The list is bounded, because a connection ends after a few of them. */
  readonly #sentMs: number[] = [];
  #answerMs: number | undefined;
  #told: AnswerTimes = new Map();

  sent(nowMs: number): void {
    this.#sentMs.push(nowMs);
  }

  answered(pong: Buffer, nowMs: number): void {
    const sentMs = this.#sentMs.shift();
    if (sentMs !== undefined) this.#answerMs = Math.round((nowMs - sentMs) * 100) / 100;
    this.#told = readPong(pong);
  }

  /** The latest round-trip times, or null while pings go unanswered. */
  answers(): PingAnswers | null {
    return this.#sentMs.length > PINGS_UNDER_WAY ? null : { answerMs: this.#answerMs, told: this.#told };
  }
}
