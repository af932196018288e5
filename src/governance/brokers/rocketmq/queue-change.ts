/**
 * One round of a change of a RocketMQ topic's queues. It applies the current phase to every master, finds
 * what the phase still waits for, and names the next phase if there is nothing. All that a round takes
 * from earlier rounds is how long masters and routes have been in the wanted state. So a new leader or a new master only
 * restarts that wait.
 */

import { unreachable } from '../../../core/primitives/assert.ts';
import { LIMITS } from '../../../core/primitives/limits.ts';
import { countsOn } from '../../../core/primitives/queue-counts.ts';
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import type { NextRocketmqChangePhase } from '../../../core/state/rocketmq/queue-changes.ts';
import type { AdminConnection, BrokerAdminRequest } from '../../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../../rocketmq/wire/codes.ts';
import {
  allOffsetsSchema,
  type GroupConfig,
  groupListSchema,
  type ListedTopicConfig,
} from '../../../rocketmq/wire/messages/admin.ts';
import { GOVERNANCE_LIMITS } from '../../topics/limits.ts';
import type { Aged } from '../../topics/samples.ts';
import type { QueueChangeTask } from '../../topics/tasks.ts';
import type { BrokerHost } from '../host.ts';
import type { Procedure } from '../port.ts';
import { extentsOf, type TopicAtMaster, unreadObstacles } from './old-queues.ts';
import type { PendingCheck, PendingMessages } from './pending/orders.ts';
import {
  askEach,
  askForEach,
  type Connect,
  connectorOf,
  costOf,
  readGroups,
  readMembers,
  readTopics,
  SYSTEM_GROUP,
  updateGroup,
  updateTopic,
} from './requests.ts';
import { declaredChange } from './topic-config.ts';

type QueueChangeRound = {
  /** Identifies the phase of the change and the masters to which `settledMs` refers. */
  readonly key: string;
  /** The time for which masters and routes have shown this phase's queue counts. Null while they differ. */
  readonly settledMs: number | null;
  readonly waitsFor: readonly string[];
  readonly next: NextRocketmqChangePhase | null;
};

type QueueChangePorts = {
  readonly connectTo: (cluster: string) => Connect;
  readonly before: Aged<QueueChangeRound> | null;
  readonly clientPollMs: number;
  readonly checkPending: PendingCheck;
};

type Place = QueueChangeTask['sets'][number];
type Held = Omit<TopicAtMaster, 'master'> & {
  readonly place: Place;
  readonly config: ListedTopicConfig | undefined;
  readonly groups: ReadonlyMap<string, GroupConfig>;
  /** The groups that have offsets of the topic here, or members that subscribe to it. Broadcasting groups commit none. */
  readonly readers: readonly string[];
};

const range = (from: number, until: number): number[] =>
  Array.from({ length: Math.max(0, until - from) }, (_, at) => from + at);

async function readHeld(master: AdminConnection, place: Place, topic: string): Promise<Result<Held>> {
  const [topics, groups, all, listed] = await Promise.all([
    readTopics(master),
    readGroups(master),
    master.read(allOffsetsSchema, { code: ADMIN_REQUEST.getAllConsumerOffsets }),
    master.read(groupListSchema, { code: ADMIN_REQUEST.getGroupsOfTopic, fields: { topic } }),
  ]);
  if (!topics.ok) return topics;
  if (!groups.ok) return groups;
  if (!all.ok) return all;
  if (!listed.ok) return listed;
  // Leave out deleted consumer groups, which the broker still lists because it keeps their offsets.
  const names = listed.value.groupList.filter((name) => groups.value.has(name) && !SYSTEM_GROUP.test(name));
  const readers = await askForEach(names, async (name) => {
    const members = await readMembers(master, name);
    return members.ok ? accepted(members.value.messageModel === 'BROADCASTING' ? [] : [name]) : members;
  });
  if (!readers.ok) return readers;
  return accepted({
    place,
    set: place.set,
    topic,
    config: topics.value.get(topic),
    groups: groups.value,
    offsets: all.value.offsetTable,
    readers: readers.value.flat(),
  });
}

