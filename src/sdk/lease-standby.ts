/**
 * Standbys renew leases while the event loop is blocked. All standbys of a process share one worker thread, which
 * does not keep the process alive.
 */
import type { ConnectionOptions } from 'node:tls';
import type { Worker } from 'node:worker_threads';
import { messageOf } from '../core/primitives/error-message.ts';
import { startLeaseThread } from './lease-thread.ts';
import type { LeaseStandby, StandbyPlan } from './ports.ts';

/** A message to the standby thread. It replaces the previous message with the same `id`. */
export type StandbyMessage = {
  readonly id: number;
  readonly plan: StandbyPlan | null;
  readonly password: string;
  readonly tls: ConnectionOptions | null;
  /** Shared memory: the `process.hrtime` at which the last confirmed renewal was sent, or 0. */
  readonly renewedAt: BigInt64Array;
};

const NANOSECONDS_PER_MS = 1e6;

let thread: Worker | null = null;
/**
 * Why the standby thread failed, if it did. It is not restarted, as the usual cause is a bundle that lacks its file.
 */
let threadFailure: string | null = null;
let lastId = 0;

function startedThread(): Worker | null {
  if (thread !== null || threadFailure !== null) return thread;
  const fail = (error: unknown): void => {
    thread = null;
    threadFailure = messageOf(error);
  };
  try {
    // The application's flags and preloaded modules are not meant for this thread.
    const options = { execArgv: [], env: { ...process.env, NODE_OPTIONS: '' } };
    thread = startLeaseThread(options).on('error', fail);
    thread.unref();
  } catch (error) {
    fail(error);
  }
  return thread;
}

export const systemStandbys =
  (options: { readonly password?: string; readonly tls?: ConnectionOptions }) => (): LeaseStandby => {
    lastId += 1;
    const renewedAt = new BigInt64Array(new SharedArrayBuffer(BigInt64Array.BYTES_PER_ELEMENT));
    const fixed = {
      id: lastId,
      password: String(options.password ?? ''),
      tls: options.tls ?? null,
      renewedAt,
    };
    let failure: string | null = null;
    return {
      plan: (plan) => {
        try {
          (plan === null ? thread : startedThread())?.postMessage({
            ...fixed,
            plan,
          } satisfies StandbyMessage);
        } catch {
          failure = 'the option `tls` holds a function or a context, which cannot be copied to a thread';
        }
      },
      renewedMsAgo: () => {
        const at = Atomics.load(renewedAt, 0);
        return at === 0n
          ? Number.POSITIVE_INFINITY
          : Number(process.hrtime.bigint() - at) / NANOSECONDS_PER_MS;
      },
      failure: () => failure ?? threadFailure,
    };
  };
