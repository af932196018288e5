import type { Redis } from 'ioredis';

async function processorMs(master: Redis): Promise<number> {
  const seconds = [...(await master.info('cpu')).matchAll(/^used_cpu_(?:sys|user):([\d.]+)/gm)];
  return 1_000 * seconds.reduce((sum, [, value]) => sum + Number(value), 0);
}

/** Runs `work`. `masterShare` is the master's processor time meanwhile, for whatever purpose, divided by the duration. */
export async function withMasterTime<Value>(master: Redis, work: () => Promise<Value>) {
  const beforeMs = await processorMs(master);
  const startedMs = performance.now();
  const value = await work();
  const tookMs = performance.now() - startedMs;
  const masterMs = (await processorMs(master)) - beforeMs;
  return { value, tookMs, masterShare: Number((masterMs / tookMs).toFixed(3)) };
}
