/**
 * One life of a simulated broker set, under faults drawn from a seed. Brokers die, hang and restart, links and IDCs are
 * cut, leaders crash, producers pause, and operators move the master. Then everything is repaired, and the set has to
 * become whole and take writes.
 */
import assert from 'node:assert/strict';
import { seededRandom } from '../../../../src/core/primitives/seeded-random.ts';
import { CLUSTER, NAME } from './broker-signs.ts';
import { type BrokerTier, IDC_A, IDC_B, NODES } from './broker-tier.ts';

const FAULTS_MS = 40_000;
/** Many cuts outlast the short timeout, and none outlasts the long one. */
const KERNEL_TIMEOUTS_MS = [3_000, 6_000, 900_000];
const SLAVE_DROPPED_MS = 6_000;

type Picker = <Value>(from: readonly Value[]) => Value;
export type Fault = (world: BrokerTier, pick: Picker) => unknown;

const masterOf = (world: BrokerTier) => world.broker(world.set.master ?? 1);

/** An operator asks for a move, and does not wait for the answer. */
const move: Fault = ({ tier, brokers }, pick) => {
  const node = tier.leader();
  if (node === null) return;
  const name = { cluster: CLUSTER, name: NAME, brokerId: pick(brokers).id };
  const request = { kind: 'electMaster', ...name, designated: true, unsafe: false, by: 'eve' } as const;
  tier.request(node, { type: 'brokerSet', request });
};

const crashLeader: Fault = (world, pick) => {
  const node = world.tier.leader();
  if (node === null) return;
  world.tier.crash(node);
  world.run(pick([100, 1_000, 3_000]));
  world.tier.start(node);
};

const restartMasterAtOnce: Fault = (world) => {
  const master = masterOf(world);
  world.kill(master.id);
  master.restart();
};

/** The producers return just when the master of an epoch without messages is cut off. */
const cutAfterIdleMove: Fault = (world, pick) => {
  world.isIdle = true;
  move(world, pick);
  world.run(pick([2_000, 7_000]));
  world.cutSite(masterOf(world).site);
  world.isIdle = false;
};

export function repair(world: BrokerTier): void {
  world.heal();
  for (const broker of world.brokers) {
    if (broker.state === 'down') broker.restart();
    broker.state = 'up';
  }
}

function freeze(world: BrokerTier, id: number): void {
  if (world.broker(id).state === 'up') world.broker(id).state = 'silent';
}

/** A slave hangs until the nodes can have dropped it. Among random faults, another one usually comes first. */
export function silenceSlave(world: BrokerTier, seed: number): void {
  const slaves = world.brokers.filter(({ id }) => id !== world.set.master);
  freeze(world, slaves[seed % slaves.length]?.id ?? assert.fail());
  world.run(SLAVE_DROPPED_MS);
}

/** The master's host is cut off from all nodes, for a moment or until the next repair. Its slaves still reach it. */
const loseMasterHost: Fault = (world, pick) => {
  const { unreachableFrom } = masterOf(world);
  for (const node of NODES) unreachableFrom.add(node);
  const forMs = pick([400, 700, 900, Infinity]);
  if (forMs === Infinity) return;
  world.run(forMs);
  unreachableFrom.clear();
};

/** Another fault hits the handover at one of its steps. */
const terminateMaster: Fault = (world, pick) => {
  world.terminate(masterOf(world).id);
  if (pick([true, false])) return;
  world.run(pick([0, 100]));
  pick(FAULTS)(world, pick);
};

/** The faults that matter only to brokers with `handsOver`. */
export const HANDOVER_FAULTS: readonly Fault[] = [
  (world, pick) => world.terminate(pick(world.brokers).id),
  (world) => world.brokers.map(({ id }) => world.terminate(id)),
  terminateMaster,
  terminateMaster,
  loseMasterHost,
  loseMasterHost,
];

const FAULTS: readonly Fault[] = [
  (world, pick) => world.kill(pick(world.brokers).id),
  (world) => world.kill(masterOf(world).id),
  (world, pick) => freeze(world, pick(world.brokers).id),
  (world) => freeze(world, masterOf(world).id),
  (world, pick) => world.cutSite(pick([IDC_A, IDC_B])),
  (world) => world.cutLink(),
  (world, pick) => pick(world.brokers).unreachableFrom.add(pick(NODES)),
  (world, pick) => world.hangUp(pick(world.brokers).id, [pick(NODES)]),
  (world, pick) => Object.assign(pick(world.brokers), { upstream: null }),
  ({ tier }, pick) => tier.input(tier.leader() ?? pick(NODES), { kind: 'handOver' }),
  (world) => Object.assign(world, { loss: 0.2 }),
  (world) => Object.assign(world, { isIdle: !world.isIdle }),
  crashLeader,
  restartMasterAtOnce,
  cutAfterIdleMove,
  move,
  move,
];

/** The share of the actions that repair everything. Without many repairs, a set spends its life without a master. */
const REPAIR_SHARE = 0.25;

/** Returns how many brokers an operator had to start with an empty log. */
export function live(world: BrokerTier, seed: number, moreFaults: readonly Fault[] = []): number {
  const random = seededRandom(seed);
  const pick: Picker = (from) => from[random.integer(0, from.length)] ?? assert.fail();
  world.kernelTimeoutMs = pick(KERNEL_TIMEOUTS_MS);
  const endMs = world.tier.now.monotonicMs + FAULTS_MS;
  while (world.tier.now.monotonicMs < endMs) {
    if (random.next() < REPAIR_SHARE) repair(world);
    else pick([...FAULTS, ...moreFaults])(world, pick);
    world.run(random.integer(50, 6_000));
  }
  return comeToRest(world);
}

function comeToRest(world: BrokerTier): number {
  repair(world);
  world.isIdle = false;
  const emptied = new Set<number>();
  const isAtRest = (): boolean => {
    for (const { id, fork } of world.set.brokers.values()) {
      if (fork?.verdict !== 'diverged' || emptied.has(id)) continue;
      emptied.add(id);
      world.restartEmpty(id);
    }
    for (const broker of world.brokers) if (broker.state === 'down') broker.restart();
    if (world.brokers.some(({ stoppingMs }) => stoppingMs !== null)) return false;
    if (world.tier.leader() === null || !world.isWhole()) return false;
    return world.acknowledged.has(world.currentMaster.log.at(-1) ?? '');
  };
  // The set can look whole until the brokers have acted on the repair.
  world.run(200);
  world.until(isAtRest, 'at rest', 90_000);
  assert.equal(world.masters().length, 1);
  return emptied.size;
}
