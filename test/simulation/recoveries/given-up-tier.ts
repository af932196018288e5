/** A run in which a rehearsal or a recovery takes servers during a cut, and is then given up. Production has to go on. */
import { SITES } from '../world/places.ts';
import type { SimulatedNode } from '../world/simulated-node.ts';
import { holds, type JudgedGroup } from './judged-group.ts';
import type { GivenUpPlan } from './recovery-plan.ts';
import { FOUNDERS, IN_IDC_A, REHEARSING, type Scene, STAYS_MS, SURVIVOR } from './scene.ts';
import { backupOf, order, recover, restore } from './tiers.ts';

const TIER_ID = 'given-up';
/** Longer than a server stays reserved for the tier that has last probed it. */
const CUT_MS = 13_000;

export class GivenUpTier {
  readonly #scene: Scene;
  readonly #plan: GivenUpPlan;
  readonly #production: SimulatedNode;
  readonly #other: SimulatedNode;
  /** Whether production could reach a node or a server of the other tier while that tier ran. */
  #couldBeMet = false;

  constructor(scene: Scene, plan: GivenUpPlan) {
    this.#scene = scene;
    this.#plan = plan;
    this.#production = scene.world.node(IN_IDC_A);
    this.#other = scene.world.node(plan.way === 'recover' ? SURVIVOR : REHEARSING);
  }

  async live(): Promise<void> {
    const scene = this.#scene;
    const { world, groups } = scene;
    const { way, forcesFailover, outlivesCutMs } = this.#plan;
    world.count(`givenUp.${way}`);
    const heal = way === 'recover' ? this.#recoverDuringCut() : await this.#rehearseDuringCut();
    await world.run(CUT_MS - STAYS_MS);
    if (forcesFailover && scene.firstGroup.committedAt(this.#other).master === null)
      await scene.firstGroup.promoteSurvivor(this.#other);
    await world.run(STAYS_MS);
    if (outlivesCutMs === 0) this.#giveUp();
    world.note('the cut ends');
    heal();
    await world.run(outlivesCutMs);
    if (outlivesCutMs > 0) this.#giveUp();
    await world.run(2 * STAYS_MS);
    await this.#resumeIfStopped();

    const marked = groups.filter((group) => group.markedBy(TIER_ID).length > 0);
    const spared = groups.filter((group) => !marked.includes(group));
    await this.#demandMasters('a group that the other tier never touched has a master', spared);
    for (const group of spared) this.#demandWrites(group);
    if (marked.length > 0 && spared.length > 0) world.count('sparedBesideMarked');
    for (const group of marked) await this.#takeBack(group);
    await this.#demandMasters('an operator gets every group back', groups);
  }

  /** Returns the function that ends the cut. */
  #recoverDuringCut(): () => void {
    const { world } = this.#scene;
    const heals = [SITES.a, SITES.witness].flatMap((site) => [
      world.network.cut([site], [SITES.b]),
      world.network.cut([SITES.b], [site]),
    ]);
    this.#other.crash(0);
    recover(world, this.#other, TIER_ID);
    return () => {
      for (const heal of heals) heal();
    };
  }

  /** Returns the function that ends the cut. */
  async #rehearseDuringCut(): Promise<() => void> {
    const { world, tier } = this.#scene;
    await restore(world, this.#other, TIER_ID, backupOf(this.#production));
    for (const node of FOUNDERS) tier.network.cut(node, SITES.b, 'steering');
    return () => {
      for (const node of FOUNDERS) tier.network.heal(node, SITES.b, 'steering');
    };
  }

  #giveUp(): void {
    const { world, tier, groups } = this.#scene;
    world.note('the new tier is given up');
    // A tier that has given a group its master also takes the servers beyond the cut, if it reaches them.
    const marked = groups.flatMap((group) =>
      group.markedBy(TIER_ID).map((id) => group.model.byReplica.get(id)),
    );
    this.#couldBeMet = this.#plan.outlivesCutMs > 0 || marked.some((server) => server?.place === SITES.a);
    if (this.#plan.vanishes)
      for (const site of [SITES.a, SITES.b]) tier.network.cut(this.#other.name, site, 'steering');
    this.#other.crash(0);
  }

  async #resumeIfStopped(): Promise<void> {
    const { world } = this.#scene;
    const successor = this.#production.loop().successor();
    // A stop for a tier that production cannot have met is left to the oracle of the spared groups.
    if (successor === null || !this.#couldBeMet) return;
    const command = {
      type: 'tier.resume',
      successorId: successor.rank.id,
      by: 'operator',
      wallMs: 0,
    } as const;
    await order(world, this.#production, { type: 'propose', command });
    world.count('resumedTiers');
  }

  async #demandMasters(property: string, groups: readonly JudgedGroup[]): Promise<void> {
    const nodes = this.#scene.world.nodes.filter(
      ({ isRunning, name }) => isRunning && FOUNDERS.includes(name),
    );
    await this.#scene.until(property, () =>
      groups.every((group) => nodes.every((node) => group.hasOneMaster(node))),
    );
    await this.#scene.takesWrites(property, this.#production, groups);
  }

  #demandWrites(group: JudgedGroup): void {
    const gone = group
      .writesOf(this.#production)
      .find(({ id }) => !holds(group.masterAt(this.#production), id));
    this.#scene.demand(
      'a group that the other tier never touched loses no write',
      gone === undefined,
      gone?.id,
    );
  }

  /** The operator takes back each server that an alert names, and forces a failover if the group then has no master. */
  async #takeBack(group: JudgedGroup): Promise<void> {
    const { world } = this.#scene;
    const node = this.#production;
    for (const replica of group.markedBy(TIER_ID)) {
      await this.#scene.until('an alert names each server of the other tier', () =>
        node
          .loop()
          .alerts()
          .some(({ name, id }) => name === 'otherTier' && id.endsWith(replica)),
      );
      await order(world, node, {
        type: 'takeReplica',
        group: group.key,
        replica,
        planOnly: false,
        unsafe: true,
        by: 'operator',
      });
    }
    if (!(await world.runUntil(() => group.hasOneMaster(node), 2 * STAYS_MS)))
      await group.promoteFullest(node);
    await group.degrade(node);
  }
}
