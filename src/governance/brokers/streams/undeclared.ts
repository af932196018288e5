/**
 * Finds the Streams of one master that hold unread messages and that no topic declares. Only a SCAN finds them all.
 * It runs a few steps in each round, and is filtered to Streams with pollux's key prefix.
 */
import { z } from 'zod';
import type { ClusterName, TopicName } from '../../../core/primitives/identifiers.ts';
import { LIMITS } from '../../../core/primitives/limits.ts';
import { accepted, type Refusal, type Result } from '../../../core/primitives/refusal.ts';
import type { BrokerGroup, Topic } from '../../../core/state/state.ts';
import { topicNameSchema } from '../../../core/state/state-parts.ts';
import { queueOfKey, streamKey, streamKeyPattern, undeclaredNote } from '../../../core/streams/keys.ts';
import { POSITIONS_SCRIPT } from '../../../core/streams/trimming.ts';
import { type Catalog, positionsReply, queueCountOn } from './catalog.ts';
import { type MaintenanceTiming, STREAM_LIMITS } from './limits.ts';
import { allOf, type MasterSession, script, textReply } from './master-session.ts';
import { readNote, writeNote } from './notes.ts';

const undeclaredSchema = z.array(
  z.object({
    topic: topicNameSchema,
    queues: z.array(z.int().min(0)),
    /** The consumer groups that are declared with a topic of this name. */
    declaredGroups: z.array(z.string()),
  }),
);
export type UndeclaredQueues = z.output<typeof undeclaredSchema>[number];

/**
 * Reads the undeclared queues that the leader last found and stored on the master. Some of those queues may have
 * been declared since.
 */
export const readUndeclared = (session: MasterSession): Promise<Result<UndeclaredQueues[]>> =>
  readNote(session, undeclaredNote(session.group.cluster), undeclaredSchema, []);

/** A stand-in for an undeclared topic, without any queues. */
export const placeholderTopic = (cluster: ClusterName, name: TopicName): Topic => ({
  cluster,
  name,
  queues: [],
  permission: 'readWrite',
  order: false,
  near: 'prefer',
  source: 'declared',
  owner: '',
  labels: {},
  attributes: {},
});

type Queue = { readonly topic: TopicName; readonly queue: number };
type Ports = { readonly catalog: Catalog; readonly timing: MaintenanceTiming; nowMs(): number };

const scanReply = z.tuple([textReply, z.array(textReply)]);
const NO_TOPICS: readonly Topic[] = [];
const { scan: SCAN } = STREAM_LIMITS;

export class UndeclaredScan {
  /** Why the last step of the scan failed. It stays set during the pause that follows. */
  refusal: Refusal | null = null;
  readonly #group: Pick<BrokerGroup, 'key' | 'cluster'>;
  readonly #ports: Ports;
  #topics = NO_TOPICS;
  #queueCounts = new Map<TopicName, number>();
  /**
   * These two maps are keyed by Stream. They hold the Streams that still have to be checked, and those found to hold
   * unread messages.
   */
  readonly #candidates = new Map<string, Queue>();
  readonly #found = new Map<string, Queue>();
  /** The epoch in which the scan began, because a cursor is valid on one server only. */
  #epoch: number | null = null;
  #pass: { cursor: string; steps: number } | null = null;
  #passDueMs = -Infinity;
  #recheckDueMs = -Infinity;
  /** The JSON of the findings that are stored on the master, kept to skip a write when nothing has changed. */
  #stored = '';

  constructor(group: Pick<BrokerGroup, 'key' | 'cluster'>, ports: Ports) {
    this.#group = group;
    this.#ports = ports;
  }

  get isUnderWay(): boolean {
    return this.#pass !== null || this.#candidates.size > 0;
  }

