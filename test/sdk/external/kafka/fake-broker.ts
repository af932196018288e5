/** A Kafka cluster in memory, as a producer or the only member of a consumer group sees it. Partition N of each topic is led by broker N. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import {
  KafkaClient,
  type RequestTarget,
} from '../../../../src/governance/brokers/kafka/client/kafka-client.ts';
import { type KafkaLibrary, loadKafka } from '../../../../src/governance/brokers/kafka/client/library.ts';
import { resentTopic } from '../../../../src/governance/brokers/kafka/client/records.ts';
import type { SourcePlace } from '../../../../src/sdk/external/port.ts';
import { batchBytes, tooLargeBatch } from '../../../governance/brokers/kafka/batch-bytes.ts';

const TOPIC = 'clicks';
const GROUP = 'billing';
export const ERRORS = {
  none: 0,
  offsetOutOfRange: 1,
  unknownTopic: 3,
  notLeader: 6,
  tooLarge: 10,
  notEnoughReplicas: 19,
  notEnoughReplicasAfterAppend: 20,
  unknownMember: 25,
  rebalancing: 27,
  topicDenied: 29,
} as const;

export const PLACE: SourcePlace = {
  cluster: { name: 'events', kind: 'kafka', addresses: ['127.0.0.1:1'], writable: true },
  topic: TOPIC,
  isOrdered: false,
  consumerGroup: GROUP,
};

const HOST = '127.0.0.1';
const PRODUCER_ID = 7n;

/**
 * An entry in a partition's log. A plain string is a record outside any transaction. All transactions belong to one
 * producer.
 */
type Entry =
  | string
  | { readonly aborted: string }
  | { readonly committed: string }
  | { readonly marker: true }
  | { readonly tooLarge: true };

export class FakePartition {
  /** Each entry is a batch, and its index is its offset. */
  entries: Entry[] = [];
  oldest = 0;
  committed: number | null = null;
  fetchError: number = ERRORS.none;
  isSilent = false;
}

type Request = { readonly api: { readonly key: number } };
type Wanted = { readonly partition: number; readonly fetchOffset: bigint };
type Commit = { readonly partitionIndex: number; readonly committedOffset: bigint };
type Produced = { readonly topic: string; readonly partition: number; readonly value: Buffer };

class FakeBroker {
  readonly partitions: [FakePartition, FakePartition, ...FakePartition[]] = [
    new FakePartition(),
    new FakePartition(),
  ];
  topicId = 'first-id';
  /** The error code in the answers to heartbeats, until the member joins again. */
  heartbeatError: number = ERRORS.none;
  produceError: number = ERRORS.none;
  maxValueBytes = Number.POSITIVE_INFINITY;
  isCoordinatorDown = false;
  refusesConnections = false;
  /** The member id that each join has named. */
  readonly joins: string[] = [];
  readonly produced: Produced[] = [];
  hasLeft = false;
  readonly #library: KafkaLibrary;

  constructor(library: KafkaLibrary) {
    this.#library = library;
  }

