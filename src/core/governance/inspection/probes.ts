/** The job that sends probe messages from one IDC, and its result. */
import { z } from 'zod';

export const probeJobSchema = z.object({ kind: z.literal('probes'), idc: z.string() });
export const probeRoundSchema = z.object({ kind: z.literal('probes') });
