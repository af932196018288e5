/** What a group remembers of the Sentinels that it came from: the name that their clients ask for, and their settings. */

import { z } from 'zod';
import { DEFAULT_CLUSTER } from '../../primitives/command-line.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import {
  addressSchema,
  countSchema,
  labelsSchema,
  opaqueSchema,
  type Replicated,
  textSchema,
} from '../state-parts.ts';
import { groupAccessSchema } from './access-state.ts';
import { groupSettingsShape } from './settings.ts';

const SETTINGS_PER_SENTINEL = 8;

export const fromSentinelsSchema = z.strictObject({
  /** The master's name at the Sentinels. It is stored because Sentinel allows names that are invalid for a group. */
  name: opaqueSchema,
  sentinels: z
    .array(
      z.strictObject({
        address: addressSchema,
        quorum: countSchema,
        settings: z.array(z.tuple([opaqueSchema, opaqueSchema])).max(SETTINGS_PER_SENTINEL),
      }),
    )
    .max(LIMITS.sentinelsPerMaster),
});
export type FromSentinels = Replicated<typeof fromSentinelsSchema>;

/** The settings that a watch-only group gets when it is taken over from its Sentinels. */
export const takeoverTermsSchema = z.strictObject({
  ...groupSettingsShape,
  owner: textSchema,
  labels: labelsSchema,
  fromSentinels: fromSentinelsSchema,
  access: groupAccessSchema.optional(),
});

type Named = {
  readonly cluster: string;
  readonly name: string;
  readonly fromSentinels?: Pick<FromSentinels, 'name'> | undefined;
};

/** The name under which Sentinel clients find a group. */
export function masterNameOf(
  { cluster, name, fromSentinels }: Named,
  defaultCluster = DEFAULT_CLUSTER,
): string {
  const own = fromSentinels?.name ?? name;
  return cluster === defaultCluster ? own : `${cluster}/${own}`;
}

/** Refuses a group whose Sentinel master name another group has, because clients would write to the wrong master. */
export function checkMasterName(groups: Iterable<Named>, group: Named): Result<null> {
  const wanted = masterNameOf(group);
  for (const other of groups) {
    if ((other.fromSentinels ?? group.fromSentinels) === undefined) continue;
    const isItself = other.cluster === group.cluster && other.name === group.name;
    if (isItself || masterNameOf(other) !== wanted) continue;
    return refused(
      'duplicateName',
      `Sentinel clients know group ${other.cluster}/${other.name} as ${wanted} already. Another master of that name needs another cluster.`,
      { field: 'name' },
    );
  }
  return accepted(null);
}
