/** The commands that change how a running group is reached, and that record an operator's action at a lone node. */
import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule, groupCommandRule } from '../command-rule.ts';
import {
  type BrokerGroup,
  declaredReplicaSchema,
  type MetadataState,
  type MutableMetadata,
} from '../state.ts';
import { detailSchema, groupKeySchema, type Replicated, textSchema, wallMsSchema } from '../state-parts.ts';
import { addChange } from '../tier/history.ts';
import { accessAfter, groupAccessSchema } from './access-state.ts';
import { checkDistinct, checkNotTaken } from './declare.ts';
import { requireEpoch, requireGroup } from './group-changes.ts';

const authorShape = { key: groupKeySchema, by: textSchema, detail: detailSchema, wallMs: wallMsSchema };

const setAccessSchema = z.strictObject({
  type: z.literal('group.setAccess'),
  ...authorShape,
  access: groupAccessSchema,
  /** The new addresses of all servers; empty if none changes. */
  servers: z.array(declaredReplicaSchema.pick({ id: true, endpoints: true })).max(LIMITS.replicasPerGroup),
});
export type SetAccess = Replicated<typeof setAccessSchema>;

/** The group after the command. A plan calls this too, before it contacts any server. */
export function afterSetAccess(
  state: MetadataState,
  { key, access, servers }: SetAccess,
): Result<BrokerGroup> {
  const found = requireGroup(state, key);
  if (!found.ok) return found;
  if (found.value.kind !== 'redis') return refused('invalidRequest', `${key} is no group of Redis servers.`);
  const group = { ...found.value, access: accessAfter(found.value.access, access) };
  if (servers.length === 0) return accepted(group);
  const endpointsOf = new Map(servers.map(({ id, endpoints }) => [id, endpoints]));
  if (group.pendingServers !== undefined || group.replicas.some(({ id }) => !endpointsOf.has(id)))
    return refused('busy', `Servers of ${key} are being added or removed. Try again afterwards.`);
  const replicas = group.replicas.map((one) => ({
    ...one,
    endpoints: endpointsOf.get(one.id) ?? one.endpoints,
  }));
  const others = { groups: new Map([...state.groups].filter(([other]) => other !== key)) };
  const checks = [
    requireEpoch(group, group.epoch),
    checkDistinct({ replicas }),
    checkNotTaken(others, { cluster: group.cluster, replicas }),
  ];
  return checks.find((checked) => !checked.ok) ?? accepted({ ...group, replicas });
}

function setAccess(store: MutableMetadata, command: SetAccess): Result<null> {
  const group = afterSetAccess(store, command);
  if (!group.ok) return group;
  const { key, by, detail, wallMs } = command;
  store.groups.set(key, group.value);
  addChange(store, { scope: { kind: 'group', group: key }, change: 'accessSet', by, detail, wallMs });
  return accepted(null);
}

/** A node without a majority has lifted a master's time fence. It repeats this command until it sees it committed. */
export const fenceLiftedSchema = z.strictObject({
  type: z.literal('history.noteFenceLifted'),
  ...authorShape,
});
export type FenceLifted = Replicated<typeof fenceLiftedSchema>;

function noteFenceLifted(store: MutableMetadata, { key, by, detail, wallMs }: FenceLifted): Result<null> {
  const isKnown = store.changes.some((one) => one.wallMs === wallMs && one.detail === detail);
  if (!isKnown)
    addChange(store, { scope: { kind: 'group', group: key }, change: 'fenceLifted', by, detail, wallMs });
  return accepted(null);
}

export const ACCESS_COMMANDS = [
  groupCommandRule(setAccessSchema, setAccess, 'routes'),
  commandRule(fenceLiftedSchema, noteFenceLifted, 'nothing'),
] as const;
