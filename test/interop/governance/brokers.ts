/** What the cases do with a kind of broker. `streams.ts` and `rocketmq.ts` implement it with real clients. */
import type { Idc } from '../../support/ground.ts';

export const KINDS = ['streams', 'rocketmq'] as const;
export type Kind = (typeof KINDS)[number];

/** The milliseconds that a handler takes for a message, or how it misbehaves. A member runs one handler at a time. */
export type Handling = number | 'hangs' | 'fails';

export const QUEUES = 2;
/** RocketMQ's second delay level. */
export const DELAY_MS = 5_000;

export type Sending = { readonly key?: string; readonly isDelayed?: boolean };
export type Repair = () => Promise<void>;

export type Member = {
  /** The messages whose handler has ended, also with a failure. */
  handled(): number;
  handle(handling: Handling): Promise<void>;
  leave(): Promise<void>;
};

export type Brokers = {
  readonly kind: Kind;
  readonly cluster: string;
  /** The broker groups or broker sets. The first has its master in idc-a, the second in idc-b. */
  readonly groups: readonly string[];
  /** Whether the message was acknowledged. */
  send(idc: Idc, topic: string, sending: Sending): Promise<boolean>;
  join(idc: Idc, topic: string, consumerGroup: string): Promise<Member>;
  /** From now on the masters cannot deliver the topic's delayed messages. At least one is waiting afterwards. */
  blockDelayed(topic: string): Promise<Repair>;
  /** Kills the master of the first group, and returns when another server is the master. */
  killMaster(): Promise<Repair>;
  close(): Promise<void>;
};
