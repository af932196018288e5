/**
 * Loaded into each thread of a node by `../live-heaps.ts`. Whenever the request file changes, the thread collects its
 * garbage, and writes the size of what is left to a file beside it.
 */
import { renameSync, watch, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { getHeapStatistics } from 'node:v8';
import { isMainThread } from 'node:worker_threads';

const collect = globalThis.gc;
if (collect === undefined) throw new Error('the process needs the option --expose-gc');
const requestFile = new URL(import.meta.url).searchParams.get('requestFile');
if (requestFile === null) throw new Error("the module's URL needs the parameter requestFile");
const reportFile = join(dirname(requestFile), `${process.pid}-${isMainThread ? 'main' : 'worker'}`);

// A node starts its worker only when it needs one. The empty file says that this thread's report is to be awaited.
writeFileSync(reportFile, '');
watch(requestFile, { persistent: false }, () => {
  collect();
  // V8 frees dead buffers in the background, and waits for that only at the start of the next collection.
  collect({ type: 'minor' });
  const { used_heap_size, external_memory } = getHeapStatistics();
  writeFileSync(`${reportFile}.new`, String(used_heap_size + external_memory));
  renameSync(`${reportFile}.new`, reportFile);
});
