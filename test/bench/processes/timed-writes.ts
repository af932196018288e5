/** Callers that each write to one target as fast as their writes are acknowledged. The answer has their rate and latency. */
import { randomUUID } from 'node:crypto';
import { z } from 'zod';
import { median, percentile } from '../samples.ts';
import { clientThrough, throughSchema } from '../writing/through.ts';
import type { WritingClient } from '../writing/writing-client.ts';
import { answerQuestions } from './forked.ts';

const BODY = 'x'.repeat(100);

const question = z.strictObject({
  through: throughSchema,
  target: z.string(),
  callers: z.int().min(1),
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

answerQuestions(question, async ({ through, target, callers, warmupMs, durationMs }) => {
  // WAIT blocks its connection. So a plain client gets a connection for each caller, as from a pool, while the SDK shares one.
  const shared = through.kind === 'pollux' ? clientThrough(through) : null;
  const clients = Array.from({ length: callers }, () => shared ?? clientThrough(through));
  await writeFor(clients, target, warmupMs);
  const { latenciesMs, failed, elapsedMs } = await writeFor(clients, target, durationMs);
  for (const client of new Set(clients)) await client.close();
  if (latenciesMs.length === 0) throw new Error(`none of ${failed} writes to ${target} was acknowledged`);
  return {
    perSecond: (1_000 * latenciesMs.length) / elapsedMs,
    medianMs: median(latenciesMs),
    p99Ms: percentile(latenciesMs, 0.99),
    failed,
  };
});