class SetsRound {
  readonly #task: QueueChangeTask;
  readonly #ports: QueueChangePorts;
  readonly #held: readonly Held[];
  readonly #readers: readonly string[];

  constructor(task: QueueChangeTask, ports: QueueChangePorts, held: readonly Held[]) {
    this.#task = task;
    this.#ports = ports;
    this.#held = held;
    this.#readers = [...new Set([...task.declaredGroups, ...held.flatMap(({ readers }) => readers)])];
  }

  async run(): Promise<Result<QueueChangeRound>> {
    const { change, sets } = this.#task;
    const { before } = this.#ports;
    let isSettled = sets.every(({ isRouted }) => isRouted);
    for (const held of this.#held) {
      const changed = await this.#atMaster(held, (at) => this.#apply(at, held));
      if (!changed.ok) return changed;
      isSettled &&= !changed.value;
    }
    const key = [change.sinceIndex, ...sets.map(({ master }) => master)].join();
    const earlier = before?.value.key === key && isSettled ? before : null;
    const settledMs =
      earlier === null || earlier.value.settledMs === null ? 0 : earlier.value.settledMs + earlier.ageMs;
    const round = {
      next: null,
      key,
      settledMs: isSettled ? settledMs : null,
    } as const;
    if (!isSettled)
      return accepted({
        ...round,
        waitsFor: ['the masters have yet to apply and register the new queue counts'],
      });
    const found = await this.#judge(settledMs);
    return found.ok ? accepted({ ...round, ...found.value }) : found;
  }

