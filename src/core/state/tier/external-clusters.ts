/**
 * Kafka clusters, and RocketMQ's gRPC proxies. Such a cluster has the key of a broker group, so a topic's queues name it as
 * they name a group. The SDK reaches it through that broker's own client.
 */
import { z } from 'zod';
import { type GroupKey, keyParts } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { NO_OFFSETS, type OffsetSet } from '../../primitives/offset-sets.ts';
import { groupsOf } from '../../primitives/queue-counts.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import { addedOffsetsShape, withSettled } from '../settled-offsets.ts';
import type { ExternalCluster } from '../state.ts';
import { externalClusterSchema, type MetadataState, type MutableMetadata, type Topic } from '../state.ts';
import { groupKeySchema, type Replicated, textSchema, wallMsSchema } from '../state-parts.ts';
import { addChange } from './history.ts';
import type { SettledOnKafka } from './kafka-notes.ts';

/** The keys of the external clusters among these queues. */
export const externalsOf = (
  { externalClusters }: Pick<MetadataState, 'externalClusters'>,
  queues: Topic['queues'],
): GroupKey[] => groupsOf(queues).filter((key) => externalClusters.has(key));

/** RocketMQ refuses a dot, which the names of Streams and of Kafka may have. */
export const isRocketmqName = (name: string): boolean => !name.includes('.');

/** What each kind of external cluster demands of a topic besides. Each entry is a reason to refuse it, or false. */
const KIND_RULES: Readonly<
  Record<
    ExternalCluster['kind'],
    (state: MetadataState, topic: Topic, external: ExternalCluster) => (string | false)[]
  >
> = {
  kafka: () => [],
  rocketmq: (state, { name }, { key, brokerSet }) => [
    brokerSet === undefined &&
      `${key} only names RocketMQ's proxies. Declare ${name} on broker sets, where the SDK reaches it through them.`,
    !isRocketmqName(name) && `RocketMQ allows no dot in the name ${name}.`,
    state.declaredTopics.has(name) &&
      `${name} is declared on broker sets already. The SDK reaches it there, through the proxies of their cluster.`,
  ],
};

/** What a topic's queues have to satisfy if they name an external cluster. */
export function checkExternal(state: MetadataState, topic: Topic, queues: Topic['queues']): Result<null> {
  const [key] = externalsOf(state, queues);
  const external = key === undefined ? undefined : state.externalClusters.get(key);
  if (external === undefined) return accepted(null);
  const { retention } = topic;

  const [why] = [
    queues.length > 1 && `A topic on ${key} has no queues elsewhere.`,
    queues.some((one) => one.readQueues !== one.writeQueues) &&
      `${key} has as many write queues as read queues.`,
    topic.near === 'strict' && `${key} cannot keep a topic \`near: strict\`.`,
    topic.permission !== 'readWrite' && `A topic on ${key} has the permission readWrite.`,
    (retention?.maxAgeMs ?? retention?.maxBytes) !== undefined &&
      `${key} has its own retention. Remove the topic's maxAge and maxBytes.`,
    ...KIND_RULES[external.kind](state, topic, external),
  ].filter((one) => one !== false);
  return why === undefined ? accepted(null) : refused('invalidRequest', why, { field: 'queues' });
}

const author = { by: textSchema, wallMs: wallMsSchema };

/** Declares a cluster, or replaces its addresses. */
const setSchema = z.strictObject({
  type: z.literal('externalCluster.set'),
  external: externalClusterSchema,
  ...author,
});

function set(store: MutableMetadata, { external, by, wallMs }: Replicated<typeof setSchema>): Result<null> {
  const { key, kind, brokerSet, addresses } = external;
  const former = store.externalClusters.get(key);
  if (store.groups.has(key))
    return refused('duplicateName', `${key} is a broker group. Choose another name.`, { field: 'name' });
  if (former !== undefined && (former.kind !== kind || former.brokerSet !== brokerSet))
    return refused('duplicateName', `${key} is declared already, and only its addresses can change.`, {
      field: 'name',
    });
  if (former === undefined && store.externalClusters.size >= LIMITS.externalClusters)
    return refused('limitReached', `The tier holds ${LIMITS.externalClusters} external clusters already.`);
  const foreign = addresses.find(({ idc }) => store.sites.get(idc)?.kind !== 'idc');
  if (foreign !== undefined)
    return refused('unknownSite', `${foreign.idc} is not an IDC of this tier.`, { field: 'addresses' });
  const settledLetters = former?.settledLetters;
  store.externalClusters.set(key, settledLetters === undefined ? external : { ...external, settledLetters });
  const detail = `${key}: ${kind} at ${addresses.map(({ address }) => address).join(', ')}`;
  addChange(store, { scope: { kind: 'all' }, change: 'externalClusterSet', by, detail, wallMs });
  return accepted(null);
}

const removeSchema = z.strictObject({
  type: z.literal('externalCluster.remove'),
  key: groupKeySchema,
  ...author,
});

function remove(store: MutableMetadata, { key, by, wallMs }: Replicated<typeof removeSchema>): Result<null> {
  const carried = [...store.topics.values()].find(({ queues }) => groupsOf(queues).includes(key));
  if (carried !== undefined)
    return refused('groupNotEmpty', `${key} carries topic ${carried.name}. Move or remove that first.`);
  if (!store.externalClusters.delete(key))
    return refused('unknownGroup', `No external cluster ${key} is declared.`, { field: 'name' });
  addChange(store, {
    scope: { kind: 'all' },
    change: 'externalClusterSet',
    by,
    detail: `${key}: removed`,
    wallMs,
  });
  return accepted(null);
}

/** The offsets of the dead letters that were resent or dropped. `topicId` is Kafka's id of the dead-letter topic. */
export const settledOnKafka = (
  external: ExternalCluster,
  consumerGroup: string,
  topicId: string,
): OffsetSet =>
  external.settledLetters?.find((one) => one.consumerGroup === consumerGroup && one.topicId === topicId) ??
  NO_OFFSETS;

export function saveSettled(
  store: MutableMetadata,
  external: ExternalCluster,
  settled: SettledOnKafka,
): Result<null> {
  const { key, settledLetters = [] } = external;
  // Leaving out removed groups bounds the list by the limit on consumer groups.
  const others = settledLetters.filter(
    ({ consumerGroup }) =>
      consumerGroup !== settled.consumerGroup &&
      store.consumerGroups.has(`${keyParts(key).cluster}/${consumerGroup}`),
  );
  store.externalClusters.set(key, { ...external, settledLetters: [...others, settled] });
  return accepted(null);
}

/** Adds to a consumer group's settled letters, so that concurrent requests do not conflict. */
const addSettledSchema = z.strictObject({
  type: z.literal('externalCluster.addSettled'),
  key: groupKeySchema,
  consumerGroup: textSchema,
  topicId: textSchema,
  ...addedOffsetsShape,
});

function addSettled(store: MutableMetadata, command: Replicated<typeof addSettledSchema>): Result<null> {
  const { key, consumerGroup, topicId } = command;
  const external = store.externalClusters.get(key);
  if (external === undefined) return refused('unknownGroup', `No external cluster ${key} is declared.`);
  const united = withSettled(settledOnKafka(external, consumerGroup, topicId), command);
  return united.ok ? saveSettled(store, external, { consumerGroup, topicId, ...united.value }) : united;
}

export const EXTERNAL_CLUSTER_COMMANDS = [
  commandRule(setSchema, set, 'routes'),
  commandRule(addSettledSchema, addSettled, 'nothing'),
  commandRule(removeSchema, remove, 'nothing'),
] as const;