  get found(): UndeclaredQueues[] {
    const byTopic = new Map<TopicName, number[]>();
    for (const { topic, queue } of this.#found.values())
      byTopic.set(topic, [...(byTopic.get(topic) ?? []), queue]);
    return [...byTopic].map(([topic, queues]) => ({
      topic,
      queues,
      declaredGroups: [...this.#ports.catalog.declaredFor(placeholderTopic(this.#group.cluster, topic))],
    }));
  }

  /**
   * Notices queues that are no longer declared, and schedules them for a check without waiting for a scan. Returns
   * true if the topics have changed and any check is pending.
   */
  followDeclarations(): boolean {
    const topics = this.#ports.catalog.topicsByGroup().get(this.#group.key) ?? NO_TOPICS;
    if (topics === this.#topics) return false;
    const before = this.#queueCounts;
    this.#topics = topics;
    this.#queueCounts = new Map(topics.map((topic) => [topic.name, queueCountOn(topic, this.#group.key)]));
    for (const [key, queue] of this.#found) if (this.#isDeclared(queue)) this.#found.delete(key);
    for (const [topic, count] of before)
      for (let queue = this.#queueCounts.get(topic) ?? 0; queue < count; queue += 1)
        if (this.#candidates.size < SCAN.streams) this.#consider({ topic, queue });
    return this.#candidates.size > 0;
  }

  /** Does one round's work: a few `SCAN` calls, and a check of some of the Streams that they found. */
  async advance(session: MasterSession): Promise<Result<unknown>> {
    if (session.group.epoch !== this.#epoch) this.#pass = null;
    this.#epoch = session.group.epoch;
    const isRecheckDue = this.#ports.nowMs() >= this.#recheckDueMs && this.#candidates.size === 0;
    const noted = isRecheckDue ? await this.#recheck(session) : accepted(null);
    if (!noted.ok) return noted;
    if (!session.hasKeys) {
      this.#pass = null;
      this.#candidates.clear();
      this.#found.clear();
      return noted;
    }
    await this.#scan(session);
    const checked = await allOf(
      [...this.#candidates]
        .slice(0, SCAN.checksPerRound)
        .map(([key, queue]) => this.#check(session, key, queue)),
    );
    return checked.ok ? this.#store(session) : checked;
  }

  #isDeclared({ topic, queue }: Queue): boolean {
    return queue < (this.#queueCounts.get(topic) ?? 0);
  }

  #consider(one: Queue): void {
    if (!this.#isDeclared(one))
      this.#candidates.set(streamKey(this.#group.cluster, one.topic, one.queue), one);
  }

  /** A scan of a large master takes long, so the earlier findings of any leader are rechecked separately. */
  async #recheck(session: MasterSession): Promise<Result<unknown>> {
    const noted = await readUndeclared(session);
    if (!noted.ok) return noted;
    for (const { topic, queues } of noted.value) for (const queue of queues) this.#consider({ topic, queue });
    for (const queue of this.#found.values()) this.#consider(queue);
    this.#stored = JSON.stringify(noted.value);
    this.#recheckDueMs = this.#ports.nowMs() + this.#ports.timing.scanMs;
    return noted;
  }

  async #scan(session: MasterSession): Promise<void> {
    const { timing, nowMs } = this.#ports;
    const options = ['MATCH', streamKeyPattern(this.#group.cluster), 'COUNT', String(SCAN.keysPerStep)];
    for (let steps = 0; steps < SCAN.stepsPerRound && this.#candidates.size < SCAN.streams; steps += 1) {
      if (nowMs() < this.#passDueMs) break;
      const pass = this.#pass ?? { cursor: '0', steps: 0 };
      const page = await session.ask(['SCAN', pass.cursor, ...options, 'TYPE', 'stream'], scanReply);
      this.refusal = page.ok ? null : page.refusal;
      if (!page.ok) {
        if (page.refusal.code === 'brokerRefused') this.#passDueMs = nowMs() + SCAN.restAfterRefusalMs;
        this.#pass = null;
        return;
      }
      const [cursor, keys] = page.value;
      for (const { topic, queue } of keys.flatMap((key) => queueOfKey(key) ?? [])) {
        const name = topicNameSchema.safeParse(topic);
        if (name.success && queue < LIMITS.queuesPerTopic) this.#consider({ topic: name.data, queue });
      }
      this.#pass = cursor === '0' ? null : { cursor, steps: pass.steps + 1 };
      if (this.#pass !== null) continue;
      this.#passDueMs = nowMs() + timing.scanMs + pass.steps * SCAN.restPerStepMs;
      break;
    }
  }

  async #check(session: MasterSession, key: string, one: Queue): Promise<Result<unknown>> {
    const declared = this.#ports.catalog.declaredFor(placeholderTopic(this.#group.cluster, one.topic));
    const positions = await session.ask(script(POSITIONS_SCRIPT, [key], declared), positionsReply);
    // A key that the server refuses is not asked for again before the next pass.
    if (positions.ok || positions.refusal.code === 'brokerRefused') this.#candidates.delete(key);
    if (!positions.ok) return positions;
    const groups = positions.value?.[3];
    const isUnread =
      groups !== undefined && (groups.length === 0 || groups.some(([, , , oldest]) => oldest !== null));
    if (!isUnread || this.#isDeclared(one)) this.#found.delete(key);
    else if (this.#found.size < SCAN.streams) this.#found.set(key, one);
    return positions;
  }

  /** Stores the findings on the master, where the samplers of all nodes read them instead of scanning. */
  async #store(session: MasterSession): Promise<Result<unknown>> {
    const { found } = this;
    const text = JSON.stringify(found);
    if (text === this.#stored) return accepted(null);
    const place = undeclaredNote(this.#group.cluster);
    const written =
      found.length === 0
        ? await session.ask(['DEL', place.key], z.number())
        : await writeNote(session, place, found);
    if (written.ok) this.#stored = text;
    return written;
  }
}
