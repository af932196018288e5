/**
 * The SDK's interfaces to clocks, nodes and brokers. The simulator implements them too, and so runs the real SDK
 * code.
 */
import type { RouteAnswer } from '../contract/routes.ts';
import type { Instant } from '../core/primitives/instant.ts';
import type { Result } from '../core/primitives/refusal.ts';
import type { SessionAssignment, SessionReport } from '../core/streams/session-messages.ts';

export type TimePort = {
  now(): Instant;
  /** Runs `action` once after `delayMs`. The returned function cancels it. */
  after(delayMs: number, action: () => void): () => void;
  /** A random number that is at least 0, and below 1. */
  random(): number;
};

/** The SDK's requests to the pollux nodes. No method rejects. */
export type TierPort = {
  /** The id of the session whose secret the reports carry. Without it, the session makes an id that proves nothing. */
  readonly sessionId?: string;
  /** Asks one node. After a failure, the next call asks another. */
  report(report: SessionReport, signal: AbortSignal): Promise<Result<SessionAssignment>>;
  route(topic: string): Promise<Result<RouteAnswer>>;
};

export type BrokerReply = Buffer | number | null | readonly BrokerReply[];

export type BrokerAnswer<Value> =
  | { readonly kind: 'answered'; readonly value: Value }
  /** The server's error reply, such as `NOPERM ...`. */
  | { readonly kind: 'refused'; readonly detail: string }
  /** The connection has ended. The command may have been carried out. */
  | { readonly kind: 'lost'; readonly detail: string };

/** One connection, which is never opened again. Commands are pipelined in the order of the calls. No call rejects. */
export type BrokerLink = {
  call(command: readonly (string | number)[]): Promise<BrokerAnswer<BrokerReply>>;
  /** The bytes received so far, which show progress during a long reply. Omitted where replies arrive whole. */
  receivedBytes?(): number;
  /** Closes the connection. Calls in flight end as `lost`. */
  close(): void;
};

export type BrokerTarget = {
  readonly address: string;
  readonly username: string;
  /** The name for CLIENT SETNAME. Null leaves the connection unnamed. */
  readonly name: string | null;
};

export type OpenBrokerLink = (target: BrokerTarget) => Promise<BrokerAnswer<BrokerLink>>;

/**
 * If no newer plan arrives within `afterMs`, the standby runs the script RENEW every `everyMs`, until `forMs` have
 * passed.
 */
export type StandbyPlan = {
  readonly target: BrokerTarget;
  readonly keys: readonly (string | number)[];
  readonly values: readonly (string | number)[];
  readonly waitCount: number;
  readonly waitMs: number;
  readonly afterMs: number;
  readonly everyMs: number;
  readonly forMs: number;
};

/** Renews the lease at one master from another thread. No method throws. */
export type LeaseStandby = {
  plan(plan: StandbyPlan | null): void;
  /** The time since the standby sent its last renewal that the slaves confirmed; infinite without one. */
  renewedMsAgo(): number;
  /** Why the standby cannot renew at all; null if it can. */
  failure(): string | null;
};
