/** Declared consumer groups with their settings and pauses, and whether undeclared ones are allowed. */

import { z } from 'zod';
import { commandFor } from '../../primitives/command-line.ts';
import { clusterName, consumerGroupName } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { coversMember, type MemberPlace, pauseScopeText } from '../../streams/pauses.ts';
import {
  type ConsumerAssignment,
  DEFAULT_RETRY_POLICY,
  type RetryPolicy,
} from '../../streams/session-messages.ts';
import { checkMayCreate, disown } from '../applications/ownership.ts';
import { checkClusters, checkLabels } from '../clusters.ts';
import { commandRule } from '../command-rule.ts';
import { omittedWasResumed } from '../earlier/rules.ts';
import { consumerGroupKey, findConsumerGroup } from '../queries.ts';
import { setsOfCluster } from '../rocketmq/broker-set-queries.ts';
import {
  type ConsumerGroup,
  consumerGroupSchema,
  type HistoryChange,
  type MetadataState,
  type MutableMetadata,
  pauseScopeSchema,
  retrySchema,
} from '../state.ts';
import { type Replicated, textSchema, topicNameSchema, wallMsSchema } from '../state-parts.ts';
import { addChange } from './history.ts';
import { differencesText, labelsPatchSchema, patched, unlessEmpty } from './patches.ts';

export function requireConsumerGroup(
  state: MetadataState,
  cluster: string,
  name: string,
): Result<ConsumerGroup> {
  const group = findConsumerGroup(state, clusterName(cluster), consumerGroupName(name));
  if (group !== null) return accepted(group);
  const command = commandFor({ cluster, name }, 'consumer-group add');
  return refused(
    'unknownConsumerGroup',
    `Consumer group ${cluster}/${name} is not declared; \`${command}\` declares it.`,
    { field: 'consumerGroup' },
  );
}

/**
 * A consumer group's retry settings with defaults filled in. If only one of the two retry delays is set, the
 * default of the other is adjusted to fit it.
 */
export function retryPolicyOf({ retry }: Pick<ConsumerGroup, 'retry'>): RetryPolicy {
  if (retry === undefined) return DEFAULT_RETRY_POLICY;
  const policy = patched(DEFAULT_RETRY_POLICY, retry);
  const firstRetryMs = retry.firstRetryMs ?? Math.min(policy.firstRetryMs, policy.longestRetryMs);
  return { ...policy, firstRetryMs, longestRetryMs: Math.max(firstRetryMs, policy.longestRetryMs) };
}

export const isWhollyPaused = ({ pauses = [] }: Pick<ConsumerGroup, 'pauses'>): boolean =>
  pauses.some(({ scope }) => scope.kind === 'group');

/**
 * The settings with which a member reads. An undeclared group has the defaults, unless the tier refuses such
 * groups.
 */
export function termsOf(
  state: MetadataState,
  cluster: string,
  consumerGroup: string,
  member: MemberPlace,
): Result<Omit<ConsumerAssignment, 'queues'>> {
  const found = requireConsumerGroup(state, cluster, consumerGroup);
  const allowed = found.ok ? found : checkMayCreate(state, `consumer group ${consumerGroup}`);
  // Clients know this code as the refusal of an undeclared group, and keep asking until it is declared.
  if (!allowed.ok)
    return refused('unknownConsumerGroup', allowed.refusal.message, { field: 'consumerGroup' });
  if (!found.ok && state.refusesUndeclared) return found;
  const group: Partial<ConsumerGroup> = found.ok ? found.value : {};
  return accepted({
    isPaused: group.pauses?.some(({ scope }) => coversMember(scope, member)) ?? false,
    retry: retryPolicyOf(group),
    maxInFlight: group.maxInFlight ?? null,
  });
}

const authorShape = { by: textSchema, wallMs: wallMsSchema };
/** The fields that every change of a declared group has. */
const changeSchema = consumerGroupSchema.pick({ cluster: true, name: true }).extend(authorShape);

function record(
  store: MutableMetadata,
  { cluster, name, by, wallMs }: Replicated<typeof changeSchema>,
  change: HistoryChange['change'],
  ...details: readonly string[]
): void {
  const detail = [consumerGroupKey(cluster, name), ...details].filter((part) => part !== '').join(': ');
  addChange(store, { scope: { kind: 'all' }, change, by, detail, wallMs });
}

/** Stores the group if it is within its limits. */
function put(store: MutableMetadata, group: ConsumerGroup): Result<null> {
  const labelled = checkLabels(group.labels, 'labels');
  if (!labelled.ok) return labelled;
  const { firstRetryMs = 0, longestRetryMs = Number.POSITIVE_INFINITY } = group.retry ?? {};
  if (firstRetryMs > longestRetryMs) {
    const why = `The first delay of a retry (${firstRetryMs} ms) is above the longest (${longestRetryMs} ms).`;
    return refused('invalidRequest', why, { field: 'retry' });
  }
  if ((group.pauses?.length ?? 0) > LIMITS.pausesPerConsumerGroup) {
    const why = `A consumer group has at most ${LIMITS.pausesPerConsumerGroup} pauses; resume members that are gone.`;
    return refused('limitReached', why);
  }
  store.consumerGroups.set(consumerGroupKey(group.cluster, group.name), group);
  return accepted(null);
}

