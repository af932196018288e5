/**
 * Values that several parts of the replicated state share. A schema defines a value's shape and the length of
 * its texts, and its type is inferred from it. Counts and references are checked by each command's rule.
 * Objects are strict, because a node that meets an unknown field must stop rather than diverge from its
 * peers.
 */
import { z } from 'zod';
import {
  type ClusterName,
  type ConsumerGroupName,
  type Epoch,
  type GroupKey,
  type GroupName,
  type Incarnation,
  type Lineage,
  MAX_EPOCH,
  NAME_PATTERN,
  type NodeName,
  type ReplicaId,
  type SiteName,
  type TopicName,
} from '../primitives/identifiers.ts';
import { LIMITS } from '../primitives/limits.ts';

/**
 * The highest feature level that this release supports; the first release is level 0. A release that adds a
 * command, a field or a rule to the replicated state takes the next number. The tier uses a level's features
 * once `tier.raiseLevel` is committed.
 */
export const FEATURE_LEVEL = 12;
/**
 * The feature level of the previous release, and the lowest at which a tier works. Below it, a node only replays its
 * log, votes and reports its status, until its leader has raised the level.
 */
export const BASE_LEVEL = 11;

type Plain = string | number | bigint | boolean | null | undefined;
type Frozen<Value> = Value extends Plain
  ? Value
  : Value extends ReadonlyMap<infer Key, infer Member>
    ? ReadonlyMap<Key, Frozen<Member>>
    : { readonly [Name in keyof Value]: Frozen<Value[Name]> };

/** The type of a replicated value. Readers keep such values, so they are replaced and never changed. */
export type Replicated<Schema extends z.ZodType> = Frozen<z.output<Schema>>;

/** Validation adds the brand to a plain value; the runtime object stays the same schema. */
const branded = <Brand>(schema: z.ZodType<string> | z.ZodType<number>): z.ZodType<Brand> =>
  schema as z.ZodType<unknown> as z.ZodType<Brand>;

const nameSchema = z.string().min(1).max(LIMITS.nameCharacters).regex(NAME_PATTERN);
export const opaqueSchema = z.string().min(1).max(LIMITS.opaqueCharacters);

export const ipSchema = z.string().regex(/^[\da-f.:]{2,45}$/i);

export const siteNameSchema = branded<SiteName>(nameSchema);
export const nodeNameSchema = branded<NodeName>(nameSchema);
export const clusterNameSchema = branded<ClusterName>(nameSchema);
export const groupNameSchema = branded<GroupName>(nameSchema);
export const replicaIdSchema = branded<ReplicaId>(nameSchema);
export const topicNameSchema = branded<TopicName>(nameSchema);
export const consumerGroupNameSchema = branded<ConsumerGroupName>(nameSchema);
export const groupKeySchema = branded<GroupKey>(
  z
    .string()
    .max(2 * LIMITS.nameCharacters + 1)
    .regex(/^[^/]+\/[^/]+$/),
);
export const incarnationSchema = branded<Incarnation>(opaqueSchema);
export const lineageSchema = branded<Lineage>(opaqueSchema);
export const epochSchema = branded<Epoch>(z.int().min(0).max(MAX_EPOCH));
export const recordIdSchema = z.string().min(1).max(LIMITS.opaqueCharacters);

export const countSchema = z.int().min(0);
/**
 * A node that does not support the tier's level must stop, because it would apply commands differently from
 * its peers.
 */
export const featureLevelSchema = countSchema.max(
  FEATURE_LEVEL,
  `this release knows feature level ${FEATURE_LEVEL}; run the release of the other nodes`,
);
export const offsetSchema = z.bigint().min(0n);
/** A wall-clock time. It is not validated, so that a wrong clock cannot hold up a failover. */
export const wallMsSchema = z.number();
/** Text from an operator. It is refused if it is too long. */
export const textSchema = z.string().max(LIMITS.textCharacters);
/**
 * Text that pollux generates. It is truncated when stored, so that a long error message cannot hold up a
 * failover.
 */
export const detailSchema = z.string();

/**
 * Keys start with a letter, a digit or `+`: so no key is `__proto__`, or the special key with which the state's
 * JSON encoding marks a bigint.
 */
export const labelsSchema = z.record(
  z
    .string()
    .max(LIMITS.nameCharacters)
    .regex(/^[A-Za-z0-9+][A-Za-z0-9+_.:/-]*$/),
  z.string().max(LIMITS.labelCharacters),
);

export const addressSchema = z
  .string()
  .max(LIMITS.opaqueCharacters)
  .regex(/^(\[[0-9A-Fa-f:.%]+\]|[^\s:/[\]]+):[0-9]{1,5}$/, 'expected host:port');

/** What happens when the write policy cannot be met: writes stop, or continue with fewer copies. */
export const onShortageSchema = z.enum(['block', 'degrade']);
export type OnShortage = Replicated<typeof onShortageSchema>;

export const detectionMsSchema = z.int().min(LIMITS.shortestDetectionMs).max(LIMITS.longestDetectionMs);

export const historyEvidenceSchema = z.strictObject({
  node: nodeNameSchema,
  site: siteNameSchema,
  verdict: z.enum(['dead', 'alive', 'abstain', 'neverReached']),
  detail: detailSchema,
  wallMs: wallMsSchema,
});
export type HistoryEvidence = Replicated<typeof historyEvidenceSchema>;

export const historyStepSchema = z.strictObject({
  step: detailSchema,
  wallMs: wallMsSchema,
  detail: detailSchema,
});
export type HistoryStep = Replicated<typeof historyStepSchema>;
