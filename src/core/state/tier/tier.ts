/** The tier itself: its sites and nodes, and its key-value configuration. */
import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import { foundingMemberSchema, type MutableMetadata, operatorTokenSchema, siteSchema } from '../state.ts';
import { featureLevelSchema, nodeNameSchema, type Replicated, recordIdSchema } from '../state-parts.ts';

/** The first command of a tier: its id, its sites and nodes, and the first operator token. */
const tierBootstrapSchema = z.strictObject({
  type: z.literal('tier.bootstrap'),
  tierId: recordIdSchema,
  sites: z.array(siteSchema).min(1),
  members: z.array(foundingMemberSchema).min(1),
  token: operatorTokenSchema,
  /** The feature level of the founding release. The logs of releases before 0.7.0 have none, and begin at level 0. */
  level: featureLevelSchema.optional(),
  /** Consumer groups must be declared before they read. */
  refusesUndeclared: z.boolean().optional(),
  /** Applications may use only the topics that they own or were granted. */
  enforcesGrants: z.boolean().optional(),
});
export type TierBootstrap = Replicated<typeof tierBootstrapSchema>;

function tierBootstrap(store: MutableMetadata, command: TierBootstrap): Result<null> {
  if (store.tierId !== null)
    return refused('duplicateName', `This tier is ${store.tierId} already.`, { field: 'tierId' });
  if (command.sites.length > LIMITS.sites) {
    return refused('limitReached', `A tier has at most ${LIMITS.sites} sites.`, { field: 'sites' });
  }
  if (command.members.length > LIMITS.tierMembers) {
    return refused('limitReached', `A tier has at most ${LIMITS.tierMembers} nodes.`, { field: 'members' });
  }
  const sites = new Map(command.sites.map((site) => [site.name, site]));
  if (sites.size < command.sites.length)
    return refused('duplicateName', 'A site is named twice.', { field: 'sites' });
  const members = new Map(command.members.map((member) => [member.name, member]));
  if (members.size < command.members.length) {
    return refused('duplicateName', 'A node is named twice.', { field: 'members' });
  }
  for (const [position, member] of command.members.entries()) {
    if (!sites.has(member.site)) {
      return refused('unknownSite', `Node ${member.name} is at ${member.site}, which is not declared.`, {
        field: `members.${position}.site`,
        expected: [...sites.keys()].join(', '),
      });
    }
  }
  store.tierId = command.tierId;
  store.sites = sites;
  store.members = members;
  store.tokens.set(command.token.id, command.token);
  store.featureLevel = command.level ?? store.featureLevel;
  store.refusesUndeclared = command.refusesUndeclared ?? store.refusesUndeclared;
  store.enforcesGrants = command.enforcesGrants ?? store.enforcesGrants;
  return accepted(null);
}

/**
 * Binds a node's name to the id of its data directory. A node that returns with another directory has
 * forgotten its votes and acknowledged entries, and the tier detects that by this id. With `isReplacement`
 * the id is replaced. That is safe because the node does not vote meanwhile: a majority without it commits
 * the command, and so has everything that the node forgot.
 */
const memberJoinSchema = z.strictObject({
  type: z.literal('member.join'),
  node: nodeNameSchema,
  directoryId: recordIdSchema,
  isReplacement: z.literal(true).optional(),
});
type MemberJoin = Replicated<typeof memberJoinSchema>;

/** Idempotent for the same data directory, so that a node can retry if the answer was lost. */
function memberJoin(store: MutableMetadata, { node, directoryId, isReplacement }: MemberJoin): Result<null> {
  if (!store.members.has(node)) {
    return refused('invalidRequest', `${node} is not a node of this tier.`, {
      field: 'node',
      expected: [...store.members.keys()].join(', '),
    });
  }
  const known = store.joined.get(node);
  if (known !== undefined && known !== directoryId && isReplacement !== true) {
    return refused('duplicateName', `${node} has taken part with another data directory before.`, {
      field: 'directoryId',
    });
  }
  store.joined.set(node, directoryId);
  return accepted(null);
}

/** Sets one entry of the key-value configuration. */
const keyValueSetSchema = z.strictObject({
  type: z.literal('keyValue.set'),
  key: z.string().min(1).max(LIMITS.keyValueKeyCharacters),
  value: z.string().max(LIMITS.keyValueCharacters),
});
type KeyValueSet = Replicated<typeof keyValueSetSchema>;

export function keyValueSet(store: MutableMetadata, { key, value }: KeyValueSet): Result<null> {
  if (!store.keyValues.has(key) && store.keyValues.size >= LIMITS.keyValues) {
    return refused('limitReached', `The tier holds ${LIMITS.keyValues} keys already.`);
  }
  store.keyValues.set(key, value);
  return accepted(null);
}

/** Removes one entry of the key-value configuration. */
const keyValueRemoveSchema = z.strictObject({
  type: z.literal('keyValue.remove'),
  key: z.string().min(1).max(LIMITS.keyValueKeyCharacters),
});
type KeyValueRemove = Replicated<typeof keyValueRemoveSchema>;

export function keyValueRemove(store: MutableMetadata, { key }: KeyValueRemove): Result<null> {
  return store.keyValues.delete(key)
    ? accepted(null)
    : refused('unknownKey', `No key-value pair ${key} is kept.`, { field: 'key' });
}

export const TIER_COMMANDS = [
  commandRule(tierBootstrapSchema, tierBootstrap, 'nothing'),
  commandRule(memberJoinSchema, memberJoin, 'nothing'),
  commandRule(keyValueSetSchema, keyValueSet, 'nothing'),
  commandRule(keyValueRemoveSchema, keyValueRemove, 'nothing'),
] as const;
