/** One side of a move, which is an external cluster or some broker groups of Streams, behind one interface. */
import { z } from 'zod';
import { kafkaBroker } from '../../brokers/kafka/cluster.ts';
import type { ExternalBroker, HostedTopic } from '../../brokers/port.ts';
import { rocketmqBroker } from '../../brokers/rocketmq/proxied-topics.ts';
import { consumerGroupsOn } from '../../brokers/streams/catalog.ts';
import { confirm, seal } from '../../brokers/streams/changes/cuts.ts';
import {
  type ChangingTopic,
  type Master,
  mastersOf,
  obstaclesOf,
  type SessionOf,
  streamKeysOn,
  surveyOf,
} from '../../brokers/streams/changes/survey.ts';
import { allOf, type MasterSession, script, textReply } from '../../brokers/streams/master-session.ts';
import { openMaster } from '../../brokers/streams/sample.ts';
import { must } from '../../core/primitives/assert.ts';
import { commandFor } from '../../core/primitives/command-line.ts';
import type { GroupKey } from '../../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { ExternalCluster, Topic } from '../../core/state/state.ts';
import { delayedKey } from '../../core/streams/delayed.ts';
import { HIGHEST_ENTRY_ID } from '../../core/streams/entry-ids.ts';
import { ROUTE_TRUSTED_MS } from '../../core/streams/queue-changes.ts';
import { TRIM_SCRIPT } from '../../core/streams/trimming.ts';
import { faultOf, faultText } from '../../core/topics/offsets.ts';
import type { FeaturePorts } from '../feature.ts';
import type { HostedTask } from '../node-side/external.ts';

type Ports = Pick<FeaturePorts, 'node' | 'brokers'>;

/** `unfinished` are the consumer groups with messages left. `obstacles` says why the topic cannot leave, for operators. */
export type Rest = {
  readonly unfinished: readonly string[];
  readonly obstacles: readonly string[];
  readonly ends?: EndOffsets;
};

/** The end offset of each queue of an external cluster. */
export type EndOffsets = ReadonlyMap<number, number>;

export type Side = {
  /** Makes the side ready for producers and for all declared consumer groups. */
  open(): Promise<Result<unknown>>;
  /** Makes the brokers refuse writes. */
  close(): Promise<Result<unknown>>;
  /** After an abort: admits the producers that do not follow the route again. */
  reopen(): Promise<Result<unknown>>;
  /** With `upTo`, only the messages before these offsets count. */
  rest(upTo?: EndOffsets): Promise<Result<Rest>>;
  /** How long a closed side has to look finished before it is. */
  readonly settleMs: number;
  /** How long after `close` a producer with an outdated route can still write. */
  readonly closeDelayMs: number;
  /** Frees what the finished side holds. */
  clear(): Promise<Result<unknown>>;
};

export const brokerOf = (external: ExternalCluster, { node, brokers }: Ports): ExternalBroker =>
  external.kind === 'kafka' ? kafkaBroker(external) : rocketmqBroker(external, node, brokers);

export const hostedOn = (key: GroupKey, topic: Topic, readers: readonly string[]): HostedTopic => ({
  ...{ name: topic.name, isOrdered: topic.order, readers },
  queues: topic.queues.find(({ group }) => group === key)?.readQueues ?? 0,
});

