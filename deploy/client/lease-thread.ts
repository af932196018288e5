/** Replaces `src/sdk/lease-thread.ts`. The thread's code is a text here, so that an application's bundle needs no second file. */
import { Worker } from 'node:worker_threads';
import type * as replaced from '../../src/sdk/lease-thread.ts';

/** `code.ts` defines it. */
declare const LEASE_WORKER_CODE: string;

export const startLeaseThread: typeof replaced.startLeaseThread = (options) =>
  new Worker(LEASE_WORKER_CODE, { ...options, eval: true });
