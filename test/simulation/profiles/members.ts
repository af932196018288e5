/**
 * Tiers whose members change under the faults of consensus. Some runs also recover one node from its disk as it was when
 * the faults ended, as if all others were lost, and grow that tier again.
 */
import { z } from 'zod';
import { planRecovery } from '../../../src/backup/recovery.ts';
import { nodeName } from '../../../src/core/primitives/identifiers.ts';
import { consensusOracles } from '../oracles/consensus-oracles.ts';
import { keyValueCommandOf } from '../oracles/entries.ts';
import { memberChanges } from '../oracles/member-changes.ts';
import { STANDINGS } from '../world/places.ts';
import { SimulatedDisk } from '../world/simulated-disk.ts';
import type { SimulatedNode } from '../world/simulated-node.ts';
import { streamsOf } from '../world/streams.ts';
import { demand } from '../world/violation.ts';
import { World } from '../world/world.ts';
import { demandProgress, scheduleFaults } from './consensus.ts';
import { Dice, ELECTION_TIMEOUT_MS, whole } from './dice.ts';
import { KeyValueClients } from './key-value-clients.ts';
import { MemberOperator } from './member-operator.ts';
import { drawPlan } from './plan.ts';
import { planSchema } from './plan-schema.ts';
import type { LifeReport, OnNote, Profile } from './profile.ts';

const nameSchema = z.string().transform(nodeName);
const membersPlanSchema = planSchema.extend({
  founders: z.array(nameSchema),
  /** The longest pause between two requests of the operator. */
  thinkMs: z.number().positive(),
  survivor: nameSchema.nullable(),
});
type MembersPlan = z.output<typeof membersPlanSchema>;

const SETTLES_WITHIN_MS = 40 * ELECTION_TIMEOUT_MS;
const RECOVERY_WALL_MS = Date.UTC(2030, 0, 1);
/** These faults wait until all five machines are whole members. `member replace` loses disks here instead. */
const LEFT_OUT: readonly string[] = ['loseDisk', 'olderCopy', 'otherConfiguration'];

function drawMembersPlan(seed: number): MembersPlan {
  const dice = new Dice(streamsOf(seed)('members'));
  const [a1, , b1, , witness] = STANDINGS[5];
  const founders = dice.pick([[a1], [a1, b1, witness], [a1, b1, witness], STANDINGS[5]]);
  const plan = drawPlan(seed, 5);
  return membersPlanSchema.parse({
    ...plan,
    timing: { ...plan.timing, isWitnessLast: dice.chance(0.5) },
    clients: { ...plan.clients, clients: 2 },
    faults: plan.faults.filter(({ fault }) => !LEFT_OUT.includes(fault.kind)),
    founders: founders.map(({ node }) => node),
    thinkMs: whole(dice.between(0.05, 1) * ELECTION_TIMEOUT_MS),
    survivor: dice.chance(0.1) ? dice.pick(STANDINGS[5]).node : null,
  });
}

async function demandSettled(world: World, operator: MemberOperator): Promise<void> {
  const isSettled = await world.runUntil(() => operator.isSettled(), SETTLES_WITHIN_MS);
  const states = (): string[] => operator.members().map((node) => JSON.stringify(node.status()));
  demand(
    isSettled,
    'every member of a healed tier votes',
    () => `${JSON.stringify(world.judge.members.at())} ${states()}`,
  );
}

/** The key-values after all entries on the disk. Those behind its snapshot are taken from what was decided. */
function keyValuesOn(disk: SimulatedDisk, { judge }: World): Map<string, string> {
  const values = new Map<string, string>();
  for (const entry of [...judge.decided.slice(0, disk.snapshotIndex), ...disk.read().entries]) {
    const command = keyValueCommandOf(entry);
    if (command?.type === 'keyValue.set') values.set(command.key, command.value);
    else if (command !== null) values.delete(command.key);
  }
  return values;
}

