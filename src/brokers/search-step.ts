/** What a search asks of one kind of broker. */

import type { MessageLife } from '../core/primitives/message-life.ts';
import type { Result } from '../core/primitives/refusal.ts';
import type { TopicPlace } from '../core/state/topic-view.ts';
import type { Step, Wanted } from '../core/topics/messages/steps.ts';

/** `at` is null at the beginning of a step, and otherwise what the last look has returned. */
export type Look = {
  readonly step: Step;
  readonly wanted: Wanted;
  readonly at: string | null;
  readonly limit: number;
};

export type Looked = {
  readonly lives: readonly MessageLife[];
  /** Null when the step is done at this place. */
  readonly at: string | null;
  /** The part of the step that is done at this place, from 0 to 1. */
  readonly share?: number;
  readonly notes?: readonly string[];
};

export const NOTHING: Looked = { lives: [], at: null };

/** The topic and id under which a message can be searched for, or a sentence that says that it is not there. */
export type Located = { readonly topic: string; readonly id: string } | { readonly absence: string };

export type Searcher = {
  /** For a kind whose ids can name a message's position. Null if the text is no such id. */
  locate?(text: string): Promise<Result<Located | null>>;
  /** One look does a bounded amount of work. */
  look(place: TopicPlace, look: Look): Promise<Result<Looked>>;
  /** For each queue from which messages have been removed, the time of the oldest one that is left; null if none is. */
  oldestLeft(place: TopicPlace): Promise<Result<(number | null)[]>>;
};

/** The part of a step that is done, if its queues are read one after the other. */
export const shareOf = (
  { fromWallMs, untilWallMs }: Step,
  queue: number,
  queues: number,
  wallMs: number,
): number =>
  (queue + Math.min(1, Math.max(0, (wallMs - fromWallMs) / (untilWallMs - fromWallMs + 1)))) / queues;
