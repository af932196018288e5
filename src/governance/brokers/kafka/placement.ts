/** How many replicas a new topic gets, and on which brokers. */
import { randomInt } from 'node:crypto';
import { counted } from '../../../core/primitives/figure-text.ts';
import { firstNames, groupBy } from '../../../core/primitives/lists.ts';
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import { EXTERNAL_LIMITS } from '../port.ts';
import type { Cluster } from './access.ts';
import { createTopic, type Placement } from './admin.ts';
import { isKafkaError, type Metadata } from './client/kafka-client.ts';

/** The topic name for dry runs of CreateTopics. The topic is never really created. */
const DRY_RUN_TOPIC = 'pollux.dry-run';

export const inSyncOf = (replicas: number): number => Math.max(1, replicas - 1);

/**
 * Metadata lists only the brokers that are up. The KRaft controller also counts fenced ones when it validates a
 * replication factor, so a dry run of a topic's creation shows whether the cluster has this many brokers.
 */
async function hasRegistered(
  { client }: Cluster,
  { controller }: Metadata,
  replicas: number,
): Promise<boolean> {
  try {
    await createTopic(client, controller, { name: DRY_RUN_TOPIC, partitions: 1, replicas, isDryRun: true });
    return true;
  } catch (error) {
    if (isKafkaError(error, 'INVALID_REPLICATION_FACTOR')) return false;
    throw error;
  }
}

/** The replication factor of a new topic. It follows from the size of the cluster, including the brokers that are down. */
export async function replicasOfNewTopic(cluster: Cluster, metadata: Metadata): Promise<Result<number>> {
  const brokersUp = metadata.brokers.length;
  let known = brokersUp;
  while (known < EXTERNAL_LIMITS.kafkaReplicas && (await hasRegistered(cluster, metadata, known + 1)))
    known += 1;
  // Count the declared addresses too, because Kafka does not know a broker that has never started.
  const declared = new Set(cluster.external.addresses.map(({ address }) => address)).size;
  const replicas = Math.min(EXTERNAL_LIMITS.kafkaReplicas, Math.max(known, declared));
  const waits = `A new topic needs ${replicas} replicas, but`;
  if (known < replicas)
    return refused(
      'brokerUnreachable',
      `${waits} Kafka knows only ${counted(known, 'broker')} for the ${declared} declared addresses. Start the other brokers, or declare one address for each broker.`,
    );
  // With fewer brokers up than `min.insync.replicas`, the new topic would refuse every write. A move would still close
  // the old queues, and leave producers nowhere to write.
  if (brokersUp < inSyncOf(replicas))
    return refused(
      'brokerUnreachable',
      `${waits} only ${brokersUp} of Kafka's brokers is up. The topic is created as soon as ${inSyncOf(replicas)} brokers are up.`,
    );
  return accepted(replicas);
}

type Brokers = Metadata['brokers'];

const rotated = <Item>(items: readonly Item[], by: number): Item[] => [
  ...items.slice(by % items.length),
  ...items.slice(0, by % items.length),
];

/**
 * Why a topic that is created now may have all replicas of a partition in one IDC. Returns null if the replicas will be
 * spread over the IDCs.
 */
export function whyNotSpread({ idcOf }: Pick<Cluster, 'idcOf'>, brokers: Brokers): string | null {
  const byIdc = groupBy(brokers, idcOf);
  const unplaced = byIdc.get(null)?.map(({ address }) => address) ?? [];
  byIdc.delete(null);
  if (byIdc.size > 1) return null;
  return unplaced.length === 0
    ? `All of its brokers that are up are in ${[...byIdc.keys()].join()}.`
    : `The IDC of ${firstNames(unplaced, EXTERNAL_LIMITS.partitionsNamed)} is unknown. Set broker.rack to the IDC's name, or declare the address.`;
}

/**
 * Chooses where the replicas of a new topic go. If the brokers' racks match the IDCs, Kafka spreads the replicas
 * itself. Otherwise the tier assigns them, alternating between the IDCs.
 */
export function placementOf(
  cluster: Pick<Cluster, 'idcOf'>,
  brokers: Brokers,
  partitions: number,
  replicas: number,
): Placement {
  const byIdc = [...groupBy(brokers, cluster.idcOf).values()];
  const racksOf = (some: Brokers): number => new Set(some.map(({ rack }) => rack)).size;
  const areRacksIdcs = racksOf(brokers) === byIdc.length && byIdc.every((some) => racksOf(some) === 1);
  // Kafka also places the replicas if no more brokers are up than replicas are needed. It then uses all running
  // brokers, and only Kafka knows the brokers that are down.
  if (areRacksIdcs || brokers.length <= replicas || whyNotSpread(cluster, brokers) !== null)
    return { partitions, replicas };
  // Begin at a random broker. The first replica becomes the leader, so otherwise one broker would lead all topics that
  // have one partition.
  const start = randomInt(brokers.length);
  const replicasAt = (turn: number): number[] =>
    rotated(byIdc, turn)
      .flatMap((some) =>
        rotated(some, Math.floor(turn / byIdc.length)).map(({ nodeId }, rank) => ({ nodeId, rank })),
      )
      .sort((one, other) => one.rank - other.rank)
      .slice(0, replicas)
      .map(({ nodeId }) => nodeId);
  return { brokers: Array.from({ length: partitions }, (_, partition) => replicasAt(start + partition)) };
}