  #atMaster<Value>(held: Held, work: (at: TopicAtMaster) => Promise<Result<Value>>): Promise<Result<Value>> {
    const { cluster, masterAddress } = held.place;
    return this.#ports.connectTo(cluster)(masterAddress, (master) => work({ ...held, master }));
  }

  /**
   * The requests that create or update the topic and its consumer groups on one master. A broker set that is new to the
   * topic gets the settings that they have on the topic's other sets.
   */
  #settingsFor({ place, topic, config, groups }: Held): BrokerAdminRequest[] {
    const { from } = this.#task.change;
    const isNew = (set: string): boolean => countsOn(from, set).readQueues === 0;
    const model = isNew(place.set) ? this.#held.find(({ set }) => !isNew(set))?.config : undefined;
    const { order, attributes, queues } = place.declared;
    const declared = {
      ...place.declared,
      order: order || model?.order === true,
      attributes: { ...model?.attributes, ...attributes },
    };
    const readQueueNums = queues[0]?.readQueues ?? 0;
    const wanted =
      declaredChange(declared, config) ??
      (config && config.readQueueNums !== readQueueNums && { ...config, attributes: {} });
    const groupOf = (name: string) => this.#held.find((other) => other.groups.has(name))?.groups.get(name);
    return [
      ...this.#readers.filter((name) => !groups.has(name)).map((name) => updateGroup(name, groupOf(name))),
      ...(wanted ? [updateTopic(topic, { ...wanted, readQueueNums })] : []),
    ];
  }

  /**
   * The requests that commit a starting offset for each consumer group in each new queue. Without an offset, a consumer
   * with `CONSUME_FROM_LAST_OFFSET` would skip the messages that a new queue received before the consumer discovered
   * it.
   */
  async #offsetsFor(at: TopicAtMaster): Promise<Result<BrokerAdminRequest[]>> {
    const { from, to, phase } = this.#task.change;
    const { readQueues, writeQueues } = countsOn(from, at.set);
    const extents = await extentsOf(
      at,
      range(Math.min(readQueues, writeQueues), countsOn(to, at.set).readQueues),
    );
    if (!extents.ok) return extents;
    const commits = this.#readers.flatMap((consumerGroup) =>
      extents.value.flatMap(({ queue, minOffset, maxOffset }) => {
        const offset = at.offsets.get(`${at.topic}@${consumerGroup}`)?.get(String(queue));
        // A queue that the topic had in the past may still hold old messages. RocketMQ 4 also keeps consumer offsets
        // after a topic is deleted.
        const isUnused = phase === 'preparing' && queue >= Math.max(readQueues, writeQueues);
        if (offset !== undefined && !(isUnused && offset > maxOffset)) return [];
        const fields = {
          topic: at.topic,
          consumerGroup,
          queueId: queue,
          commitOffset: isUnused ? maxOffset : minOffset,
        };
        return { code: ADMIN_REQUEST.updateConsumerOffset, fields };
      }),
    );
    return accepted(commits);
  }

  /** Sends the missing settings and offsets to a master and its slaves. Returns true if the master lacked any. */
  async #apply(at: TopicAtMaster, held: Held): Promise<Result<boolean>> {
    const settings = this.#settingsFor(held);
    const commits = await this.#offsetsFor(at);
    if (!commits.ok) return commits;
    if (settings.length + commits.value.length === 0) return accepted(false);
    // Send the settings first, because a broker accepts offsets only for topics and groups that it has.
    const tell = async (broker: AdminConnection): Promise<Result<unknown>> => {
      const done = await askEach(broker, settings);
      return done.ok ? askEach(broker, commits.value) : done;
    };
    const done = await tell(at.master);
    if (!done.ok) return done;
    // Errors of slaves are ignored. If such a slave becomes master, a later round sends it what it lacks.
    const { cluster, slaveAddresses } = held.place;
    await Promise.all(slaveAddresses.map((address) => this.#ports.connectTo(cluster)(address, tell)));
    return accepted(true);
  }

  /** The broker sets from which queues of the topic are removed, each with the ids of those queues. */
  #retiring() {
    const { from, to } = this.#task.change;
    return this.#held.flatMap((held) => {
      const { readQueues, writeQueues } = countsOn(from, held.set);
      const kept = countsOn(to, held.set).readQueues;
      const queues = range(kept, Math.max(readQueues, writeQueues));
      return queues.length === 0 ? [] : { held, queues, isLeft: kept === 0 };
    });
  }

  /**
   * Lists the messages that still prevent removing the old queues. Pending messages are looked for only if `havePolled`,
   * because until then a producer may add more.
   */
  async #oldQueueObstacles(havePolled: boolean): Promise<Result<Omit<PendingMessages, 'cost'>>> {
    const found = await askForEach(this.#retiring(), ({ held, ...old }) =>
      this.#atMaster(held, async (at) => {
        const order = {
          cluster: held.place.cluster,
          topic: held.topic,
          set: held.set,
          masterAddress: held.place.masterAddress,
          oldQueues: old.isLeft ? null : old.queues,
          readers: this.#readers,
          isSdkTopic: false,
          stage: String(this.#task.change.sinceIndex),
        };
        // Pending messages first, then unread ones: a message that is delivered in between is seen by one of the two
        // checks.
        const pending = havePolled
          ? await this.#ports.checkPending(order)
          : accepted({ obstacles: [], isUndecided: false });
        if (!pending.ok) return pending;
        const unread = await unreadObstacles(at, old, this.#readers);
        return unread.ok
          ? accepted([{ obstacles: unread.value, isUndecided: false }, pending.value])
          : unread;
      }),
    );
    if (!found.ok) return found;
    const waits = found.value.flat().filter(({ obstacles }) => obstacles.length > 0);
    return accepted({
      obstacles: waits.flatMap(({ obstacles }) => obstacles).slice(0, GOVERNANCE_LIMITS.problemsNamed),
      isUndecided: waits.length > 0 && waits.every(({ isUndecided }) => isUndecided),
    });
  }

  async #judge(settledMs: number): Promise<Result<Verdict>> {
    const { from, to, phase } = this.#task.change;
    const { clientPollMs } = this.#ports;
    const { rebalancePeriodMs } = GOVERNANCE_LIMITS;
    const goOn = (next: NextRocketmqChangePhase): Result<Verdict> => accepted({ next, waitsFor: [] });
    const wait = (...waitsFor: readonly string[]): Result<Verdict> => accepted({ next: null, waitsFor });
    // Wait for two route polls, because a producer may miss one.
    const havePolled = settledMs >= 2 * clientPollMs + LIMITS.rocketmqPollSlackMs;
    switch (phase) {
      case 'preparing': {
        const hasNewQueues = to.some(
          ({ group, readQueues }) => readQueues > countsOn(from, group).readQueues,
        );
        return hasNewQueues && settledMs < clientPollMs + rebalancePeriodMs
          ? wait('consumers have time to find the new queues')
          : goOn('draining');
      }
      case 'draining': {
        if (this.#retiring().length === 0) return goOn('finished');
        if (!havePolled) return wait('producers have time to fetch the new route');
        const found = await this.#oldQueueObstacles(havePolled);
        if (!found.ok) return found;
        return found.value.obstacles.length === 0 ? goOn('closing') : wait(...found.value.obstacles);
      }
      case 'closing': {
        const found = await this.#oldQueueObstacles(havePolled);
        if (!found.ok) return found;
        if (found.value.isUndecided) return wait(...found.value.obstacles);
        if (found.value.obstacles.length > 0) return goOn('draining');
        return havePolled
          ? goOn('finished')
          : wait('the old queues are closed, and watched for late messages');
      }
      default:
        return unreachable(phase);
    }
  }
}

