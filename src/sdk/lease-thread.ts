/** Where the code of the thread that renews leases comes from. In `pollux-client`, `deploy/client/lease-thread.ts` replaces this file. */
import { Worker, type WorkerOptions } from 'node:worker_threads';

export const startLeaseThread = (options: WorkerOptions): Worker =>
  new Worker(new URL('./lease-worker.js', import.meta.url), options);
