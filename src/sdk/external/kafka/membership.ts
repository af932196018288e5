/** The requests of one member in Kafka's classic group protocol. Kafka 4 also admits such a member to a group of its new protocol. */
import type { joinGroupV7 } from '@platformatic/kafka';
import {
  assignRanges,
  decodeAssignment,
  decodeSubscription,
  encodeAssignment,
  encodeSubscription,
} from '../../../governance/brokers/kafka/client/consumer-protocol.ts';
import {
  commitOffsets,
  coordinatorOf,
  type Offsets,
} from '../../../governance/brokers/kafka/client/coordinators.ts';
import {
  isKafkaError,
  type KafkaClient,
  KafkaError,
  orThrow,
  type RequestTarget,
} from '../../../governance/brokers/kafka/client/kafka-client.ts';
import { KAFKA_LIMITS } from './settings.ts';

const PROTOCOL_TYPE = 'consumer';
/**
 * The assignors that the member offers. `range` is the default of Java and librdkafka. `roundrobin` is listed for
 * stock consumers that offer nothing else; such members accept a range assignment too.
 */
const ASSIGNORS = ['range', 'roundrobin'];

/** Whether the error says that the member's generation is over. */
export const needsRejoin = (error: unknown): boolean =>
  isKafkaError(
    error,
    'REBALANCE_IN_PROGRESS',
    'ILLEGAL_GENERATION',
    'UNKNOWN_MEMBER_ID',
    'MEMBER_ID_REQUIRED',
  );

export class KafkaMembership {
  readonly #client: KafkaClient;
  readonly #group: string;
  readonly #topic: string;
  #coordinator: RequestTarget | null = null;
  #memberId = '';
  #generation = -1;
  /** The number of partitions that this member has assigned, by topic. Empty unless it is the group's leader. */
  #assignedCounts: ReadonlyMap<string, number> = new Map();

  constructor(client: KafkaClient, group: string, topic: string) {
    this.#client = client;
    this.#group = group;
    this.#topic = topic;
  }

  /** Joins the group, and returns the partitions that this member has in the new generation. */
  join(): Promise<readonly number[]> {
    const { library } = this.#client;
    const { sessionMs, joinMs } = KAFKA_LIMITS;
    const protocols = ASSIGNORS.map((name) => ({
      name,
      metadata: encodeSubscription(library, [this.#topic]),
    }));
    return this.#atCoordinator(async ({ address }) => {
      const target = { address, lane: 'group', waitMs: joinMs } as const;
      const request = [
        this.#group,
        sessionMs,
        sessionMs,
        this.#memberId,
        null,
        PROTOCOL_TYPE,
        protocols,
      ] as const;
      const joined = await this.#client.ask(target, library.joinGroupV7, ...request);
      this.#memberId = joined.memberId || this.#memberId;
      this.#check(joined);
      this.#generation = joined.generationId;
      const assignments = await this.#assign(joined.members);
      const synced = await this.#client.ask(
        target,
        library.syncGroupV5,
        ...this.#identity(),
        PROTOCOL_TYPE,
        joined.protocolName,
        assignments,
      );
      this.#check(synced);
      return decodeAssignment(library, synced.assignment).get(this.#topic) ?? [];
    });
  }

  heartbeat(): Promise<void> {
    return this.#atCoordinator(async (coordinator) =>
      this.#check(await this.#client.ask(coordinator, this.#client.library.heartbeatV4, ...this.#identity())),
    );
  }

  async commit(offsets: Offsets): Promise<void> {
    const member = { group: this.#group, generation: this.#generation, memberId: this.#memberId };
    if (offsets.size > 0)
      await this.#atCoordinator((coordinator) =>
        commitOffsets(this.#client, coordinator, member, this.#topic, offsets),
      );
  }

  /**
   * Whether partitions were added since this member made the assignment. Kafka's coordinator does not watch for that,
   * so the group's leader does, for the topics of all members.
   */
  async hasUnassignedPartitions(): Promise<boolean> {
    const assigned = this.#assignedCounts;
    const counts = await this.#partitionCounts([...assigned.keys()]);
    return [...counts].some(([topic, count]) => count > (assigned.get(topic) ?? 0));
  }

  async leave(): Promise<void> {
    if (this.#memberId === '') return;
    await this.#atCoordinator((coordinator) =>
      this.#client.ask(coordinator, this.#client.library.leaveGroupV4, this.#group, [
        { memberId: this.#memberId },
      ]),
    );
  }

  /** Computes the assignments of all members. `members` is empty unless this member is the group's leader. */
  async #assign(members: readonly joinGroupV7.JoinGroupResponseMember[]) {
    const { library } = this.#client;
    const subscriptions = new Map(
      members.map(({ memberId, metadata }) => [memberId, decodeSubscription(library, metadata)]),
    );
    this.#assignedCounts = await this.#partitionCounts([...subscriptions.values()].flat());
    return [...assignRanges(subscriptions, this.#assignedCounts)].map(([memberId, assignment]) => ({
      memberId,
      assignment: encodeAssignment(library, assignment),
    }));
  }

  /**
   * Returns the number of partitions of each topic. A member may subscribe to a topic that does not exist yet, which
   * counts as 0.
   */
  async #partitionCounts(names: readonly string[]): Promise<Map<string, number>> {
    const topics = names.length === 0 ? [] : [...(await this.#client.metadata(names)).topics];
    return new Map(
      topics.map(([name, found]) => [
        name,
        isKafkaError(found, 'UNKNOWN_TOPIC_OR_PARTITION') ? 0 : orThrow(found).length,
      ]),
    );
  }

  #identity() {
    return [this.#group, this.#generation, this.#memberId, null] as const;
  }

  #check(answer: { readonly errorCode: number }): void {
    const error = this.#client.errorIn(answer, 'Read', `group ${this.#group}`);
    if (error?.id === 'INCONSISTENT_GROUP_PROTOCOL')
      throw new KafkaError(
        error.id,
        `The other members of ${this.#group} share no assignor with the SDK. Add RangeAssignor to their partition.assignment.strategy.`,
      );
    orThrow(error);
  }

  async #atCoordinator<Value>(request: (coordinator: RequestTarget) => Promise<Value>): Promise<Value> {
    try {
      this.#coordinator ??= await coordinatorOf(this.#client, this.#group);
      return await request(this.#coordinator);
    } catch (error) {
      if (isKafkaError(error, 'UNKNOWN_MEMBER_ID')) this.#memberId = '';
      if (!needsRejoin(error)) this.#coordinator = null;
      throw error;
    }
  }
}