function externalSide(ports: Ports, external: ExternalCluster, { topic, declared }: HostedTask): Side {
  const broker = brokerOf(external, ports);
  const hosted = hostedOn(external.key, topic, declared);
  const name = external.key.slice(external.key.indexOf('/') + 1);
  const rest: Side['rest'] = async (upTo) => {
    // Delayed messages first, or one that becomes due in between would be missed.
    const delayed = await broker.delayed(hosted);
    const sampled = delayed.ok ? await broker.sample(hosted, false) : delayed;
    const sessions =
      broker.settleMs(hosted) > 0 ? await ports.node.sessionMembers(topic.cluster) : accepted(null);
    if (!delayed.ok) return delayed;
    if (!sampled.ok) return sampled;
    if (!sessions.ok) return sessions;
    const { queues } = sampled.value;
    const holding = (sessions.value?.members ?? []).filter(({ held }) =>
      held.some((set) => set.topic === topic.name && set.group === name),
    );
    const ends = new Map(queues.map(({ queue, written }) => [queue, written]));
    const behind = queues.flatMap(({ queue, written, positions }) =>
      positions.filter(({ backlog }) => backlog > Math.max(0, written - (upTo?.get(queue) ?? written))),
    );
    const faults = queues.flatMap((one) =>
      one.positions.flatMap(({ consumerGroup, offset }) => {
        const fault = faultOf(one, offset);
        if (fault === undefined) return [];
        const text = `${consumerGroup} needs a rewind or a skip, because its ${faultText(`queue ${one.queue} on ${name}`, fault)}`;
        return { consumerGroup, text };
      }),
    );
    const unfinished = declared.filter((group) =>
      [...behind, ...holding, ...faults].some(({ consumerGroup }) => consumerGroup === group),
    );
    if (upTo !== undefined) {
      const obstacles = unfinished.map(
        (group) =>
          `${name} accepts other producers again. To keep the order of keys, the SDK's producers return once ${group} has read what was written there before the abort`,
      );
      return accepted({ unfinished, obstacles });
    }
    const lacksReaders = declared.length === 0 && queues.some(({ written }) => written > 0);
    return accepted({
      unfinished,
      ends,
      obstacles: [
        ...(lacksReaders
          ? ['the old queues hold messages, and no consumer group is declared with the topic']
          : []),
        ...unfinished.map(
          (group) =>
            faults.find(({ consumerGroup }) => consumerGroup === group)?.text ??
            `${group} has not finished the old queues on ${name}`,
        ),
        ...delayed.value,
      ],
    });
  };
  return {
    open: async () => {
      const made = await broker.provision(hosted);
      // A closed topic must not stay closed because, for example, a dead-letter topic cannot be created.
      const opened = await broker.setWritable(hosted, true);
      return made.ok ? opened : made;
    },
    close: () => broker.setWritable(hosted, false),
    reopen: () => broker.setWritable(hosted, true),
    rest,
    settleMs: broker.settleMs(hosted),
    closeDelayMs: broker.closeDelayMs,
    // These brokers have their own retention.
    clear: async () => accepted(null),
  };
}

const SCANNED_AT_ONCE = 1_000;

async function hasDelayed(session: MasterSession, { cluster, name }: Topic): Promise<Result<boolean>> {
  const reply = z.tuple([textReply, z.array(z.unknown())]);
  let cursor = '0';
  do {
    const page = await session.ask(
      ['ZSCAN', delayedKey(cluster), cursor, 'MATCH', `*{${name}}*`, 'COUNT', String(SCANNED_AT_ONCE)],
      reply,
    );
    if (!page.ok || page.value[1].length > 0) return page.ok ? accepted(true) : page;
    [cursor] = page.value;
  } while (cursor !== '0');
  return accepted(false);
}

/** A consumer group that the topic's declarations do not name would be left behind. */
function checkDeclared(topic: Topic, masters: readonly Master[], declared: readonly string[]): Result<null> {
  const name = consumerGroupsOn(masters.flatMap(({ streams }) => streams)).find(
    (one) => !declared.includes(one),
  );
  if (name === undefined) return accepted(null);
  const command = commandFor({ cluster: topic.cluster, name }, 'consumer-group set', { topic: topic.name });
  return refused(
    'unknownConsumerGroup',
    `${name} reads the topic, but is not declared with it. Run this, with --topic for each of its other topics too: ${command}`,
  );
}

