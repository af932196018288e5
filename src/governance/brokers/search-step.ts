/** The interface that each kind of broker implements for message searches. */

import type { MessageLife } from '../../core/primitives/message-life.ts';
import type { Result } from '../../core/primitives/refusal.ts';
import type { TopicPlace } from '../../core/state/topic-view.ts';
import type { SearchStep, Wanted } from '../topics/messages/steps.ts';

/**
 * The arguments of one call of `look`. `at` is null at the beginning of a search step, and otherwise the position that
 * the previous call returned.
 */
export type SearchLookup = {
  readonly step: SearchStep;
  readonly wanted: Wanted;
  readonly at: string | null;
  readonly limit: number;
};

export type Looked = {
  readonly lives: readonly MessageLife[];
  /** The position from which to continue, or null when the search step is finished at this place. */
  readonly at: string | null;
  /** The part of the step that is done at this place, from 0 to 1. */
  readonly share?: number;
  readonly notes?: readonly string[];
};

export const NOTHING: Looked = { lives: [], at: null };

/**
 * Either the topic and id under which a message can be searched for, or a sentence that tells the user why it was not
 * found.
 */
export type Located = { readonly topic: string; readonly id: string } | { readonly absence: string };

export type Searcher = {
  /**
   * Resolves an id that encodes a message's position, such as RocketMQ's offset id. Returns null if the text is no such
   * id.
   */
  locate?(text: string): Promise<Result<Located | null>>;
  /** Continues a search step at one place. Each call does a bounded amount of work. */
  look(place: TopicPlace, look: SearchLookup): Promise<Result<Looked>>;
  /**
   * For each queue from which messages have been removed, the time of the oldest remaining message, or null if the
   * queue is empty.
   */
  oldestLeft(place: TopicPlace): Promise<Result<(number | null)[]>>;
};

/** Estimates the progress of a search step from 0 to 1, assuming that the queues are read one after the other. */
export const shareOf = (
  { fromWallMs, untilWallMs }: SearchStep,
  queue: number,
  queues: number,
  wallMs: number,
): number =>
  (queue + Math.min(1, Math.max(0, (wallMs - fromWallMs) / (untilWallMs - fromWallMs + 1)))) / queues;