/** Declares a consumer group. Without `author`, no history entry is written. Only a restore gives `pauses`. */
const addSchema = consumerGroupSchema
  .omit({ allocationPolicy: true, paused: true, wasResumed: true, proxiedTopics: true, isBroadcasting: true })
  .extend({ type: z.literal('consumerGroup.add'), author: z.strictObject(authorShape).optional() });

function add(store: MutableMetadata, command: Replicated<typeof addSchema>): Result<null> {
  const { type: _, author, ...declared } = command;
  const key = consumerGroupKey(declared.cluster, declared.name);
  if (store.consumerGroups.has(key)) {
    return refused('duplicateName', `Consumer group ${key} exists already.`, { field: 'name' });
  }
  if (store.consumerGroups.size >= LIMITS.consumerGroups) {
    return refused('limitReached', `The tier holds ${LIMITS.consumerGroups} consumer groups already.`);
  }
  const clusters = checkClusters(store, declared.cluster);
  if (!clusters.ok) return clusters;
  const stored = put(store, { ...declared, allocationPolicy: 'byIdc', paused: false });
  if (stored.ok && author !== undefined) record(store, { ...declared, ...author }, 'consumerGroupAdded');
  return stored;
}

/** Changes the given fields of a consumer group (`patches.ts`). `topics` replaces the whole list. */
const setSchema = changeSchema.extend({
  type: z.literal('consumerGroup.set'),
  owner: textSchema.optional(),
  labels: labelsPatchSchema.optional(),
  topics: consumerGroupSchema.shape.topics,
  retry: z
    .strictObject({
      maxAttempts: retrySchema.shape.maxAttempts.nullish(),
      firstRetryMs: retrySchema.shape.firstRetryMs.nullish(),
      longestRetryMs: retrySchema.shape.longestRetryMs.nullish(),
      whenOrdered: retrySchema.shape.whenOrdered.nullish(),
    })
    .optional(),
  maxInFlight: consumerGroupSchema.shape.maxInFlight.nullish(),
  declaresBroadcasting: consumerGroupSchema.shape.declaresBroadcasting.nullish(),
});

/** The patch of `declaresBroadcasting`. It is empty without a change. */
export function broadcastingPatch(
  isWanted: boolean,
  held: ConsumerGroup | undefined,
): { readonly declaresBroadcasting?: true | null } {
  return isWanted === (held?.declaresBroadcasting ?? false) ? {} : { declaresBroadcasting: isWanted || null };
}

function set(store: MutableMetadata, command: Replicated<typeof setSchema>): Result<null> {
  const found = requireConsumerGroup(store, command.cluster, command.name);
  if (!found.ok) return found;
  const group = found.value;
  const changed = patched(group, {
    owner: command.owner,
    labels: patched(group.labels, command.labels),
    topics: command.topics && unlessEmpty(command.topics),
    retry: unlessEmpty(patched(group.retry ?? {}, command.retry)),
    maxInFlight: command.maxInFlight,
    declaresBroadcasting: command.declaresBroadcasting,
  });
  const stored = put(store, changed);
  const differences = differencesText(group, changed);
  if (stored.ok && differences !== '') record(store, command, 'consumerGroupSet', differences);
  return stored;
}

/** The leader has prepared the group for reading one of RocketMQ's own topics through proxies. */
const noteProxiedSchema = consumerGroupSchema
  .pick({ cluster: true, name: true })
  .extend({ type: z.literal('consumerGroup.noteProxied'), topic: topicNameSchema });

function noteProxied(store: MutableMetadata, command: Replicated<typeof noteProxiedSchema>): Result<null> {
  const found = requireConsumerGroup(store, command.cluster, command.name);
  if (!found.ok) return found;
  const { topics = [], proxiedTopics: former = [] } = found.value;
  const proxiedTopics = topics.filter((topic) => topic === command.topic || former.includes(topic));
  return put(store, { ...found.value, proxiedTopics });
}

/** The leader has seen members of the group that broadcast, or that no longer do. */
const noteBroadcastingSchema = consumerGroupSchema
  .pick({ cluster: true, name: true })
  .extend({ type: z.literal('consumerGroup.noteBroadcasting'), isBroadcasting: z.boolean() });

function noteBroadcasting(
  store: MutableMetadata,
  command: Replicated<typeof noteBroadcastingSchema>,
): Result<null> {
  const found = requireConsumerGroup(store, command.cluster, command.name);
  return found.ok
    ? put(store, patched(found.value, { isBroadcasting: command.isBroadcasting || null }))
    : found;
}

