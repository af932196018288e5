/**
 * The port through which a node sends requests to a RocketMQ broker. The driver decides nothing: it sends the request
 * on a connection of its own and reports the result. Failures are values too, so `ask` never rejects.
 */

import type { BrokerFault } from '../primitives/broker-fault.ts';

/** One line of a broker's epoch file. For the current epoch, the broker sends 2^63 - 1 as `endOffset`. */
export type BrokerEpoch = {
  readonly epoch: number;
  readonly startOffset: bigint;
  readonly endOffset: bigint;
};

/** The steps of a planned move. Each takes several requests, so the leader's worker runs it. None is relayed by another node. */
export type MoveAsk =
  /**
   * Waits until a slave has copied the topics, groups and offsets that its master has now, and is then `acknowledged`.
   * The answer is `answeredError` if the slave does not copy them in time, and `silent` if they cannot be compared.
   */
  | { readonly kind: 'awaitCopy'; readonly masterAddress: string }
  /**
   * Makes a master refuse sends for `LIMITS.masterClosedMs`, and is `acknowledged` once the slave has all earlier ones.
   * The answer is `answeredError` if the slave does not catch up, and `refused` if the master cannot be closed.
   */
  | { readonly kind: 'closeMaster'; readonly slaveAddress: string }
  /** Ends that closure. It is `acknowledged` only if the broker was still closed. */
  | { readonly kind: 'reopenMaster' };

export const isMoveAsk = (ask: BrokerAsk): ask is MoveAsk =>
  ask.kind === 'awaitCopy' || ask.kind === 'closeMaster' || ask.kind === 'reopenMaster';

export type BrokerAsk =
  /** A new connection, then GET_BROKER_EPOCH_CACHE (1007). Any well-formed answer shows a live process. */
  | { readonly kind: 'probe' }
  /** Bare TCP connections, for the whole timeout. The answer is `acknowledged` if the host accepts or refuses one. No other node relays it. */
  | { readonly kind: 'checkHost' }
  /**
   * Makes a master with the plug-in hold its clients' writes for this long, or ends that with 0. It is `acknowledged` once the
   * slaves have confirmed all earlier writes.
   */
  | { readonly kind: 'holdSends'; readonly forMs: number }
  /**
   * NOTIFY_BROKER_ROLE_CHANGED (1008) as a request, so that the broker acknowledges it. A broker acts only on an epoch
   * above its own, so one that arrives twice or late changes nothing.
   */
  | {
      readonly kind: 'changeRole';
      readonly masterAddress: string | null;
      readonly masterBrokerId: number | null;
      readonly masterEpoch: number;
      readonly syncStateSet: readonly number[];
      readonly syncStateSetEpoch: number;
    }
  /** EXCHANGE_BROKER_HA_INFO (906): gives a slave the address for its next replication connection. */
  | { readonly kind: 'replicateFrom'; readonly masterAddress: string; readonly haAddress: string }
  | MoveAsk
  /** NOTIFY_MIN_BROKER_ID_CHANGE (905): the broker with the smallest id acts as master. No other node relays it. */
  | {
      readonly kind: 'changeActingMaster';
      readonly brokerName: string;
      readonly minBrokerId: number;
      readonly minBrokerAddress: string;
      /** The address of the broker that went offline. */
      readonly offlineAddress: string | null;
      /** The address that slaves replicate from, if the broker with the smallest id is the real master. */
      readonly haAddress: string | null;
    };

export type RocketmqProbeAnswer =
  /**
   * The answer to a probe. A field is null if the answer lacked it. `brokerId` is 0 on a broker that believes it is the
   * master.
   */
  | {
      readonly kind: 'answered';
      readonly answerMs: number;
      readonly epochs: readonly BrokerEpoch[] | null;
      readonly maxOffset: bigint | null;
      readonly brokerId: number | null;
      readonly brokerName: string | null;
      /** Null if the broker reports none. Left out if the answer's body is unreadable. */
      readonly fault?: BrokerFault | null | undefined;
      /** The broker has begun an orderly stop. */
      readonly isStopping?: true | undefined;
    }
  /** The positive answer to any other request. */
  | { readonly kind: 'acknowledged' }
  /** A well-formed error, for example from a broker that is not in controller mode or failed to change its role. */
  | { readonly kind: 'answeredError'; readonly code: number; readonly remark: string }
  /** A new connection was refused. */
  | { readonly kind: 'refused'; readonly error: string }
  /** The new connection was closed or reset before an answer came. */
  | { readonly kind: 'disconnected'; readonly error: string }
  | { readonly kind: 'silent'; readonly waitedMs: number };

/** Whether the answer shows that something at the address speaks RocketMQ's protocol. */
export const hasAnswered = ({ kind }: RocketmqProbeAnswer): boolean =>
  kind === 'answered' || kind === 'answeredError' || kind === 'acknowledged';

export type RocketmqPort = {
  ask(address: string, ask: BrokerAsk, timeoutMs: number): Promise<RocketmqProbeAnswer>;
  close(): Promise<void>;
};
