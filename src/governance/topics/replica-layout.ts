/**
 * Predicts how the loss of an IDC would affect a Kafka cluster, which replicates its partitions and elects their
 * leaders without pollux.
 */
import type { KafkaForecast } from '../../contract/what-if.ts';
import { counted } from '../../core/primitives/figure-text.ts';

/** Kafka stores the offsets and the members of all consumer groups in this topic. */
export const OFFSETS_TOPIC = '__consumer_offsets';

/** One entry for each server in a set of Kafka brokers or controllers: the server's IDC, or null if the IDC is unknown. */
type Idcs = readonly (string | null)[];
type Unread = { readonly problem: string };
type PartitionLayout = { readonly minInSync: number; readonly inSync: Idcs };
type TopicLayout = { readonly topic: string } & (
  | Unread
  | { readonly partitions: readonly PartitionLayout[] }
);

export type ReplicaLayout = {
  readonly topics: readonly TopicLayout[];
  readonly controllers: Idcs | Unread;
  /** The reason why a new topic might not get replicas in both IDCs. It is null if a new topic will get them. */
  readonly whyNotSpread: string | null;
};

type TopicForecast = KafkaForecast['topics'][number];

const WORST_FIRST: readonly TopicForecast['outcome'][] = [
  'staysDown',
  'blocked',
  'unknown',
  'goesOn',
  'unaffected',
];

/**
 * Returns the minimum and the maximum number of servers that survive the loss of the IDC. The difference between the
 * two is the number of servers whose IDC is unknown.
 */
function survivorsOf(idcs: Idcs, lost: string): readonly [fewest: number, most: number] {
  const elsewhere = idcs.filter((idc) => idc !== lost);
  return [elsewhere.filter((idc) => idc !== null).length, elsewhere.length];
}

function partitionOutcome({ minInSync, inSync }: PartitionLayout, lost: string): TopicForecast['outcome'] {
  const [fewest, most] = survivorsOf(inSync, lost);
  if (most === 0) return 'staysDown';
  if (most < minInSync) return 'blocked';
  if (fewest < minInSync) return 'unknown';
  return fewest < inSync.length ? 'goesOn' : 'unaffected';
}

const DETAILS: Readonly<Record<TopicForecast['outcome'], string>> = {
  staysDown:
    'No replica in sync is left, so these partitions can be neither read nor written. Give them replicas in both IDCs with kafka-reassign-partitions.sh.',
  blocked:
    'Fewer replicas are left than min.insync.replicas, so these partitions refuse writes with acks=all. Give them that many replicas in each IDC.',
  unknown:
    "The IDC of some brokers is unknown. Set their broker.rack to the IDC's name, or declare their addresses.",
  goesOn: 'Writes pause until Kafka has missed the brokers, by default for 9 s.',
  unaffected: 'No replica in sync is in that IDC.',
};

function topicForecast(layout: TopicLayout, lost: string): TopicForecast {
  const { topic } = layout;
  if ('problem' in layout)
    return {
      topic,
      outcome: 'unknown',
      detail: layout.problem,
      partitions: 0,
      unwritable: [],
      unreadable: [],
    };
  const outcomes = layout.partitions.map((partition) => partitionOutcome(partition, lost));
  const having = (...some: typeof outcomes): number[] =>
    outcomes.flatMap((one, at) => (some.includes(one) ? at : []));
  const outcome = WORST_FIRST.find((one) => outcomes.includes(one)) ?? 'unaffected';
  const unwritable = having('blocked', 'staysDown');
  const unreadable = having('staysDown');
  const ofGroups =
    topic === OFFSETS_TOPIC && unwritable.length > 0
      ? 'Consumer groups can neither commit nor rebalance. '
      : '';
  return {
    topic,
    outcome,
    detail: ofGroups + DETAILS[outcome],
    partitions: outcomes.length,
    unwritable,
    unreadable,
  };
}

function quorumForecast(controllers: ReplicaLayout['controllers'], lost: string): KafkaForecast['quorum'] {
  const assumed = 'The forecast assumes that they keep their majority.';
  if ('problem' in controllers)
    return {
      keepsMajority: null,
      detail: `The controllers were not checked. ${controllers.problem} ${assumed}`,
    };
  const [fewest, most] = survivorsOf(controllers, lost);
  const all = counted(controllers.length, 'voter');
  if (2 * fewest > controllers.length)
    return { keepsMajority: true, detail: `The controllers keep their majority, with ${fewest} of ${all}.` };
  if (2 * most <= controllers.length)
    return {
      keepsMajority: false,
      detail: `The controllers lose their majority, with ${most} of ${all}. Kafka then elects no leader, and every partition with a replica in ${lost} stops taking writes.`,
    };
  return {
    keepsMajority: null,
    detail: `The controllers have ${most - fewest} of ${all} outside the known addresses of the IDCs. ${assumed}`,
  };
}

/**
 * Predicts the effect of the lost IDC on the controllers and the topics. The result lists at most `limit` affected
 * topics, the worst affected first, but its counts cover all topics.
 */
export function forecastReplicas(
  { topics, controllers }: ReplicaLayout,
  lost: string,
  limit: number,
): Omit<KafkaForecast, 'cluster' | 'name'> {
  const all = topics.map((topic) => topicForecast(topic, lost));
  const touched = WORST_FIRST.slice(0, -1).flatMap((outcome) => all.filter((one) => one.outcome === outcome));
  return {
    quorum: quorumForecast(controllers, lost),
    stopped: all.filter(({ unwritable }) => unwritable.length > 0).length,
    unknown: all.filter(({ outcome }) => outcome === 'unknown').length,
    topics: touched.slice(0, limit),
    leftOut: Math.max(0, touched.length - limit),
  };
}
