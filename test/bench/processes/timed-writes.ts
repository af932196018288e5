/** Callers that each write to one target as fast as their writes are acknowledged. The answer has their rate and latency. */
import { randomUUID } from 'node:crypto';
import { z } from 'zod';
import { must } from '../../../src/core/primitives/assert.ts';
import { median, percentile } from '../samples.ts';
import { clientThrough, throughSchema } from '../writing/through.ts';
import type { WritingClient } from '../writing/writing-client.ts';
import { answerQuestions } from './forked.ts';

const BODY = 'x'.repeat(100);

const question = z.strictObject({
  through: throughSchema,
  target: z.string(),
  callers: z.int().min(1),
  /** The most connections of a plain client. */
  poolSize: z.int().min(1),
  warmupMs: z.number(),
  durationMs: z.number(),
});

/** Every caller makes at least one write, however short the duration is. */
async function writeFor(clients: readonly WritingClient[], target: string, durationMs: number) {
  const latenciesMs: number[] = [];
  let failed = 0;
  const startedMs = performance.now();
  const call = async (client: WritingClient): Promise<void> => {
    do {
      const sentMs = performance.now();
      const written = await client.write(target, { id: randomUUID(), body: BODY });
      if (written === 'acknowledged') latenciesMs.push(performance.now() - sentMs);
      else failed += 1;
    } while (performance.now() - startedMs < durationMs);
  };
  await Promise.all(clients.map(call));
  return { latenciesMs, failed, elapsedMs: performance.now() - startedMs };
}

answerQuestions(question, async ({ through, target, callers, poolSize, warmupMs, durationMs }) => {
  // WAIT blocks its connection, so plain callers are spread over a pool. The SDK's callers share one producer.
  const poolLength = through.kind === 'pollux' ? 1 : Math.min(callers, poolSize);
  const pool = Array.from({ length: poolLength }, () => clientThrough(through));
  const clients = Array.from({ length: callers }, (_, nth) =>
    must(pool[nth % poolLength], 'a pool has clients'),
  );
  await writeFor(clients, target, warmupMs);
  const { latenciesMs, failed, elapsedMs } = await writeFor(clients, target, durationMs);
  for (const client of pool) await client.close();
  if (latenciesMs.length === 0) throw new Error(`none of ${failed} writes to ${target} was acknowledged`);
  return {
    perSecond: (1_000 * latenciesMs.length) / elapsedMs,
    medianMs: median(latenciesMs),
    p99Ms: percentile(latenciesMs, 0.99),
    failed,
  };
});
