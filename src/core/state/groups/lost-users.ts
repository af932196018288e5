/**
 * The names of the ACL users that a former master had and the present master lacks. They are part of the replicated
 * state, because possibly no server has these users any more, and a new leader could then not detect the loss.
 */
import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result } from '../../primitives/refusal.ts';
import { groupCommandRule } from '../command-rule.ts';
import type { BrokerGroup, MutableMetadata } from '../state.ts';
import { groupKeySchema, type Replicated, textSchema } from '../state-parts.ts';
import { requireGroup } from './group-changes.ts';

export function withLostUsers(group: BrokerGroup, names: readonly string[]): BrokerGroup {
  const { lostUsers: _former, ...rest } = group;
  return names.length === 0 ? rest : { ...rest, lostUsers: names.slice(-LIMITS.usersPerGroup) };
}

const namesSchema = z.array(textSchema).max(LIMITS.usersPerGroup);

/**
 * The command that updates a group's list of lost users. It adds `lost`, and removes `restored`, which the master has
 * again.
 */
const noteLostUsersSchema = z.strictObject({
  type: z.literal('group.noteLostUsers'),
  key: groupKeySchema,
  lost: namesSchema,
  restored: namesSchema,
});

function noteLostUsers(
  store: MutableMetadata,
  { key, lost, restored }: Replicated<typeof noteLostUsersSchema>,
): Result<null> {
  const group = requireGroup(store, key);
  if (!group.ok) return group;
  const names = new Set([...(group.value.lostUsers ?? []), ...lost]);
  for (const name of restored) names.delete(name);
  store.groups.set(key, withLostUsers(group.value, [...names]));
  return accepted(null);
}

export const NOTE_LOST_USERS = groupCommandRule(noteLostUsersSchema, noteLostUsers, 'nothing');