/** Removes a consumer group's declaration. Its read positions in the Redis Streams are kept. */
const removeSchema = changeSchema.extend({ type: z.literal('consumerGroup.remove') });

function remove(store: MutableMetadata, command: Replicated<typeof removeSchema>): Result<null> {
  const found = requireConsumerGroup(store, command.cluster, command.name);
  if (!found.ok) return found;
  store.consumerGroups.delete(consumerGroupKey(command.cluster, command.name));
  disown(
    store.applications,
    'consumerGroups',
    (home, name) => home === command.cluster && name === command.name,
  );
  record(store, command, 'consumerGroupRemoved');
  return accepted(null);
}

type Scope = Replicated<typeof pauseScopeSchema>;

const isSameScope = (one: Scope, other: Scope): boolean => pauseScopeText(one) === pauseScopeText(other);

function checkScope({ sites }: MetadataState, scope: Scope | null): Result<null> {
  return scope?.kind === 'idc' && sites.get(scope.idc)?.kind !== 'idc'
    ? refused('unknownSite', `${scope.idc} is not an IDC of this tier.`, { field: 'scope.idc' })
    : accepted(null);
}

/** Each scope has at most one pause. Repeating a pause changes nothing, unless it gives a new reason. */
const pauseSchema = changeSchema.extend({
  type: z.literal('consumerGroup.pause'),
  scope: pauseScopeSchema,
  reason: textSchema,
});

function pause(store: MutableMetadata, command: Replicated<typeof pauseSchema>): Result<null> {
  const { scope, reason, by, wallMs } = command;
  const found = requireConsumerGroup(store, command.cluster, command.name);
  if (!found.ok) return found;
  const checked = checkScope(store, scope);
  if (!checked.ok) return checked;
  const { pauses = [] } = found.value;
  const former = pauses.find((one) => isSameScope(one.scope, scope));
  if (former !== undefined && (reason === '' || reason === former.reason)) return accepted(null);
  const added = { scope, reason, by, sinceWallMs: former?.sinceWallMs ?? wallMs };
  const stored = put(store, { ...found.value, pauses: [...pauses.filter((one) => one !== former), added] });
  if (stored.ok) record(store, command, 'consumersPaused', pauseScopeText(scope), reason);
  return stored;
}

/** Ends the pause of exactly this scope, or all pauses for null. It succeeds even if nothing is paused. */
const resumeSchema = changeSchema.extend({
  type: z.literal('consumerGroup.resume'),
  scope: pauseScopeSchema.nullable(),
});

function resume(store: MutableMetadata, command: Replicated<typeof resumeSchema>): Result<null> {
  const { scope } = command;
  const found = requireConsumerGroup(store, command.cluster, command.name);
  if (!found.ok) return found;
  const { pauses = [] } = found.value;
  const left = scope === null ? [] : pauses.filter((one) => !isSameScope(one.scope, scope));
  if (left.length === pauses.length) return checkScope(store, scope);
  const reachesBrokers = !omittedWasResumed(store) && setsOfCluster(store, command.cluster).length > 0;
  const wasResumed = (reachesBrokers && isWhollyPaused(found.value)) || undefined;
  const stored = put(store, patched(found.value, { pauses: unlessEmpty(left), wasResumed }));
  if (stored.ok)
    record(store, command, 'consumersResumed', scope === null ? 'all pauses' : pauseScopeText(scope));
  return stored;
}

/** Whether the tier refuses undeclared consumer groups, in all clusters. */
const setUndeclaredSchema = z.strictObject({
  type: z.literal('consumerGroup.setUndeclared'),
  refusesUndeclared: z.boolean(),
  ...authorShape,
});

function setUndeclared(
  store: MutableMetadata,
  { refusesUndeclared, by, wallMs }: Replicated<typeof setUndeclaredSchema>,
): Result<null> {
  if (refusesUndeclared === store.refusesUndeclared) return accepted(null);
  store.refusesUndeclared = refusesUndeclared;
  const detail = `undeclared consumer groups are ${refusesUndeclared ? 'refused' : 'allowed'}`;
  addChange(store, { scope: { kind: 'all' }, change: 'consumerGroupSet', by, detail, wallMs });
  return accepted(null);
}

export const CONSUMER_GROUP_COMMANDS = [
  commandRule(addSchema, add, 'nothing'),
  commandRule(setSchema, set, 'nothing'),
  commandRule(noteProxiedSchema, noteProxied, 'routes'),
  commandRule(noteBroadcastingSchema, noteBroadcasting, 'nothing'),
  commandRule(removeSchema, remove, 'nothing'),
  commandRule(pauseSchema, pause, 'nothing'),
  commandRule(resumeSchema, resume, 'nothing'),
  commandRule(setUndeclaredSchema, setUndeclared, 'nothing'),
] as const;
