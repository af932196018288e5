/** Creates topics, and reads and changes their settings. */
import { EXTERNAL_LIMITS } from '../port.ts';
import type { KafkaClient, RequestTarget } from './client/kafka-client.ts';

const TOPIC_RESOURCE = 2;
/** The `configSource` by which Kafka marks a setting that is the topic's own, and is not inherited from the brokers. */
const TOPIC_SOURCE = 1;
const SET = 0;
const DELETE = 1;

export type KafkaTopicSettings = Readonly<Record<string, number | string>>;
type Setting = { readonly value: string; readonly isInherited: boolean };

const configsOf = (settings: KafkaTopicSettings) =>
  Object.entries(settings).map(([name, value]) => ({ name, value: String(value) }));

/**
 * Returns the settings by topic, and then by the setting's name. The request goes to `broker` if that is given, and
 * otherwise to any broker.
 */
export async function readSettings(
  client: KafkaClient,
  topics: readonly string[],
  names: readonly string[],
  broker?: RequestTarget,
): Promise<Map<string, ReadonlyMap<string, Setting> | Error>> {
  if (topics.length === 0) return new Map();
  const resources = topics.map((resourceName) => ({
    resourceType: TOPIC_RESOURCE as typeof TOPIC_RESOURCE,
    resourceName,
    configurationKeys: [...names],
  }));
  const askAt = (target: RequestTarget) =>
    client.ask(target, client.library.describeConfigsV4, resources, false, false);
  const { results } = await (broker === undefined ? client.askAny(askAt) : askAt(broker));
  return new Map(
    results.map((result) => {
      const settings = new Map(
        result.configs.map(({ name, value, configSource }) => [
          name,
          { value: value ?? '', isInherited: configSource !== TOPIC_SOURCE },
        ]),
      );
      return [
        result.resourceName,
        client.errorIn(result, 'DescribeConfigs', `topic ${result.resourceName}`) ?? settings,
      ];
    }),
  );
}

/**
 * Changes a topic's settings. A value of null removes the topic's own setting, so that the brokers' default applies.
 */
export async function changeSettings(
  client: KafkaClient,
  resourceName: string,
  settings: Readonly<Record<string, number | string | null>>,
): Promise<void> {
  const configs = Object.entries(settings).map(([name, value]) =>
    value === null
      ? ({ name, configOperation: DELETE } as const)
      : ({ name, configOperation: SET, value: String(value) } as const),
  );
  const { responses } = await client.askAny((target) =>
    client.ask(
      target,
      client.library.incrementalAlterConfigsV1,
      [{ resourceType: TOPIC_RESOURCE, resourceName, configs }],
      false,
    ),
  );
  for (const response of responses) client.check(response, 'AlterConfigs', `topic ${resourceName}`);
}

/**
 * The layout of a new topic: either the numbers of partitions and replicas, which Kafka then places itself, or the
 * broker ids for each partition.
 */
export type Placement =
  | { readonly partitions: number; readonly replicas: number }
  | { readonly brokers: readonly number[][] };

/** Returns the id of the new topic, or null if a topic of that name exists. */
export async function createTopic(
  client: KafkaClient,
  controller: RequestTarget,
  {
    name,
    settings = {},
    isDryRun = false,
    ...placement
  }: Placement & {
    readonly name: string;
    readonly settings?: KafkaTopicSettings;
    readonly isDryRun?: boolean;
  },
): Promise<string | null> {
  const layout =
    'brokers' in placement
      ? {
          numPartitions: -1,
          replicationFactor: -1,
          assignments: placement.brokers.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
        }
      : { numPartitions: placement.partitions, replicationFactor: placement.replicas, assignments: [] };
  const topic = { name, ...layout, configs: configsOf(settings) };
  const { topics } = await client.ask(
    controller,
    client.library.createTopicsV7,
    [topic],
    EXTERNAL_LIMITS.requestTimeoutMs,
    isDryRun,
  );
  const error = topics[0] && client.errorIn(topics[0], 'Create', `topic ${name}`);
  // An existing topic is no error: when two topics of one consumer group are provisioned at the same time, both may try
  // to create the group's dead-letter topic.
  if (error && error.id !== 'TOPIC_ALREADY_EXISTS') throw error;
  return error ? null : (topics[0]?.topicId ?? null);
}
