/** Puts broker groups and broker sets into lanes, by which applications' topics are placed. */
import { z } from 'zod';
import { type GroupKey, groupName } from '../../primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import type { MetadataState, MutableMetadata } from '../state.ts';
import { type Replicated, textSchema, wallMsSchema } from '../state-parts.ts';
import { addChange } from '../tier/history.ts';
import { type LaneRecord, laneRecordSchema } from './service.ts';

function exists(state: MetadataState, key: GroupKey): boolean {
  const [cluster, name = ''] = key.split('/');
  return state.groups.has(key) || state.namedSets.get(groupName(name))?.cluster === cluster;
}

/** A record outlives its group, because a broker set leaves the state while none of its brokers is registered. */
export const lanesInUse = (state: MetadataState): LaneRecord[] =>
  [...state.lanes.values()].filter(({ group }) => exists(state, group));

/** A `lane` of null takes the group out of its lane. */
const setSchema = laneRecordSchema.extend({
  type: z.literal('lane.set'),
  lane: laneRecordSchema.shape.lane.nullable(),
  by: textSchema,
  wallMs: wallMsSchema,
});

function set(
  store: MutableMetadata,
  { group, lane, businessLine, by, wallMs }: Replicated<typeof setSchema>,
): Result<null> {
  if (lane === null) store.lanes.delete(group);
  else store.lanes.set(group, { group, lane, businessLine });
  const detail = `${group}: ${lane === null ? 'no lane' : `lane ${lane}, business line ${businessLine || 'any'}`}`;
  addChange(store, { scope: { kind: 'all' }, change: 'laneSet', by, detail, wallMs });
  return accepted(null);
}

/** The command itself accepts any group, so that a restore can precede the brokers' registrations. */
export const checkLaneGroup = (state: MetadataState, key: GroupKey): Result<null> =>
  exists(state, key) || state.lanes.has(key)
    ? accepted(null)
    : refused('unknownGroup', `There is no broker group or broker set ${key}; \`pollux status\` shows all.`, {
        field: 'group',
      });

export const LANE_COMMANDS = [commandRule(setSchema, set, 'nothing')] as const;
