/**
 * Brings a slave up to date with its master's topics, groups and consumer offsets, which it copies separately
 * from messages.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { RocketmqProbeAnswer } from '../../../core/leader/rocketmq-port.ts';
import { LIMITS } from '../../../core/primitives/limits.ts';
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import type { AdminConnection } from '../../../rocketmq/client/admin-connection.ts';
import { ADMIN_REQUEST } from '../../../rocketmq/wire/codes.ts';
import { askForEach, type Connect, readGroups, readOffsets, readTopics } from './requests.ts';
import { roleOf } from './role.ts';

export type CopyOrder = {
  readonly slaveAddress: string;
  readonly masterAddress: string;
  /** A topic whose permission the slave must have copied too, because the topic has just been closed or reopened. */
  readonly permissionOfTopic?: string;
};

const LOOK_EVERY_MS = 500;
/**
 * How long to wait for the slave to catch up. It is shorter than the node's timeout for this call, after which the node
 * would hold the election without the answer.
 */
const WAIT_MS = LIMITS.slaveCopyMs - 3_000;

/** The fields of the request that commits an offset. */
type Offset = {
  readonly topic: string;
  readonly consumerGroup: string;
  readonly queueId: string;
  readonly commitOffset: number;
};

/**
 * A broker's topic and group settings, and its consumer offsets. The keys of both maps are readable names, for messages
 * to operators.
 */
type Metadata = {
  readonly address: string;
  readonly settings: ReadonlyMap<string, string>;
  readonly offsets: ReadonlyMap<string, Offset>;
  /**
   * True if the broker's offsets include a `pullOffsetTable`. Slaves fail to parse that, and so never copy the offsets
   * of such a master (RocketMQ 5.5.0, apache/rocketmq 10284).
   */
  readonly hasPullOffsets: boolean;
  /** The topic whose permission is among `settings`. */
  readonly permissionOfTopic: string | undefined;
};

async function readMetadata(broker: AdminConnection, permissionOfTopic?: string): Promise<Result<Metadata>> {
  const [topics, groups, all] = await Promise.all([
    readTopics(broker),
    readGroups(broker),
    readOffsets(broker),
  ]);
  if (!topics.ok) return topics;
  if (!groups.ok) return groups;
  if (!all.ok) return all;
  const settings = new Map<string, string>();
  for (const [topic, { readQueueNums, writeQueueNums }] of topics.value)
    settings.set(`topic ${topic}`, `${readQueueNums}/${writeQueueNums}`);
  if (permissionOfTopic !== undefined)
    settings.set(
      `the permission of topic ${permissionOfTopic}`,
      String(topics.value.get(permissionOfTopic)?.perm),
    );
  for (const [group, { consumeEnable }] of groups.value)
    settings.set(`group ${group}`, String(consumeEnable));
  const offsets = new Map<string, Offset>();
  for (const [subscription, queues] of all.value.offsetTable) {
    const [topic = '', consumerGroup = ''] = subscription.split('@');
    // Brokers keep offsets of deleted topics and groups, and refuse to commit such ones.
    if (!topics.value.has(topic) || !groups.value.has(consumerGroup)) continue;
    for (const [queueId, commitOffset] of queues) {
      const offset = { topic, consumerGroup, queueId, commitOffset };
      offsets.set(`the offset of ${subscription} in queue ${queueId}`, offset);
    }
  }
  return accepted({
    address: broker.address,
    settings,
    offsets,
    permissionOfTopic,
    hasPullOffsets: all.value.pullOffsetTable !== undefined,
  });
}

/**
 * Returns the offsets to commit at the slave. The master is read again for that, because a slave may be ahead of an older
 * reading through normal traffic, or behind it through a rewind. A slave that is ahead of a later reading has missed a
 * rewind, or has kept offsets from its own time as master, and would make consumers skip messages.
 */
