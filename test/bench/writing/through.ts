/** The client that a writing process uses, chosen by the description that the benchmark sends to that process. */
import { z } from 'zod';
import type { Through } from './system.ts';
import { clientThroughPollux } from './through-pollux.ts';
import { clientThroughSentinel } from './through-sentinel.ts';
import { clientThroughSwitches } from './through-switches.ts';
import type { WritingClient } from './writing-client.ts';

export const throughSchema = z.discriminatedUnion('kind', [
  z.strictObject({
    kind: z.literal('pollux'),
    nodes: z.array(z.url()),
    idc: z.string(),
    secured: z.strictObject({ caFile: z.string(), token: z.string() }).nullable(),
  }),
  z.strictObject({
    kind: z.enum(['sentinel', 'switches']),
    sentinels: z.array(z.strictObject({ host: z.string(), port: z.int() })),
    waitCount: z.int().min(0),
  }),
]);

const SENTINEL_CLIENTS = { sentinel: clientThroughSentinel, switches: clientThroughSwitches } as const;

export const clientThrough = (through: Through): WritingClient =>
  through.kind === 'pollux'
    ? clientThroughPollux(through)
    : SENTINEL_CLIENTS[through.kind](through.sentinels, through.waitCount);
