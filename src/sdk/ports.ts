/** What the SDK's logic needs of the world. The simulator has twins of these, and so runs the code that ships. */
import type { RouteAnswer } from '../contract/routes.ts';
import type { Instant } from '../core/primitives/instant.ts';
import type { Result } from '../core/primitives/refusal.ts';
import type { SessionAssignment, SessionReport } from '../core/streams/session-messages.ts';

export type TimePort = {
  now(): Instant;
  /** Runs `action` once after `delayMs`; the returned function takes that back. */
  after(delayMs: number, action: () => void): () => void;
  /** At least 0, and below 1. */
  random(): number;
};

/** No method rejects. */
export type TierPort = {
  /** Asks one node. After a failure, the next call asks another. */
  report(report: SessionReport, signal: AbortSignal): Promise<Result<SessionAssignment>>;
  route(topic: string): Promise<Result<RouteAnswer>>;
};

export type BrokerReply = Buffer | number | null | readonly BrokerReply[];

export type BrokerAnswer<Value> =
  | { readonly kind: 'answered'; readonly value: Value }
  /** The server's own words, such as `NOPERM ...`. */
  | { readonly kind: 'refused'; readonly detail: string }
  /** The connection has ended. The command may have been carried out. */
  | { readonly kind: 'lost'; readonly detail: string };

/** One connection, which is never opened again. Commands are pipelined in the order of the calls. No call rejects. */
export type BrokerLink = {
  call(command: readonly (string | number)[]): Promise<BrokerAnswer<BrokerReply>>;
  /** Grows while a long answer arrives. Left out where answers arrive whole. */
  receivedBytes?(): number;
  /** Open calls end as `lost`. */
  close(): void;
};

export type BrokerTarget = {
  readonly address: string;
  readonly username: string;
  /** Null leaves the connection unnamed. */
  readonly name: string | null;
};

export type OpenBrokerLink = (target: BrokerTarget) => Promise<BrokerAnswer<BrokerLink>>;

/** Unless another plan comes within `afterMs`, the script RENEW is run with these words until `forMs` have passed. */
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
  /** Since it sent its last renewal that the slaves confirmed; infinite without one. */
  renewedMsAgo(): number;
  /** Why it cannot renew at all. */
  failure(): string | null;
};
