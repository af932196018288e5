/**
 * Reads the details of a topic and of a consumer group on Kafka. If one part cannot be read, the other parts are still
 * returned.
 */
import { byText, sortedBy } from '../../../core/primitives/lists.ts';
import { type ConsumerDetails, DETAIL_LIMITS, type TopicDetails } from '../../topics/details.ts';
import { EXTERNAL_LIMITS } from '../port.ts';
import type { AtPlace } from './access.ts';
import { readSettings } from './admin.ts';
import { asError, type KafkaClient, type Metadata, orThrow, type Partition } from './client/kafka-client.ts';
import { causeOf } from './client/library.ts';
import { listOffsets } from './client/partitions.ts';
import { SDK_CLIENT_ID } from './client/records.ts';
import { readGroups } from './groups.ts';
import { readProducerStates } from './producer-states.ts';

const ONLY_IDEMPOTENT =
  'Kafka remembers only idempotent and transactional producers, by default for a day. It knows neither their hosts nor their versions, and the times are those of their messages.';
const UNNAMED =
  "Some transactional ids are not known: they have expired, or the nodes' user lacks the ACL Describe on them.";
const NO_VERSIONS =
  'Kafka does not tell the version of a member. Only the SDK and the gateway report theirs.';

function problemsIn(outcomes: readonly unknown[]): string[] {
  const causes = [...new Set(outcomes.filter((one) => one instanceof Error).map(causeOf))];
  const named = causes.slice(0, EXTERNAL_LIMITS.partitionsNamed);
  return named.length === causes.length ? named : [...named, 'Further partitions could not be read.'];
}

/**
 * Asks every broker for the transactions of these producers, because any broker may be a producer's transaction
 * coordinator. Returns a list or an error for each broker.
 */
async function listTransactions(client: KafkaClient, { brokers }: Metadata, producerIds: bigint[]) {
  // An empty filter would list all transactions of the cluster.
  if (producerIds.length === 0) return [];
  const lists = brokers.map(async (broker) => {
    const answer = await client.ask(broker, client.library.listTransactionsV0, [], producerIds, -1n, null);
    client.check(answer, 'Describe', 'the transactional ids');
    return answer.transactionStates;
  });
  return Promise.all(lists.map((list) => list.catch(asError)));
}

async function readProducers(
  { client, place: { group } }: AtPlace,
  metadata: Metadata,
  partitions: readonly Partition[],
): Promise<Omit<TopicDetails, 'settings' | 'partitions'>> {
  const byPartition = await readProducerStates(client, partitions);
  if (byPartition.every((one) => one instanceof Error))
    return { producers: null, openTransactions: null, notes: [], problems: problemsIn(byPartition) };
  const states = sortedBy(
    byPartition.flatMap((one) => (one instanceof Error ? [] : one)),
    (one) => one.lastWallMs,
  );
  const latest = sortedBy(
    [...new Map(states.map((one) => [one.producerId, one])).values()],
    (one) => -one.lastWallMs,
  );
  const open = states.filter(({ openFrom }) => openFrom !== null);
  const listedOpen = open.slice(0, DETAIL_LIMITS.transactions);
  const ended = latest.slice(0, DETAIL_LIMITS.producers).filter((one) => one.hasEndedTransaction);
  const transactional = [...new Set([...listedOpen, ...ended].map(({ producerId }) => producerId))];
  const lists = await listTransactions(client, metadata, transactional);
  const names = new Map(
    lists
      .flatMap((list) => (list instanceof Error ? [] : list))
      .map((one) => [one.producerId, one.transactionalId]),
  );
  const notes = [ONLY_IDEMPOTENT];
  if (transactional.some((id) => !names.has(id))) notes.push(UNNAMED);
  if (open.length > listedOpen.length)
    notes.push(`Only the oldest ${listedOpen.length} of ${open.length} open transactions are listed.`);
  return {
    producers: latest.map(({ producerId, lastWallMs }) => ({
      group,
      id: String(producerId),
      names: [names.get(producerId)].filter((name) => name !== undefined),
      host: null,
      idc: null,
      version: null,
      lastWriteWallMs: timeOrNull(lastWallMs),
    })),
    openTransactions: listedOpen.map(({ partition, producerId, openFrom, lastWallMs }) => ({
      group,
      queue: partition,
      producerId: String(producerId),
      transactionalId: names.get(producerId) ?? null,
      firstOffset: String(openFrom),
      lastWriteWallMs: timeOrNull(lastWallMs),
    })),
    notes,
    problems: problemsIn([...byPartition, ...lists]),
  };
}

