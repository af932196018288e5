/** Faults that leave every process running and every connection open, so that only a lack of progress shows them. */
import { z } from 'zod';
import type { ModelServer } from '../redis/model-server.ts';
import type { Path } from '../redis/network.ts';
import type { BrokerTier } from './broker-tier.ts';

const IDC_A = ['idc-a', 'pollux-a'];
const IDC_B = ['idc-b', 'pollux-b'];
/** A server with a slow disk runs for this long between two of its stalls. */
const BETWEEN_STALLS_MS = 20;

/** Each replication connection between the IDCs carries only so much. */
export const narrowLineSchema = z.strictObject({
  kind: z.literal('narrowLine'),
  bytesPerSecond: z.number().min(1),
  forMs: z.number().min(0),
});

/** A larger segment between the IDCs never arrives, and holds up the rest of its connection. */
export const largePacketsVanishSchema = z.strictObject({
  kind: z.literal('largePacketsVanish'),
  largestBytes: z.number().min(1),
  forMs: z.number().min(0),
});

export type LineFault = z.infer<typeof narrowLineSchema | typeof largePacketsVanishSchema>;

const crossesIdcs = ({ from, to }: Path): boolean =>
  (IDC_A.includes(from) && IDC_B.includes(to)) || (IDC_B.includes(from) && IDC_A.includes(to));

export function impairLine({ world, network }: BrokerTier, fault: LineFault): void {
  const repair = network.impair({
    bytesPerSecond: Infinity,
    largestBytes: Infinity,
    ...fault,
    affects: (path) => crossesIdcs(path) && (fault.kind !== 'narrowLine' || path.traffic === 'replication'),
  });
  world.at(fault.forMs, repair);
}

/** Redis writes its append-only file on its only thread, so a slow disk stalls it again and again. */
export function stallOnDisk(tier: BrokerTier, server: ModelServer, stallMs: number, untilMs: number): void {
  const { world } = tier;
  if (world.isHealed || world.nowMs >= untilMs) return;
  server.stop();
  world.at(stallMs, () => {
    server.continue();
    world.at(BETWEEN_STALLS_MS, () => stallOnDisk(tier, server, stallMs, untilMs));
  });
}