async function corrections(
  connect: Connect,
  wanted: Metadata,
  held: Metadata,
): Promise<(readonly [string, Offset])[]> {
  const differing = [...wanted.offsets].filter(
    ([name, { topic, consumerGroup, commitOffset }]) =>
      held.settings.has(`topic ${topic}`) &&
      held.settings.has(`group ${consumerGroup}`) &&
      held.offsets.get(name)?.commitOffset !== commitOffset,
  );
  if (differing.length === 0) return [];
  const later = await connect(wanted.address, readOffsets);
  return differing.flatMap(([name, offset]) => {
    const { topic, consumerGroup, queueId } = offset;
    const atSlave = held.offsets.get(name)?.commitOffset ?? -1;
    const atMaster = later.ok
      ? later.value.offsetTable.get(`${topic}@${consumerGroup}`)?.get(queueId)
      : undefined;
    // Without a later reading, the slave gets only an offset that it lacks. Consumers could otherwise begin at the end.
    if (atMaster === undefined) return atSlave === -1 ? [[name, offset] as const] : [];
    // Consumers keep reading meanwhile, so an offset between the two readings counts as copied.
    const isCopied = atSlave >= Math.min(offset.commitOffset, atMaster) && atSlave <= atMaster;
    return isCopied ? [] : [[name, { ...offset, commitOffset: atMaster }] as const];
  });
}

/** Gives the slave its master's offsets, and returns what it still lacks. */
async function catchUp(
  connect: Connect,
  slave: AdminConnection,
  wanted: Metadata,
): Promise<Result<readonly string[]>> {
  const held = await readMetadata(slave, wanted.permissionOfTopic);
  if (!held.ok) return held;
  const { settings } = held.value;
  const lacking = [...wanted.settings].flatMap(([name, value]) => (settings.get(name) === value ? [] : name));
  const commits = await corrections(connect, wanted, held.value);
  // If the slave has been elected meanwhile, its offsets are the valid ones, and those of the deposed master are stale.
  if (commits.length === 0 || (await roleOf(slave)) === 'master') return accepted(lacking);
  const committed = await askForEach(commits, ([, fields]) =>
    slave.ask({ code: ADMIN_REQUEST.updateConsumerOffset, fields }),
  );
  return accepted(committed.ok ? lacking : [...lacking, ...commits.map(([name]) => name)]);
}

/**
 * Copies offsets to slaves that cannot copy them themselves. Without them, a new master would let consumers
 * start at the end of their queues and skip the backlog, or would undo a rewind. It does not wait for the slaves,
 * because one that is down must not delay a change at the master.
 */
export async function copyOffsetsForSlaves(
  connect: Connect,
  master: AdminConnection,
  slaveAddresses: readonly string[],
): Promise<void> {
  const wanted = slaveAddresses.length === 0 ? null : await readMetadata(master);
  if (wanted?.ok !== true || !wanted.value.hasPullOffsets) return;
  for (const address of slaveAddresses)
    void connect(address, (slave) => catchUp(connect, slave, wanted.value));
}

/** Waits until the slave has what its master has now. */
export async function awaitCopy(
  connect: Connect,
  { slaveAddress, masterAddress, permissionOfTopic }: CopyOrder,
): Promise<RocketmqProbeAnswer> {
  const beganMs = performance.now();
  const wanted = await connect(masterAddress, (master) => readMetadata(master, permissionOfTopic));
  for (;;) {
    const lacking = wanted.ok
      ? await connect(slaveAddress, (slave) => catchUp(connect, slave, wanted.value))
      : wanted;
    const waitedMs = performance.now() - beganMs;
    if (!lacking.ok) return { kind: 'silent', waitedMs };
    const [first, ...others] = lacking.value;
    if (first === undefined) return { kind: 'acknowledged' };
    if (waitedMs >= WAIT_MS) {
      const more = others.length === 0 ? '' : ` and ${others.length} more`;
      return {
        kind: 'answeredError',
        code: 0,
        remark: `the slave at ${slaveAddress} has not copied ${first}${more} from its master`,
      };
    }
    await sleep(LOOK_EVERY_MS);
  }
}
