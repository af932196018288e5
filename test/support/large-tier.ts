/**
 * Commands that make a large tier: broker groups of three self-registering replicas, each of which reigns as if it had
 * been adopted, and topics that are spread over them. They are written into the logs of real nodes, which is far quicker
 * than declaring each.
 */

import { z } from 'zod';
import {
  clusterName,
  epoch,
  groupKey,
  groupName,
  incarnation,
  lineage,
  nodeName,
  replicaId,
  siteName,
  topicName,
} from '../../src/core/primitives/identifiers.ts';
import type { Command } from '../../src/core/state/command.ts';
import { encodeCommand } from '../../src/core/state/command-codec.ts';
import type { BrokerGroup } from '../../src/core/state/state.ts';
import { openDiskLog } from '../../src/platform/disk-log/disk-log.ts';
import { eventually } from './eventually.ts';
import type { Tier, TierNode } from './tier.ts';

export const REPLICAS_PER_GROUP = 3;
const GROUPS_PER_TOPIC = 2;
const MAIN = clusterName('default');
const IDCS = [siteName('idc-a'), siteName('idc-b')] as const;

type Settings = Partial<Pick<BrokerGroup, 'onShortage' | 'detectionMs'>>;

export const nameOfGroup = (position: number) => groupName(`orders-${String(position).padStart(4, '0')}`);

function addGroup(position: number, settings: Settings): Command {
  const name = nameOfGroup(position);
  return {
    type: 'group.add',
    key: groupKey(MAIN, name),
    cluster: MAIN,
    name,
    kind: 'http',
    watchOnly: false,
    capabilities: { canRevoke: true, syncSetAuthor: 'pollux' },
    replicas: Array.from({ length: REPLICAS_PER_GROUP }, (_, replica) => {
      const address = `127.0.0.1:${10_000 + position * REPLICAS_PER_GROUP + replica}`;
      return {
        id: replicaId(`${name}-${replica + 1}`),
        site: IDCS[(position + replica) % IDCS.length] ?? IDCS[0],
        endpoints: { client: address, replication: address, announced: null },
        priority: 100,
      };
    }),
    preferredMaster: null,
    policy: 'cross-idc',
    onShortage: 'block',
    timeFenceSeconds: 3,
    detectionMs: 1_000,
    cooldownMs: 60_000,
    ...settings,
    owner: 'benchmark',
    labels: {},
    recordId: `benchmark-${position}`,
    by: 'benchmark',
    wallMs: 0,
  };
}

/** The first epoch, begun as an adoption would: the first replica is the master, the others its sync set. */
function epochRecordOf(position: number): Command[] {
  const name = nameOfGroup(position);
  const key = groupKey(MAIN, name);
  const processOf = (replica: number) => ({
    replica: replicaId(`${name}-${replica}`),
    incarnation: incarnation(`run-${name}-${replica}`),
  });
  const members = [2, 3].map((replica) => ({ ...processOf(replica), caughtUp: true }));
  const master = processOf(1);
  return [
    {
      type: 'group.promote',
      key,
      epoch: epoch(1),
      candidate: master.replica,
      incarnation: master.incarnation,
      cut: 0n,
      cutLineage: lineage(`before-${name}`),
      cutEpoch: null,
      branches: [],
      members,
      rule: { kind: 'anyOf', k: 2 },
      degraded: false,
      candidates: [],
      predictedLossBytes: 0n,
      incarnations: [1, 2, 3].map(processOf),
      wallMs: 0,
    },
    {
      type: 'group.activate',
      key,
      epoch: epoch(1),
      lineage: lineage(`stream-${name}`),
      reinstated: false,
      wallMs: 0,
    },
  ];
}

const addTopic = (position: number, groups: number): Command => ({
  type: 'topic.add',
  topic: {
    cluster: MAIN,
    name: topicName(`topic-${String(position).padStart(5, '0')}`),
    queues: Array.from({ length: GROUPS_PER_TOPIC }, (_, nth) => ({
      group: groupKey(MAIN, nameOfGroup((position * GROUPS_PER_TOPIC + nth) % groups)),
      readQueues: 8,
      writeQueues: 8,
    })),
    permission: 'readWrite',
    order: false,
    near: 'prefer',
    attributes: {},
    source: 'declared',
    owner: 'benchmark',
    labels: {},
  },
});

export const largeTier = (groups: number, topics: number, settings: Settings = {}): readonly Command[] => [
  ...Array.from({ length: groups }, (_, position) => [
    addGroup(position, settings),
    ...epochRecordOf(position),
  ]).flat(),
  ...Array.from({ length: topics }, (_, position) => addTopic(position, groups)),
];

const ENTRIES_PER_BATCH = 1_000;
const statusPage = z.object({ node: z.object({ lastIndex: z.int(), appliedIndex: z.int() }) });

/** Appends the commands to the log of a node that is down. */
async function writeInto(node: TierNode, commands: readonly Command[]): Promise<void> {
  const log = await openDiskLog({ directory: node.dataDirectory, node: nodeName(node.name) });
  const { hardState, snapshot, entries } = await log.load();
  const last = entries.at(-1) ?? snapshot;
  if (last === null || last === undefined) throw new Error(`the log of ${node.name} is empty`);
  for (let from = 0; from < commands.length; from += ENTRIES_PER_BATCH) {
    const appended = commands.slice(from, from + ENTRIES_PER_BATCH).map((command, position) => ({
      index: last.index + 1 + from + position,
      term: last.term,
      kind: 'command' as const,
      data: encodeCommand(command),
    }));
    const batch = { hardState, snapshot: null, truncateFrom: null, entries: appended, compactBelow: null };
    await log.persist(batch);
  }
  await log.close();
}

const statuses = (tier: Tier) =>
  Promise.all(
    tier.nodes.map(
      async (node) => statusPage.parse((await tier.call('GET', '/v1/status', undefined, node)).body).node,
    ),
  );

/** With equal logs, each of them stopped. */
async function stopAll(tier: Tier): Promise<number> {
  const lastIndex = await eventually('all nodes hold the same log', async () => {
    const all = await statuses(tier);
    const [first] = all;
    return all.every((one) => one.lastIndex === first?.lastIndex) ? first?.lastIndex : null;
  });
  await Promise.all(tier.nodes.map((node) => node.kill()));
  return lastIndex ?? 0;
}

/** Kills the nodes, appends the commands to their logs as if they had been committed, and starts them again. */
export async function commitOffline(tier: Tier, commands: readonly Command[]): Promise<void> {
  const lastIndex = await stopAll(tier);
  for (const node of tier.nodes) await writeInto(node, commands);
  await Promise.all(tier.nodes.map((node) => node.start()));
  await eventually('every node has applied all of it', async () =>
    (await statuses(tier)).every(({ appliedIndex }) => appliedIndex >= lastIndex + commands.length),
  );
}
