/** What a listener may ask the worker about probes and the health of brokers. `contract/inspection.ts` describes the fields. */
import type { Reading } from '../readings.ts';

export type Light = 'ok' | 'slow' | 'failed' | 'unknown';

export type ProbeRow = {
  readonly idc: string;
  readonly light: Light;
  readonly tookMs: number | null;
  readonly ageMs: number | null;
  readonly error: string | null;
  readonly isDryRun: boolean;
};

export type Rate = {
  readonly perSecond: number | null;
  readonly provenPerSecond: number | null;
  readonly changePerMinute: number | null;
};

export type Health = {
  readonly light: Light;
  readonly brokers: { readonly present: number; readonly expected: number };
  readonly written: Rate;
  readonly consumed: Rate;
  readonly answerMs: { readonly median: number; readonly worst: number } | null;
  readonly slowShare: number | null;
  readonly memory: { readonly usedBytes: number; readonly limitBytes: number | null } | null;
  readonly disk: { readonly usedBytes: number | null; readonly usedShare: number | null } | null;
};

export type GroupHealth = Health & {
  readonly cluster: string;
  readonly group: string;
  readonly kind: Reading['kind'];
  readonly idc: string | null;
  readonly probes: ProbeRow[];
};

export type ClusterHealth = Health & { readonly cluster: string; readonly groups: number };

export type InspectionQuery = { readonly cluster?: string | undefined; readonly limit: number };

export type InspectionView = {
  readonly probeEveryMs: number | null;
  readonly clusters: ClusterHealth[];
  readonly groups: GroupHealth[];
  readonly leftOff: number;
};

export type InspectionViews = { inspection(query: InspectionQuery): Promise<InspectionView> };