  /** Takes the place of `KafkaClient.ask`. The values are the arguments of the library's request. */
  async ask(target: RequestTarget, api: Request, values: readonly unknown[]): Promise<unknown> {
    const library = this.#library;
    if (api.api.key === library.fetchV13.api.key)
      return this.#fetch(target, (values[6] as [{ partitions: [Wanted] }])[0].partitions[0]);
    switch (api) {
      case library.metadataV12:
        return this.#metadata(values[0] as string[]);
      case library.listOffsetsV7:
        return { topics: this.#ofEachPartition(({ oldest }) => ({ offset: BigInt(oldest) })) };
      case library.produceV9:
        return this.#produce(values[2] as Produced[]);
      default:
        if (this.isCoordinatorDown) throw new Error('The coordinator is down.');
        return this.#coordinate(api, values);
    }
  }

  #coordinate(api: unknown, values: readonly unknown[]): unknown {
    const library = this.#library;
    switch (api) {
      case library.findCoordinatorV4:
        return { coordinators: [{ key: GROUP, errorCode: 0, host: HOST, port: 1 }] };
      case library.joinGroupV7: {
        const generationId = this.joins.push(values[3] as string);
        const memberId = values[3] || `member-${generationId}`;
        const [{ name, metadata }] = values[6] as [{ name: string; metadata: Buffer }];
        this.heartbeatError = ERRORS.none;
        return {
          errorCode: 0,
          generationId,
          memberId,
          protocolName: name,
          members: [{ memberId, metadata }],
        };
      }
      case library.syncGroupV5:
        return { errorCode: 0, assignment: (values[6] as [{ assignment: Buffer }])[0].assignment };
      case library.heartbeatV4:
        return { errorCode: this.heartbeatError };
      case library.offsetFetchV8: {
        const topics = this.#ofEachPartition(({ committed }) => ({
          committedOffset: BigInt(committed ?? -1),
        }));
        return { groups: [{ groupId: GROUP, errorCode: 0, topics }] };
      }
      case library.offsetCommitV8:
        return this.#commit((values[4] as [{ partitions: Commit[] }])[0].partitions);
      case library.leaveGroupV4:
        this.hasLeft = true;
        return { errorCode: 0 };
      default:
        return assert.fail('the fake broker does not know this request');
    }
  }

  #produce(records: readonly Produced[]) {
    const isTooLarge = records.some(({ value }) => value.length > this.maxValueBytes);
    const errorCode = isTooLarge ? ERRORS.tooLarge : this.produceError;
    const baseOffset = BigInt(this.produced.length);
    if (errorCode === ERRORS.none) this.produced.push(...records);
    return { responses: [{ partitionResponses: [{ index: records[0]?.partition, errorCode, baseOffset }] }] };
  }

  #commit(commits: readonly Commit[]) {
    if (this.hasLeft || this.heartbeatError === ERRORS.unknownMember)
      return { topics: [{ partitions: [{ errorCode: ERRORS.unknownMember }] }] };
    for (const { partitionIndex, committedOffset } of commits)
      this.#partition(partitionIndex).committed = Number(committedOffset);
    return { topics: [] };
  }

  #partition(index: number): FakePartition {
    return this.partitions[index] ?? assert.fail(`there is no partition ${index}`);
  }

  #ofEachPartition(fieldsOf: (partition: FakePartition) => object) {
    const partitions = this.partitions.map((one, partitionIndex) => ({
      partitionIndex,
      errorCode: 0,
      ...fieldsOf(one),
    }));
    return [{ name: TOPIC, partitions }];
  }

  /** The topic of resent messages is missing, which must not disturb a consumer. */
  #metadata(names: readonly string[]) {
    const partitions = this.partitions.map((_, index) => ({ partitionIndex: index, leaderId: index }));
    return {
      brokers: this.partitions.map((_, nodeId) => ({ nodeId, host: HOST, port: nodeId + 1 })),
      topics: names.map((name) => ({
        name,
        topicId: this.topicId,
        errorCode: name === resentTopic(GROUP) ? ERRORS.unknownTopic : ERRORS.none,
        partitions,
      })),
    };
  }

  async #fetch({ waitMs }: RequestTarget, { partition: partitionIndex, fetchOffset }: Wanted) {
    const partition = this.#partition(partitionIndex);
    const from = Number(fetchOffset);
    do await new Promise((resolve) => setTimeout(resolve, from === partition.entries.length ? waitMs : 1));
    while (partition.isSilent);
    const { entries, oldest, fetchError } = partition;
    const part = {
      partitionIndex,
      errorCode: from < oldest || from > entries.length ? ERRORS.offsetOutOfRange : fetchError,
      batches: Buffer.concat(entries.slice(from).map((entry, at) => this.#batchOf(entry, from + at))),
      aborted: entries.flatMap((entry, offset) =>
        offset >= from && typeof entry === 'object' && 'aborted' in entry
          ? { producerId: PRODUCER_ID, firstOffset: BigInt(offset) }
          : [],
      ),
    };
    return { errorCode: 0, responses: [{ partitions: [part] }] };
  }

  #batchOf(entry: Entry, offset: number) {
    const { IS_CONTROL, IS_TRANSACTIONAL } = this.#library;
    const isPlain = typeof entry === 'string';
    if (!isPlain && 'tooLarge' in entry) return tooLargeBatch(offset);
    const value = Buffer.from(isPlain ? entry : Object.values(entry).join());
    return batchBytes([{ value }], {
      offset,
      attributes: isPlain ? 0 : IS_TRANSACTIONAL | ('marker' in entry ? IS_CONTROL : 0),
      producerId: isPlain ? -1n : PRODUCER_ID,
    });
  }
}

/** Until the test ends, every Kafka client talks to the returned broker, and opens no socket. */
export async function useFakeBroker(t: TestContext): Promise<FakeBroker> {
  const library = await loadKafka();
  assert.ok(library.ok);
  const broker = new FakeBroker(library.value);
  t.mock.method(KafkaClient.prototype, 'ask', (target: RequestTarget, api: Request, ...values: unknown[]) =>
    broker.ask(target, api, values),
  );
  t.mock.method(KafkaClient.prototype, 'connect', async () => {
    if (broker.refusesConnections) throw new Error('ECONNREFUSED');
  });
  return broker;
}
