/** Requests and results for rewinding or skipping a consumer group. All kinds of broker share them. */
import { type Refusal, type Result, refused } from '../../core/primitives/refusal.ts';

export type Reposition = {
  /** A rewind never moves a queue's position forward, and a skip never moves it back. */
  readonly direction: 'rewind' | 'skip';
  readonly consumerGroup: string;
  /** The consumer group continues with the first message that was stored at this wall time or later. */
  readonly to: number | 'earliest' | 'now';
  readonly isPlan: boolean;
  /** Set for a plan that the change follows at once. It is refused wherever the change would be. */
  readonly isPrecheck?: boolean;
};

/** `contract/consumer-groups.ts` explains the fields. */
export type QueueReposition = {
  readonly topic: string;
  readonly group: string;
  readonly queue: number;
  readonly messages: number;
  readonly isLowerBound: boolean;
  readonly isStartRemoved: boolean;
  readonly oldestWallMs: number | null;
};

export type Repositioned = {
  readonly queues: readonly QueueReposition[];
  readonly notes: readonly string[];
  /** Failures that occurred after changes had begun. An earlier failure refuses the whole request instead. */
  readonly problems: readonly Refusal[];
};

export const refuseUnreadTopic = (consumerGroup: string, topic: string): Result<never> =>
  refused(
    'unknownConsumerGroup',
    `Consumer group ${consumerGroup} has no position in topic ${topic}, and is not declared with it.`,
  );
