/**
 * Tunes V8's garbage collection: by how much the heap may outgrow its live data before the next major collection. V8
 * reads the flag after each collection. Nodes with little traffic and a small state keep the default.
 */
import { getHeapStatistics } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { Worker } from 'node:worker_threads';
import { setEngineFlag } from './engine-flags.ts';

const GROWING_PERCENT = { readsMuch: 250, holdsSome: 60, holdsMuch: 20 } as const;
/** Above this size of heap and buffers together, the heap may grow only by `GROWING_PERCENT.holdsMuch`. */
const HOLDS_MUCH_BYTES = 192 * 1024 * 1024;
/** The same for `holdsSome`. The probe results of some hundred groups take this much, and soon become garbage. */
const HOLDS_SOME_BYTES = 80 * 1024 * 1024;
const WORTH_A_THREAD_BYTES = 32 * 1024 * 1024;
const LOOK_INTERVAL_MS = 500;
/** A body that is kept takes twice its length in buffers. V8 starts a major collection once buffers have grown by 32 MB or more. */
const READ_BYTES_PER_COLLECTION = 8 * 1024 * 1024;
/** The least time between two such collections, so that headers which only claim long bodies cannot keep the thread collecting. */
const COLLECTIONS_APART_MS = 20;
/** The value of `--heap-growing-percent` that leaves the choice to V8. */
const ENGINE_DEFAULT = 0;

let readsMuch = false;
let growingPercent: number = ENGINE_DEFAULT;
let uncollectedBytes = 0;
let collectedMs = Number.NEGATIVE_INFINITY;
let collectYoung: (() => void) | null = null;

function tune(): void {
  const { used_heap_size, external_memory } = getHeapStatistics();
  const usual = used_heap_size > HOLDS_SOME_BYTES ? GROWING_PERCENT.holdsSome : ENGINE_DEFAULT;
  const ofSmallHeap = readsMuch ? GROWING_PERCENT.readsMuch : usual;
  const wanted =
    used_heap_size + external_memory > HOLDS_MUCH_BYTES ? GROWING_PERCENT.holdsMuch : ofSmallHeap;
  if (wanted === growingPercent) return;
  growingPercent = wanted;
  setEngineFlag(`--heap-growing-percent=${wanted}`);
  // Where little survives a minor collection, waking other threads for it costs more than they help.
  setEngineFlag(wanted === GROWING_PERCENT.readsMuch ? '--no-parallel-scavenge' : '--parallel-scavenge');
}

/**
 * Makes major collections rarer, for nodes that read a lot and keep little of it. Socket buffers lie outside the heap,
 * but count towards its limit. With a small heap, brokers' repeated registrations would trigger a major collection
 * every few megabytes, which costs more than handling them. Calling this again changes nothing.
 */
export function tuneForMuchReading(): void {
  if (readsMuch) return;
  readsMuch = true;
  tune();
  // Buffers that another thread frees count until the next collection, and so cause major ones.
  setEngineFlag('--no-concurrent-array-buffer-sweeping');
}

/** Returns a function that runs a minor collection. It does nothing on a version of Node on which no flags are set. */
function minorCollector(): () => void {
  // The flag defines `gc` only in contexts that are created while it is set.
  setEngineFlag('--expose-gc');
  const collect: NodeJS.GCFunction | undefined = runInNewContext('globalThis.gc');
  setEngineFlag('--no-expose-gc');
  return () => collect?.({ type: 'minor' });
}

/**
 * Counts the bytes of a long request, and runs a minor collection after every few megabytes. Reading allocates many buffers and few
 * objects, so V8 sees no reason for a minor collection. On Node 24 the dead buffers then cause a major one, which marks the whole state.
 */
export function collectReadBuffers(bytes: number): void {
  uncollectedBytes += bytes;
  if (uncollectedBytes < READ_BYTES_PER_COLLECTION) return;
  if (performance.now() - collectedMs < COLLECTIONS_APART_MS) return;
  uncollectedBytes = 0;
  collectYoung ??= minorCollector();
  collectYoung();
  collectedMs = performance.now();
}

/**
 * Starts limiting the growth of a large heap. By default V8 lets a heap grow to four times its live data, which with a
 * large state would be a gigabyte of garbage.
 */
export function keepLargeHeapTight(): void {
  tune();
  setInterval(tune, LOOK_INTERVAL_MS).unref();
}

/**
 * Frees a large array that is no longer used. V8 might keep it for seconds, next to its successor. Returning that much
 * memory to the system would block the event loop, so the array is transferred to a worker thread that exits at once.
 */
export function freeSoon({ buffer, length }: Uint8Array): void {
  if (length < WORTH_A_THREAD_BYTES || !(buffer instanceof ArrayBuffer)) return;
  setImmediate(() => {
    try {
      const options = { eval: true, execArgv: [], stdout: true, stderr: true };
      new Worker('', { ...options, workerData: buffer, transferList: [buffer] })
        .on('error', () => undefined)
        .unref();
    } catch {
      // Without a thread, the array is left to garbage collection.
    }
  });
}
