/** The nodes of a running tier: the command that changes them, and who counts as one. `member-plan.ts` checks changes. */
import { z } from 'zod';
import type { NodeName } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import {
  type MetadataState,
  type MutableMetadata,
  siteSchema,
  type TierMember,
  tierMemberSchema,
} from '../state.ts';
import { detailSchema, type Replicated, textSchema, wallMsSchema } from '../state-parts.ts';
import { addChange } from './history.ts';

/**
 * Names all nodes of the tier from now on. Raft uses the list as soon as the command is in a log, so the rule must never
 * refuse it. The leader checks a change before it appends the command.
 */
const memberChangeSchema = z.strictObject({
  type: z.literal('member.change'),
  members: z.array(tierMemberSchema).min(1).max(LIMITS.tierMembers),
  newSite: siteSchema.optional(),
  detail: detailSchema,
  by: textSchema,
  wallMs: wallMsSchema,
});
export type MemberChange = Replicated<typeof memberChangeSchema>;

function memberChange(store: MutableMetadata, command: MemberChange): Result<null> {
  const { newSite, detail, by, wallMs } = command;
  const members = new Map(command.members.map((member) => [member.name, member]));
  // The name of a removed or replaced node is free for a process with a new data directory.
  for (const { name, sinceIndex = 0 } of store.members.values()) {
    const next = members.get(name);
    if (next === undefined || (next.sinceIndex ?? 0) !== sinceIndex) store.joined.delete(name);
  }
  store.members = members;
  if (newSite !== undefined) store.sites.set(newSite.name, newSite);
  addChange(store, { scope: { kind: 'all' }, change: 'membersChanged', by, detail, wallMs });
  return accepted(null);
}

export const MEMBER_COMMANDS = [commandRule(memberChangeSchema, memberChange, 'routes')] as const;

/** Whether the members were ever changed. From then on configuration files only say how to find the tier. */
export const wereChanged = (members: Iterable<TierMember>): boolean =>
  [...members].some(({ sinceIndex }) => sinceIndex !== undefined);

/**
 * Whether a process was removed or replaced. `admittedIndex` is the log index that admitted it, or 0 for a founder. A
 * process that was admitted after the applied index is not retired: this state is too old to know it.
 */
export function isRetired(
  { members, appliedIndex }: Pick<MetadataState, 'members' | 'appliedIndex'>,
  node: NodeName,
  admittedIndex: number,
): boolean {
  if (members.size === 0 || admittedIndex > appliedIndex) return false;
  const member = members.get(node);
  return member === undefined || admittedIndex < (member.sinceIndex ?? 0);
}
