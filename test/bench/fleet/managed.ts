/** Three nodes with the product's own timing, which manage many groups. Everything goes through the public API. */
import pLimit from 'p-limit';
import type { GroupDetail } from '../../../src/contract/groups.ts';
import { must } from '../../../src/core/primitives/assert.ts';
import { AdminClient } from '../../../src/sdk/admin-client.ts';
import { ANSWER_TIMEOUT_MS, eventually } from '../../support/eventually.ts';
import { isWhole, QUEUES_PER_GROUP, taken } from '../../support/ground.ts';
import { logLinesOf } from '../../support/node-output.ts';
import { startTier, type Tier, type TierNode, type TierOptions } from '../../support/tier.ts';
import { addOnce } from '../add-once.ts';
import type { Progress } from '../benchmark.ts';
import { concurrently, type Group, positions } from './servers.ts';

/** These keep the leader busy. More would only run into their time limit, and be repeated. */
const PREFLIGHTS_AT_ONCE = 8;
const GROUPS_PER_PROGRESS_LINE = 200;
const ORDER_AGAIN_MS = 5_000;

export type Managed = { readonly tier: Tier; readonly admin: AdminClient };

export const adminAt = (tier: Tier, nodes: readonly TierNode[]): AdminClient =>
  new AdminClient({
    nodes: nodes.map(({ httpUrl }) => httpUrl),
    token: tier.token,
    timeoutMs: ANSWER_TIMEOUT_MS,
  });

/** The group, as soon as a node that is not stale shows it as wanted. */
export const groupWhen = (
  admin: AdminClient,
  name: string,
  state: string,
  isWanted: (detail: GroupDetail) => boolean,
  timeoutMs?: number,
): Promise<GroupDetail> =>
  eventually(
    `${name} ${state}`,
    async () => {
      const detail = taken(await admin.call('groupGet', { parameters: { group: name } }), `group ${name}`);
      return !detail.stale && isWanted(detail) ? detail : null;
    },
    timeoutMs,
  );

export const wholeGroup = (admin: AdminClient, { name }: Group): Promise<GroupDetail> =>
  groupWhen(admin, name, 'is whole', isWhole);

function declare(admin: AdminClient, { name, first, servers }: Group): Promise<void> {
  const body = {
    name,
    replicas: servers.map(({ id, site, address }) => ({ id, site, endpoints: { client: address } })),
    preferredMaster: first.id,
    policy: 'cross-idc',
    onShortage: 'degrade',
    // One master is killed several times a minute.
    cooldownMs: 0,
  } as const;
  return addOnce(
    `group add ${name}`,
    () => admin.call('groupAdd', { body }),
    () => admin.call('groupGet', { parameters: { group: name } }),
  );
}

/** Resolves when every group is whole. Close `tier` afterwards. */
export async function startManaged(
  groups: readonly Group[],
  progress: Progress,
  options: Pick<TierOptions, 'machineFor' | 'timing'> = {},
): Promise<Managed> {
  const tier = await startTier({ timing: 'default', ...options });
  progress(
    `nodes ${tier.nodes.map((node) => `${node.name} pid ${node.pid()}`).join(', ')}; logs in ${tier.directory}`,
  );
  const admin = adminAt(tier, tier.nodes);
  let declared = 0;
  await pLimit(PREFLIGHTS_AT_ONCE).map(groups, async (group) => {
    await declare(admin, group);
    declared += 1;
    if (declared % GROUPS_PER_PROGRESS_LINE === 0)
      progress(`${declared} of ${groups.length} groups are declared`);
  });
  // One after the other, so that only one request at a time polls the nodes.
  for (const group of groups) await wholeGroup(admin, group);
  return { tier, admin };
}

/** Spreads `count` topics over the groups. The first topic of a group has the group's name. */
export async function declareTopics(
  admin: AdminClient,
  groups: readonly Group[],
  count: number,
): Promise<void> {
  await concurrently(positions(count), (position) => {
    const group = must(groups[position % groups.length], 'topics have a group').name;
    const name = position < groups.length ? group : `topic-${position + 1}`;
    const queues = [{ group, readQueues: QUEUES_PER_GROUP, writeQueues: QUEUES_PER_GROUP }];
    return addOnce(
      `topic add ${name}`,
      () => admin.call('topicAdd', { body: { name, queues } }),
      () => admin.call('topicGet', { parameters: { topic: name } }),
    );
  });
}

/** Makes the group's first server its master again, and waits until the group is whole. */
export async function moveBack(admin: AdminClient, group: Group): Promise<void> {
  const { name, first } = group;
  let orderedMs = Number.NEGATIVE_INFINITY;
  await eventually(`${name} has the master ${first.id}`, async () => {
    if ((await wholeGroup(admin, group)).master?.replica === first.id) return true;
    // On a busy machine the tier may refuse a move, or abandon it.
    if (performance.now() - orderedMs < ORDER_AGAIN_MS) return false;
    orderedMs = performance.now();
    await admin.call('switchover', { parameters: { group: name }, body: { to: first.id } });
    return false;
  });
}

/** The log events that a tier with healthy servers has no reason for. */
const DISTURBANCES = {
  suspicions: /"master\.suspected"/,
  syncSetChanges: /"syncSet\.changing"/,
  alerts: /"alert\.raised"/,
  elections: /"leadership\.taken"/,
} as const;

/** Returns a function that gives the log lines of each kind of disturbance since this call, from all nodes. */
export function watchDisturbances({ nodes }: Tier): () => ReadonlyMap<string, readonly string[]> {
  const kinds = Object.entries(DISTURBANCES).map(([kind, event]) => ({
    kind,
    event,
    before: nodes.map((node) => logLinesOf(node, event).length),
  }));
  return () =>
    new Map(
      kinds.map(({ kind, event, before }) => [
        kind,
        nodes.flatMap((node, nth) => logLinesOf(node, event).slice(before[nth])),
      ]),
    );
}
