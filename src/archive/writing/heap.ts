import { setEngineFlag } from '../../platform/engine-flags.ts';

/** How far the heap may outgrow its live data before a major collection. Less would cost much processor time. */
const GROWING_PERCENT = 100;

/**
 * Limits the garbage in an archiver's process. Messages live until their segment is durable, so under a backlog most of
 * them survive a minor collection. V8 would answer with its largest young generation, which has over 120 MB on
 * Node 24, and the messages' buffers would be freed late.
 */
export function keepHeapSmall(): void {
  setEngineFlag('--semi-space-growth-factor=1');
  setEngineFlag(`--heap-growing-percent=${GROWING_PERCENT}`);
}
