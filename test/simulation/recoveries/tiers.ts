/** Makes further tiers in a world, with the production code of `member recover` and `tier restore`. */
import type { Backup } from '../../../src/backup/backup-file.ts';
import { planRecovery } from '../../../src/backup/recovery.ts';
import { planRestore } from '../../../src/backup/restore-plan.ts';
import type { ClientRequest } from '../../../src/core/leader/requests.ts';
import { must } from '../../../src/core/primitives/assert.ts';
import { term } from '../../../src/core/primitives/identifiers.ts';
import { finish } from '../../../src/core/primitives/steps.ts';
import type { RaftSnapshot } from '../../../src/core/raft/types.ts';
import { createMetadata } from '../../../src/core/state/apply.ts';
import { restoreSnapshot, writeSnapshot } from '../../../src/core/state/snapshot.ts';
import { FEATURE_LEVEL } from '../../../src/core/state/state-parts.ts';
import { rankOf } from '../../../src/core/state/tier/succession.ts';
import { SimulatedDisk } from '../world/simulated-disk.ts';
import type { SimulatedNode } from '../world/simulated-node.ts';
import { demand } from '../world/violation.ts';
import type { World } from '../world/world.ts';

const ANSWER_MS = 200;
const ACCEPTED_WITHIN_MS = 30_000;
const DIAL_EVERY_MS = 1_000;
/** The restored epoch at the start of a run. It then follows the world's seconds, as a real one follows the clock. */
const FIRST_EPOCH = 60_000_000;

const epochOf = ({ nowMs }: World): number => FIRST_EPOCH + Math.floor(nowMs / 1_000);
const addressesOf = ({ name }: SimulatedNode) => ({
  httpUrl: `http://${name}:1`,
  addresses: { peer: `${name}:1` },
});

export function areOfTwoTiers(
  { directory: one }: SimulatedNode,
  { directory: other }: SimulatedNode,
): boolean {
  return one.tierId !== null && other.tierId !== null && one.tierId !== other.tierId;
}

/** Each node keeps dialling the members of its tier, and learns the rank of another tier that answers there. */
export function keepDialling(world: World): void {
  for (const node of world.nodes.filter(({ isRunning }) => isRunning))
    for (const name of node.loop().state().members.keys()) {
      const peer = world.node(name);
      if (!peer.isRunning || !areOfTwoTiers(node, peer) || !world.network.joins(node.name, name)) continue;
      node.input(name, {
        kind: 'otherTier',
        node: name,
        rank: must(rankOf(peer.loop().state()), 'it has a tier'),
      });
    }
  world.at(DIAL_EVERY_MS, () => keepDialling(world));
}

/** Repeats an operator's request at one node until it is accepted. */
export async function order(world: World, node: SimulatedNode, request: ClientRequest): Promise<void> {
  const untilMs = world.nowMs + ACCEPTED_WITHIN_MS;
  let refusal: string | null = '';
  while (refusal !== null) {
    demand(world.nowMs < untilMs, 'the commands of the guide work', () => `${request.type}: ${refusal}`);
    let isAnswered = false;
    node.request(request, (reply) => {
      isAnswered = true;
      refusal = reply?.ok === true ? null : (reply?.refusal.message ?? 'no answer');
    });
    await world.runUntil(() => isAnswered, ACCEPTED_WITHIN_MS);
    await world.run(ANSWER_MS);
  }
}

export function backupOf(node: SimulatedNode): Backup {
  const state = restoreSnapshot(finish(writeSnapshot(node.loop().state(), 0)));
  const takenAt = new Date(node.clock.now().wallMs).toISOString();
  const header = { tierId: state.tierId ?? '', node: node.name, release: '', index: state.appliedIndex };
  return { header: { ...header, takenAt, stale: false }, state };
}

function startFrom(node: SimulatedNode, tierId: string, snapshot: RaftSnapshot): void {
  const disk = new SimulatedDisk();
  const hardState = { term: snapshot.term, votedFor: null, commitIndex: snapshot.index };
  disk.write({ hardState, snapshot, truncateFrom: null, entries: [], compactBelow: null });
  node.refound(disk);
  node.directory.tierId = tierId;
  node.start();
}

export function recover(world: World, node: SimulatedNode, newTierId: string): void {
  const wallMs = Math.round(node.clock.now().wallMs);
  const terms = { self: node.name, configured: addressesOf(node), newTierId, wallMs, epoch: epochOf(world) };
  const recovery = planRecovery(node.disk.read(), terms);
  demand(recovery.ok, 'the last node can be recovered', () => JSON.stringify(recovery));
  startFrom(node, newTierId, recovery.value.snapshot);
}

export async function restore(
  world: World,
  node: SimulatedNode,
  tierId: string,
  backup: Backup,
): Promise<void> {
  const { name, site } = node;
  const empty = {
    ...createMetadata(),
    tierId,
    sites: backup.state.sites,
    featureLevel: FEATURE_LEVEL,
    members: new Map([[name, { name, site, ...addressesOf(node), sinceIndex: 0 }]]),
    appliedIndex: 1,
    appliedTerm: term(1),
  };
  startFrom(node, tierId, { index: 1, term: 1, data: finish(writeSnapshot(empty, 0)) });
  const plan = planRestore(backup, backupOf(node), { overwrite: false, topics: [], epoch: epochOf(world) });
  demand(plan.ok, 'a backup can be restored', () => JSON.stringify(plan));
  const takeover = must(plan.value.takeover, 'a new tier takes over');
  await order(world, node, { type: 'propose', command: takeover.command });
  await world.runUntil(() => node.leads && node.status().term > takeover.term, ACCEPTED_WITHIN_MS);
  for (const { command } of plan.value.steps)
    if (command !== null) await order(world, node, { type: 'propose', command });
}