/** Creates the groups at the first entry, whatever `startFrom` their code sets. */
async function createGroups(
  topic: Topic,
  { session, streams }: Master,
  declared: readonly string[],
): Promise<Result<unknown>> {
  const made = await allOf(
    streamKeysOn(topic, session.group.key).flatMap((key) => {
      const present = consumerGroupsOn(streams.filter((stream) => stream.key === key));
      return declared
        .filter((name) => !present.includes(name))
        .map((name) => session.ask(['XGROUP', 'CREATE', key, name, '0', 'MKSTREAM'], textReply));
    }),
  );
  return made.ok ? confirm(session) : made;
}

function streamsSide({ node, brokers }: Ports, queues: Topic['queues'], task: HostedTask): Side {
  const { declared, tierId } = task;
  const change = must(task.topic.change, 'only a moving topic has a side on Streams');
  // The route carries the order between the sides, so no cut is kept beside the Streams.
  const topic: ChangingTopic = { ...task.topic, queues, order: false, change };
  const withMasters = async <Value>(
    work: (masters: Master[], sessionOf: SessionOf) => Promise<Result<Value>>,
  ): Promise<Result<Value>> => {
    const sessions = new Map<GroupKey, Result<MasterSession>>();
    for (const { group } of queues) {
      const ofGroup = await node.streamsTask(group, [], false);
      const opened = ofGroup.ok ? await openMaster(brokers, group, ofGroup.value) : ofGroup;
      const looked = opened.ok ? await opened.value.session.look({ createsKeys: true }) : opened;
      if (opened.ok && !looked.ok) opened.value.session.close();
      sessions.set(group, !looked.ok ? looked : opened.ok ? accepted(opened.value.session) : opened);
    }
    const sessionOf: SessionOf = async (key) => must(sessions.get(key), 'every group has been dialled');
    try {
      const masters = await mastersOf(topic, sessionOf);
      return masters.ok ? await work(masters.value, sessionOf) : masters;
    } finally {
      for (const session of sessions.values()) if (session.ok) session.value.close();
    }
  };
  const trim = ({ session, streams }: Master) =>
    allOf(
      streams.map(({ key }) =>
        session.ask(script(TRIM_SCRIPT, [key], [HIGHEST_ENTRY_ID, ...declared]), z.unknown()),
      ),
    );
  const close = () =>
    withMasters((masters) =>
      allOf(
        masters.map(({ session }) =>
          seal(session, topic, { tierId, index: change.sinceIndex }, { isCut: false }),
        ),
      ),
    );
  return {
    open: () =>
      withMasters(async (masters) => {
        if (queues === change.to)
          return allOf(masters.map((master) => createGroups(topic, master, declared)));
        return checkDeclared(topic, masters, declared);
      }),
    close,
    // The route fence refuses only the SDK's outdated routes, so it stays.
    reopen: close,
    rest: () =>
      withMasters(async (masters, sessionOf) => {
        const delayed = await allOf(masters.map(({ session }) => hasDelayed(session, topic)));
        const survey = delayed.ok ? await surveyOf(topic, declared, sessionOf) : delayed;
        if (!survey.ok) return survey;
        const ofDelays =
          delayed.ok && delayed.value.includes(true)
            ? ['delayed messages for the old queues are not due yet']
            : [];
        return accepted({
          unfinished: survey.value.queues.flatMap(({ unfinished }) => unfinished),
          obstacles: [...obstaclesOf(topic, survey.value), ...ofDelays],
        });
      }),
    // Without order, a producer trusts its route for some seconds and does not check the fence.
    settleMs: task.topic.order ? 0 : 2 * ROUTE_TRUSTED_MS,
    closeDelayMs: 0,
    clear: () => withMasters((masters) => allOf(masters.map(trim))),
  };
}

export function sideOf(ports: Ports, task: HostedTask, queues: Topic['queues']): Side {
  const external = task.externals.find(({ key }) => key === queues[0]?.group);
  return external === undefined ? streamsSide(ports, queues, task) : externalSide(ports, external, task);
}