/** A producer may set no timestamp, or one that is no date, such as a count of nanoseconds. */
const timeOrNull = (wallMs: number): number | null =>
  wallMs > 0 && !Number.isNaN(new Date(wallMs).getTime()) ? wallMs : null;

function replicasOf(
  { idcOf }: AtPlace,
  { brokers }: Metadata,
  { leader, replicas, inSync }: Partition,
): TopicDetails['partitions'][number]['replicas'] {
  return replicas.map((id) => {
    const broker = brokers.find(({ nodeId }) => nodeId === id);
    if (broker === undefined) return { broker: id, idc: null, state: 'down' };
    const asFollower = inSync.includes(id) ? 'inSync' : 'outOfSync';
    return { broker: id, idc: idcOf(broker), state: broker.address === leader ? 'leader' : asFollower };
  });
}

export async function topicDetails(here: AtPlace): Promise<TopicDetails> {
  const { topic, group } = here.place;
  const metadata = await here.client.metadata([topic]);
  const partitions = orThrow(metadata.topics.get(topic));
  // An empty list of names asks for all settings. Kafka leaves out the values of sensitive settings.
  const own = (await readSettings(here.client, [topic], [])).get(topic) ?? [];
  const settings =
    own instanceof Error ? [] : [...own].map(([name, setting]) => ({ group, name, ...setting }));
  const producers = await readProducers(here, metadata, partitions);
  return {
    ...producers,
    settings: settings.sort(byText(({ name }) => name)),
    partitions: partitions.map((one) => ({
      group,
      queue: one.partition,
      replicas: replicasOf(here, metadata, one),
    })),
    problems: [...problemsIn([own]), ...producers.problems],
  };
}

const offsetText = (offset: number | Error | undefined): string | null =>
  typeof offset === 'number' ? String(offset) : null;

export async function consumerDetails(
  { client, place, idcOf }: AtPlace,
  consumerGroup: string,
): Promise<ConsumerDetails> {
  const partitions = await client.partitionsOf(place.topic);
  // Read the start offsets, then the committed offsets, then the end offsets. All three only grow, so in this order
  // concurrent traffic cannot make a committed offset seem out of range.
  const starts = await listOffsets(client, partitions, 'earliest');
  const group = orThrow((await readGroups(client, [consumerGroup])).get(consumerGroup));
  const ends = await listOffsets(client, partitions, 'now');
  // Leave out the members that use the SDK, because the tier already knows them from their sessions.
  const stock = group.members.filter(({ clientId }) => clientId !== SDK_CLIENT_ID);
  return {
    offsets: partitions.map(({ partition }, at) => ({
      group: place.group,
      queue: partition,
      start: offsetText(starts[at]),
      position: offsetText(group.committed.get(place.topic)?.get(partition)),
      end: offsetText(ends[at]),
    })),
    members: stock.map(({ name, host, subscribed }) => ({
      member: name,
      idc: idcOf({ rack: null, host, address: host }),
      version: null,
      topics: subscribed.length === 0 ? null : [...subscribed],
      filter: null,
    })),
    notes: stock.length === 0 ? [] : [NO_VERSIONS],
    problems: problemsIn([...starts, ...ends]),
  };
}
