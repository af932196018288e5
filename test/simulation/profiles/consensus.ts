/**
 * Simulated clusters without brokers: consensus, the node's loop and the key-value configuration under every fault of the
 * world. First everything must stay safe; then all is healed, and within a bound there must be progress everywhere.
 */

import { consensusOracles } from '../oracles/consensus-oracles.ts';
import type { SimulatedNode } from '../world/simulated-node.ts';
import { Violation } from '../world/violation.ts';
import { World } from '../world/world.ts';
import { KeyValueClients } from './key-value-clients.ts';
import { drawPlan, type Plan } from './plan.ts';
import { planSchema } from './plan-schema.ts';
import type { LifeReport, OnNote, Profile } from './profile.ts';

/** Election timeouts within which a healed tier leads, commits and catches up. */
const TIMEOUTS_TO_PROGRESS = 20;

export function scheduleFaults(world: World, { faults }: Plan): void {
  for (const { atMs, afterElectionMs, fault } of faults)
    world.at(atMs, () => {
      if (afterElectionMs === null) world.perform(fault);
      else world.performAfterElection(afterElectionMs, fault);
    });
}

async function live(plan: Plan, onNote?: OnNote): Promise<LifeReport> {
  const world = new World({
    seed: plan.seed,
    size: plan.size,
    timing: plan.timing,
    tickIntervalMs: plan.tickIntervalMs,
    weather: plan.weather,
    oracles: consensusOracles(plan.timing.electionTimeoutMs),
    areNodesMarked: plan.faults.some(({ fault }) => ['loseDisk', 'olderCopy'].includes(fault.kind)),
    ...(onNote === undefined ? {} : { onNote }),
  });
  const clients = new KeyValueClients(world, plan.clients);
  clients.start();
  scheduleFaults(world, plan);
  await world.run(plan.faultsMs);
  clients.stop();
  world.heal();
  await demandProgress(world, clients);
  clients.judge();
  for (const oracle of world.judge.oracles) oracle.ended?.();
  return {
    steps: world.steps,
    fingerprint: world.fingerprint,
    counts: { ...world.counts, ...world.judge.counts },
  };
}

/** Demands that all of `nodes` serve a write and a read, and catch up. */
export async function demandProgress(
  world: World,
  clients: KeyValueClients,
  nodes: readonly SimulatedNode[] = world.nodes,
): Promise<void> {
  const boundMs = TIMEOUTS_TO_PROGRESS * world.options.timing.electionTimeoutMs;
  let served = 0;
  for (const node of nodes)
    clients.insist(node, () => {
      served += 1;
    });
  const areLevel = (): boolean =>
    nodes.every((node) => node.loop().state().appliedIndex === world.judge.decided.at(-1)?.index);
  const isDone = (): boolean =>
    served === nodes.length && world.nodes.every(({ unanswered }) => unanswered === 0) && areLevel();
  if (await world.runUntil(isDone, boundMs)) return;
  const standing = nodes.map((node) =>
    JSON.stringify({ ...node.status(), unanswered: node.unanswered, writes: node.writer.isWriting }),
  );
  throw new Violation(
    'a healed tier makes progress',
    `${served} of ${nodes.length} nodes serve after ${boundMs} ms; ${standing.join(' ')}`,
  );
}

export const consensus: Profile = {
  name: 'consensus',
  mustHappen: {
    decided: 30,
    leaders: 1.5,
    set: 20,
    read: 20,
    remove: 4,
    snapshots: 4,
    restores: 0.2,
    snapshotsStaged: 1,
    crashes: 0.8,
    crashesInBatch: 0.3,
    fatalDisks: 0.1,
    cut: 0.8,
    pause: 0.8,
    pausesAfterStep: 0.3,
    stallsNoticed: 0.3,
    slowDisk: 0.5,
    weather: 0.3,
    wallJump: 0.3,
    drift: 3,
    leadersOutlived: 0.5,
    supportersHeard: 2,
    votesGiven: 2,
    handOver: 0.4,
    loseDisk: 0.15,
    letInAgain: 0.15,
    slowWay: 0.3,
    askedWithoutEffect: 0.01,
    answersOfAnEarlierTerm: 0.2,
    behindForLong: 20,
    suspend: 0.05,
    restore: 0.05,
    flood: 0.01,
    otherConfiguration: 0.03,
    olderCopiesPutIn: 0.01,
    replacementsDecided: 0.15,
    refusedStarts: 0.02,
    looksWithoutEffect: 0.5,
    clientsInTheDark: 5,
    notLeader: 0.5,
  },
  prepare(seed) {
    const plan = drawPlan(seed);
    return { plan, live: (onNote) => live(plan, onNote) };
  },
  resume(written) {
    const plan = planSchema.parse(written);
    return { plan, live: (onNote) => live(plan, onNote) };
  },
};
