/** The commands that no node proposes any more. Old logs hold them, so every node must still decode and apply them. */
import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import { movableKey } from '../site-moves/drill-state.ts';
import type { MutableMetadata } from '../state.ts';
import {
  countSchema,
  groupKeySchema,
  type Replicated,
  recordIdSchema,
  siteNameSchema,
} from '../state-parts.ts';

/** The gaps that SDK producers reported. From level 9 on, the nodes measure gaps with probe writes. */
const noteGapsSchema = z.strictObject({
  type: z.literal('report.noteGaps'),
  reportId: recordIdSchema,
  gaps: z
    .array(z.strictObject({ group: groupKeySchema, idc: siteNameSchema, longestMs: countSchema }))
    .max(LIMITS.gapsPerCommand),
});

function noteGaps(
  store: MutableMetadata,
  { reportId, gaps }: Replicated<typeof noteGapsSchema>,
): Result<null> {
  if (store.reports.at(-1)?.id !== reportId)
    return refused('staleEpoch', `A newer report than ${reportId} has begun.`);
  for (const { group, idc, longestMs } of gaps) {
    const row = store.reportRows.get(group);
    const known = row?.gaps.find((gap) => gap.idc === idc);
    if (row === undefined || !store.sites.has(idc) || longestMs <= (known?.longestMs ?? -1)) continue;
    const others = row.gaps.filter((gap) => gap !== known);
    store.reportRows.set(movableKey(row), { ...row, gaps: [...others, { idc, longestMs }] });
  }
  return accepted(null);
}

export const RETIRED_COMMANDS = [commandRule(noteGapsSchema, noteGaps, 'nothing')] as const;
