/** The job that sends probe messages from one IDC, and its result. */
import { z } from 'zod';
import type { Holder } from '../../../core/state/topic-view.ts';

export const probeJobSchema = z.object({ kind: z.literal('probes'), idc: z.string() });

/** What a master reports about itself. `contract/inspection.ts` describes the fields. */
export const usageSchema = z.object({
  memory: z.object({ usedBytes: z.number(), limitBytes: z.number().nullable() }).nullable(),
  disk: z.object({ usedBytes: z.number().nullable(), usedShare: z.number().nullable() }).nullable(),
  slowShare: z.number().nullable(),
});
export type Usage = z.output<typeof usageSchema>;

const probeSchema = z.object({
  /** The broker group or broker set; see {@link targetKey}. */
  target: z.string(),
  /** Exactly one of `tookMs` and `error` is null. */
  tookMs: z.number().nullable(),
  error: z.string().nullable(),
  isDryRun: z.boolean(),
  usage: usageSchema.nullable(),
});
export type Probe = z.output<typeof probeSchema>;

export const probeRoundSchema = z.object({
  kind: z.literal('probes'),
  /** Tells two rounds of one IDC apart. Clocks differ, so nothing else follows from it. */
  wallMs: z.number(),
  probes: z.array(probeSchema),
});

/** A Redis group and a broker set may have the same name. */
export const targetKey = ({ kind, cluster, group }: Holder): string => `${kind} ${cluster}/${group}`;

/** A broker group that carries topics, or a broker set, as the node's state and evidence show it. */
export type InspectedGroup = Holder & {
  readonly idc: string | null;
  readonly brokers: { readonly present: number; readonly expected: number };
  readonly isProbed: boolean;
  /** The master is gone or is changing, or another alert already says why it takes no writes. */
  readonly isKnownDown: boolean;
};
