/**
 * Loaded into each thread of a node. By itself, V8 collects old garbage only about every 20 minutes, and the growth in
 * between looks like a leak.
 */
const COLLECT_EVERY_MS = 30_000;

const collect = globalThis.gc;
if (collect === undefined) throw new Error('the process needs the option --expose-gc');
setInterval(() => collect(), COLLECT_EVERY_MS).unref();
