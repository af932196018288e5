/** Finds, round by round, whether one master still has messages of a topic outside the topic's own queues. */
import { counted } from '../../../../core/primitives/figure-text.ts';
import { accepted, type Result } from '../../../../core/primitives/refusal.ts';
import { popRetryTopics } from '../../../../core/state/rocketmq/topic-queries.ts';
import {
  checkpointTexts,
  recordTexts,
  rocksDbText,
  timersText,
  unreadRecordsText,
} from './obstacle-texts.ts';
import { PopCheckpoints, possiblePopReaders } from './pop-checkpoints.ts';
import { type PendingRecord, sharedQueuesOf } from './shared-queues.ts';
import { Sweep } from './sweep.ts';
import { readTimerWheel, type TimerWheel } from './timer-wheel.ts';
import { type BrokerProperties, type RetiringTopic, readProperties } from './topic-on-set.ts';

type Checked = { readonly obstacles: readonly string[]; readonly unread: number };

const NOTHING: Checked = { obstacles: [], unread: 0 };

/** The consumer groups' offsets. Whenever they move, a consumer may have fetched a message or failed at one. */
function consumptionOf({ topic, oldQueues, readers, offsets }: RetiringTopic): string {
  const tables = (oldQueues === null ? readers : []).flatMap((group) =>
    [topic, ...popRetryTopics(group, topic)].map((name) => [...(offsets.get(`${name}@${group}`) ?? [])]),
  );
  return JSON.stringify(tables);
}

function unreadableStores(at: RetiringTopic, properties: BrokerProperties): string[] {
  const isOn = (name: string): boolean => properties.get(name) === 'true';
  const hidesTransactions = isOn('transRocksDBEnable') && !isOn('transWriteOriginTransHalfEnable');
  return [
    ...(hidesTransactions ? [rocksDbText(at, 'transactions')] : []),
    ...(isOn('timerRocksDBEnable') ? [rocksDbText(at, 'timers')] : []),
  ];
}

/** A watch is valid for one master and one list of old queues. */
export class PendingWatch {
  readonly #sweep = new Sweep<PendingRecord>();
  readonly #checkpoints = new PopCheckpoints();

  /** Does one round. Without obstacles, it is certain that nothing is pending. */
  async check(at: RetiringTopic, stage: string) {
    const checked = await this.#check(at, stage);
    if (!checked.ok) return checked;
    const { obstacles, unread } = checked.value;
    const isUndecided = obstacles.length === 0 && unread > 0;
    return accepted({ obstacles: isUndecided ? [unreadRecordsText(at, unread)] : obstacles, isUndecided });
  }

  async #check(at: RetiringTopic, stage: string): Promise<Result<Checked>> {
    const properties = await readProperties(at.master);
    if (!properties.ok) return properties;
    const hasWheel = properties.value.get('timerWheelEnable') === 'true';
    const wheel = hasWheel ? await readTimerWheel(at.master) : accepted(null);
    if (!wheel.ok) return wheel;
    const consumption = consumptionOf(at);
    const popped = await this.#checkPop(at, properties.value, wheel.value, consumption);
    if (!popped.ok) return popped;
    const queues = await sharedQueuesOf(at, wheel.value);
    if (!queues.ok) return queues;
    // A popped message may become a dead letter, so only a snapshot from after the last checkpoint counts.
    const isPopOver = popped.value.obstacles.length + popped.value.unread === 0;
    const swept = await this.#sweep.advance(at.master, `${stage} ${isPopOver} ${consumption}`, queues.value);
    if (!swept.ok) return swept;
    const timers = wheel.value?.countOf(at.topic) ?? 0;
    return accepted({
      obstacles: [
        ...unreadableStores(at, properties.value),
        ...recordTexts(at, swept.value),
        ...(timers > 0 ? [timersText(at, counted(timers, 'timer message'))] : []),
        ...popped.value.obstacles,
      ],
      unread: swept.value.unread + popped.value.unread,
    });
  }

  /** While the topic stays on the set, the broker also redelivers the popped messages of a queue that was removed. */
  async #checkPop(
    at: RetiringTopic,
    properties: BrokerProperties,
    wheel: TimerWheel | null,
    consumption: string,
  ): Promise<Result<Checked>> {
    const isInRocksDb = properties.get('popConsumerKVServiceEnable') === 'true';
    // Without a wheel, a broker cannot store a checkpoint, and so does not advance the group's offset.
    if (at.oldQueues !== null || (wheel === null && !isInRocksDb)) return accepted(NOTHING);
    const groups = await possiblePopReaders(at, properties);
    if (!groups.ok) return groups;
    if (groups.value.length === 0) return accepted(NOTHING);
    if (wheel === null || isInRocksDb)
      return accepted({ obstacles: [rocksDbText(at, 'POP checkpoints')], unread: 0 });
    const swept = await this.#checkpoints.advance(at, groups.value, { properties, wheel }, consumption);
    if (!swept.ok) return swept;
    const { found, unread } = swept.value;
    return accepted({ obstacles: checkpointTexts(at, found, at.wallMs), unread });
  }
}
