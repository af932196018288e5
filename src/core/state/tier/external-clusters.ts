/**
 * Kafka clusters, and RocketMQ broker sets behind their gRPC proxies. Such a cluster has the key of a broker group, so a
 * topic's queues name it as they name a group. The SDK reaches it through that broker's own client.
 */
import { z } from 'zod';
import type { GroupKey } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { groupsOf } from '../../primitives/queue-counts.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import { externalClusterSchema, type MetadataState, type MutableMetadata, type Topic } from '../state.ts';
import {
  GOVERNANCE_LEVEL,
  groupKeySchema,
  type Replicated,
  textSchema,
  wallMsSchema,
} from '../state-parts.ts';
import { addChange } from './history.ts';

/** The keys of the external clusters among these queues. */
export const externalsOf = ({ externalClusters }: MetadataState, queues: Topic['queues']): GroupKey[] =>
  groupsOf(queues).filter((key) => externalClusters.has(key));

/** RocketMQ refuses a dot, which the names of Streams and of Kafka may have. */
export const isRocketmqName = (name: string): boolean => !name.includes('.');

/** What a topic's queues have to satisfy if they name an external cluster. */
export function checkExternal(state: MetadataState, topic: Topic, queues: Topic['queues']): Result<null> {
  const [key] = externalsOf(state, queues);
  const external = key === undefined ? undefined : state.externalClusters.get(key);
  if (external === undefined) return accepted(null);
  const { retention } = topic;
  const isOnRocketmq = external.kind === 'rocketmq';
  const [why] = [
    queues.length > 1 && `A topic on ${key} has no queues elsewhere.`,
    queues.some((one) => one.readQueues !== one.writeQueues) &&
      `${key} has as many write queues as read queues.`,
    topic.near === 'strict' && `${key} cannot keep a topic \`near: strict\`.`,
    topic.permission !== 'readWrite' && `A topic on ${key} has the permission readWrite.`,
    (retention?.maxAgeMs ?? retention?.maxBytes) !== undefined &&
      `${key} has its own retention. Remove the topic's maxAge and maxBytes.`,
    isOnRocketmq && !isRocketmqName(topic.name) && `RocketMQ allows no dot in the name ${topic.name}.`,
    isOnRocketmq &&
      state.declaredTopics.has(topic.name) &&
      `${topic.name} is declared as a RocketMQ topic too, and both declarations would change it.`,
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
  store.externalClusters.set(key, external);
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

const level = { command: GOVERNANCE_LEVEL };

export const EXTERNAL_CLUSTER_COMMANDS = [
  commandRule(setSchema, set, 'routes', level),
  commandRule(removeSchema, remove, 'nothing', level),
] as const;