/** `lost` has gone on after the survivor's disk was copied, as lost nodes may have. */
async function recover(
  plan: MembersPlan,
  lost: World,
  { name }: SimulatedNode,
  held: SimulatedDisk,
): Promise<void> {
  const configured = { httpUrl: `http://${name}:1`, addresses: { peer: `${name}:1` } };
  const terms = { self: name, configured, newTierId: 'recovered', wallMs: RECOVERY_WALL_MS, epoch: null };
  const recovery = planRecovery(held.read(), terms);
  if (!recovery.ok) return;
  const { snapshot, epoch } = recovery.value;
  const disk = new SimulatedDisk();
  const hardState = { term: snapshot.term, votedFor: null, commitIndex: snapshot.index };
  disk.write({ hardState, snapshot, truncateFrom: null, entries: [], compactBelow: null });
  const { seed, size, timing, tickIntervalMs } = plan;
  const world = new World({
    seed,
    size,
    timing,
    tickIntervalMs,
    founders: [name],
    disk,
    oracles: [],
    areNodesMarked: true,
  });
  const operator = new MemberOperator(world);
  for (const other of world.nodes.filter((node) => node.name !== name).slice(0, 2)) {
    for (let tries = 0; !operator.members().includes(other); tries += 1) {
      demand(tries < 100, 'a recovered tier grows again', () => `${other.name} is not added`);
      operator.ask('add', other.name);
      await world.run(ELECTION_TIMEOUT_MS / 10);
    }
    await demandSettled(world, operator);
  }
  const expected = JSON.stringify([...keyValuesOn(held, lost)].sort());
  for (const node of operator.members()) {
    const values = JSON.stringify([...node.loop().state().keyValues].sort());
    demand(
      values === expected,
      'a recovery keeps all that the survivor held',
      () => `${values}, not ${expected}`,
    );
    for (const former of lost.nodes.filter(({ isRunning }) => isRunning))
      demand(
        node.status().term > former.status().term && epoch > former.loop().state().restoredEpoch,
        'no term or epoch goes back',
        () =>
          `${node.name} is in term ${node.status().term}, and ${former.name} was in ${former.status().term}`,
      );
  }
  lost.count('recoveries');
}

async function live(plan: MembersPlan, onNote?: OnNote): Promise<LifeReport> {
  const { seed, size, founders, timing, tickIntervalMs, weather } = plan;
  const oracles = [memberChanges(), ...consensusOracles(timing.electionTimeoutMs)];
  const world = new World({
    seed,
    size,
    founders,
    timing,
    tickIntervalMs,
    weather,
    oracles,
    areNodesMarked: true,
    ...(onNote === undefined ? {} : { onNote }),
  });
  const clients = new KeyValueClients(world, plan.clients);
  const operator = new MemberOperator(world);
  clients.start();
  operator.changeAtRandom(plan.thinkMs);
  scheduleFaults(world, plan);
  await world.run(plan.faultsMs);
  const survivor = plan.survivor === null ? null : world.node(plan.survivor);
  const held = survivor?.disk.copy();
  clients.stop();
  world.heal();
  // A request that was delayed may still change the members.
  await world.runUntil(() => world.changesUnderWay === 0, SETTLES_WITHIN_MS);
  await demandSettled(world, operator);
  await demandProgress(world, clients, operator.members());
  clients.judge();
  for (const oracle of oracles) oracle.ended?.();
  if (survivor && held) await recover(plan, world, survivor, held);
  return {
    steps: world.steps,
    fingerprint: world.fingerprint,
    counts: { ...world.counts, ...world.judge.counts },
  };
}

export const members: Profile = {
  name: 'members',
  mustHappen: {
    changesDecided: 2,
    promotions: 0.7,
    'member.add': 0.3,
    'member.remove': 0.3,
    'member.replace': 0.3,
    'member.update': 0.1,
    'member.majorityAtRisk': 0.1,
    electedAfterChange: 0.5,
    staleCandidatesMet: 0.05,
    restores: 0.3,
    recoveries: 0.02,
  },
  prepare(seed) {
    const plan = drawMembersPlan(seed);
    return { plan, live: (onNote) => live(plan, onNote) };
  },
  resume(written) {
    const plan = membersPlanSchema.parse(written);
    return { plan, live: (onNote) => live(plan, onNote) };
  },
};