type Verdict = Pick<QueueChangeRound, 'waitsFor' | 'next'>;

async function runRound(task: QueueChangeTask, ports: QueueChangePorts): Promise<Result<QueueChangeRound>> {
  const held = await askForEach(task.sets, (place) =>
    ports.connectTo(place.cluster)(place.masterAddress, (master) =>
      readHeld(master, place, task.change.name),
    ),
  );
  return held.ok ? new SetsRound(task, ports, held.value).run() : held;
}

/**
 * The procedure for queue changes on RocketMQ. Its pauses keep all changes together within the rate of requests that
 * one master may receive.
 */
export const rocketmqProcedure = ({ node, brokers }: BrokerHost, checkPending: PendingCheck): Procedure => ({
  beginPhase({ key: name }) {
    let last: { readonly value: QueueChangeRound; readonly atMs: number } | null = null;
    return async (phaseAgeMs) => {
      const task = await node.queueChangeTask(name);
      if (!task.ok) return task;
      let cost = 0;
      const round = await runRound(task.value, {
        connectTo: (cluster) => (address, work) =>
          connectorOf(brokers, cluster)(address, (broker) =>
            work(broker).finally(() => {
              cost += costOf(broker);
            }),
          ),
        before: last && { value: last.value, ageMs: phaseAgeMs - last.atMs },
        clientPollMs: brokers.clientPollMs,
        async checkPending(order) {
          const found = await checkPending(order);
          if (found.ok) cost += found.value.cost;
          return found;
        },
      });
      if (!round.ok) return round;
      last = { value: round.value, atMs: phaseAgeMs };
      const { next: to, waitsFor } = round.value;
      const { change, changeCount } = task.value;
      const { shortestRestMs, requestsPerSecond } = GOVERNANCE_LIMITS;
      const { wallMs } = brokers.clock.now();
      return accepted({
        next: to && { type: 'rocketmqQueueChange.advance', name, sinceIndex: change.sinceIndex, to, wallMs },
        waitsFor,
        pauseMs: Math.max(shortestRestMs, (cost * changeCount * 1_000) / requestsPerSecond.master),
      });
    };
  },
});
