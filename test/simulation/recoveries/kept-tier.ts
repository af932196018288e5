/** A run in which the recovered or restored tier stays in use, and the old nodes and servers return. */
import type { Backup } from '../../../src/backup/backup-file.ts';
import { type Place, SITES } from '../world/places.ts';
import type { SimulatedNode } from '../world/simulated-node.ts';
import { holds, type JudgedGroup } from './judged-group.ts';
import type { KeptPlan } from './recovery-plan.ts';
import { IN_IDC_A, REHEARSING, type Scene, SPARE, STAYS_MS, SURVIVOR, WITNESS } from './scene.ts';
import { backupOf, recover, restore } from './tiers.ts';

export class KeptTier {
  readonly #scene: Scene;
  readonly #plan: KeptPlan;
  /** The groups that the operator gives a master before the lost sites return. */
  readonly #promoted: readonly JudgedGroup[];
  readonly #oldMajority: readonly SimulatedNode[];
  /** A firewall keeps the old nodes from the servers, so they meet their successor only in the peer handshake. */
  readonly #hasFirewall: boolean;
  /** What is lost, each as the function that brings it back. */
  readonly #returns: (() => void)[] = [];
  /** The node of the newest tier that the operator works with. */
  #node: SimulatedNode;

  constructor(scene: Scene, plan: KeptPlan) {
    this.#scene = scene;
    this.#plan = plan;
    this.#promoted = plan.promotesAll ? scene.groups : [scene.firstGroup];
    this.#oldMajority = [IN_IDC_A, WITNESS].map((name) => scene.world.node(name));
    this.#hasFirewall = plan.keepsPeerSecret && plan.ways.join() === 'recover' && plan.returnMs === 0;
    this.#node = scene.world.node(SURVIVOR);
  }

  async live(): Promise<void> {
    const { groups } = this.#scene;
    const backup = backupOf(this.#node);
    if (this.#plan.rehearses) await this.#rehearse(backup);
    this.#loseSites();
    for (const [nth, way] of this.#plan.ways.entries())
      await this.#replaceTier(way, `successor-${nth + 1}`, backup);
    await this.#letAllReturn();
    await this.#judgeReturn();
    for (const group of groups) await group.resync(this.#node);
    await this.#scene.until('all servers get back in sync', () =>
      groups.every((group) => group.isWhole(this.#node)),
    );
    for (const group of groups) this.#demandNewWrites(group);
  }

  async #rehearse(backup: Backup): Promise<void> {
    const { world, groups, firstGroup } = this.#scene;
    const node = world.node(REHEARSING);
    const epochs = () => groups.map((group) => group.committedAt(this.#node).epoch).join();
    const before = epochs();
    await restore(world, node, 'rehearsal', backup);
    await world.run(STAYS_MS / 2);
    await firstGroup.promoteSurvivor(node);
    await world.run(STAYS_MS / 2);
    const property = 'a rehearsal leaves the production tier alone';
    this.#scene.demand(property, epochs() === before && groups.every((group) => group.isWhole(this.#node)));
    await this.#scene.takesWrites(property, this.#node, groups);
    node.crash(0);
    world.count('rehearsals');
  }

  #cut(one: Place, other: Place): void {
    const { network } = this.#scene.world;
    this.#returns.push(network.cut([one], [other]), network.cut([other], [one]));
  }

  #stop(node: SimulatedNode): void {
    node.crash(0);
    this.#returns.push(() => node.start());
  }

  #serversAt(site: Place) {
    return [...this.#scene.tier.servers.values()].filter(({ place }) => place === site);
  }

  #loseSites(): void {
    const { world, tier } = this.#scene;
    world.note('IDC A and the witness are lost');
    for (const site of [SITES.a, SITES.witness]) {
      this.#cut(site, SITES.b);
      // These links return separately, so that an old node may reach the servers before the new node reaches anything.
      for (const node of [SURVIVOR, SPARE]) this.#cut(site, node);
    }
    if (this.#hasFirewall)
      for (const node of [IN_IDC_A, WITNESS])
        for (const site of [SITES.a, SITES.b])
          this.#returns.push(() => tier.network.cut(node, site, 'steering'));
    if (!this.#plan.losesPower) return;
    for (const node of this.#oldMajority) this.#stop(node);
    for (const server of this.#serversAt(SITES.a)) {
      server.kill();
      this.#returns.push(() => server.start());
    }
  }

  async #replaceTier(way: KeptPlan['ways'][number], tierId: string, backup: Backup): Promise<void> {
    const { world, groups } = this.#scene;
    this.#stop(this.#node);
    await world.run(STAYS_MS);
    world.note(`the operator makes ${tierId}: ${way}`);
    world.count(`tier.${way}`);
    if (way === 'recover') recover(world, this.#node, tierId);
    else {
      this.#node = world.node(this.#node.name === SPARE ? SURVIVOR : SPARE);
      await restore(world, this.#node, tierId, backup);
    }
    for (const group of groups) await group.degrade(this.#node);
    for (const group of this.#promoted) await group.promoteSurvivor(this.#node);
    await this.#scene.takesWrites('a new tier takes writes', this.#node, this.#promoted);
  }

  async #letAllReturn(): Promise<void> {
    const { world } = this.#scene;
    const { returnMs, restartsSurvivors } = this.#plan;
    const random = world.streams('returns');
    world.note('the lost sites begin to return');
    for (const bringBack of this.#returns) world.at(random.next() * returnMs, bringBack);
    if (!restartsSurvivors) return world.run(returnMs);
    this.#node.crash(0);
    const reconnect = world.network.cut([this.#node.name], world.network.places);
    for (const server of this.#serversAt(SITES.b)) {
      server.kill();
      server.start();
    }
    await world.run(returnMs + STAYS_MS);
    if (!this.#hasFirewall)
      await this.#scene.until('the old tier gives up a group of its successor, even while that is down', () =>
        this.#promoted.every((group) => this.#oldMajority.every((node) => group.namedBy(node) === null)),
      );
    reconnect();
    this.#node.start();
    for (const group of this.#promoted) await this.#answerPage(group);
  }

  /** A tier at one site confirms no failure. It has to call for the operator, unless the disks settle the matter. */
  async #answerPage(group: JudgedGroup): Promise<void> {
    const node = this.#node;
    const isCalled = () =>
      node
        .loop()
        .alerts()
        .some(({ severity, id }) => severity === 'critical' && id.includes(group.key));
    await this.#scene.until(
      'a group has one master or a critical alert',
      () => group.hasOneMaster(node) || isCalled(),
    );
    if (!group.hasOneMaster(node)) await group.promoteSurvivor(node);
  }

  async #judgeReturn(): Promise<void> {
    const scene = this.#scene;
    const { world, groups } = scene;
    const node = this.#node;
    await scene.until('the newest tier names the only master', () =>
      this.#promoted.every((group) => group.hasOneMaster(node)),
    );
    await scene.until('a replaced tier stops', () =>
      this.#oldMajority.every(
        (old) => old.loop().successor() !== null && groups.every((group) => group.namedBy(old) === null),
      ),
    );
    await world.run(STAYS_MS);
    for (const group of groups) if (!this.#promoted.includes(group)) await this.#takeWaitingGroup(group);
    await scene.until('no node names another master', () =>
      groups.every((group) =>
        world.nodes.every((other) => [null, group.committedAt(node).master].includes(group.namedBy(other))),
      ),
    );
    await scene.takesWrites('a new tier takes writes', node, groups);
    for (const group of groups) {
      this.#demandNewWrites(group);
      const { acknowledged } = group.writers;
      const gone = acknowledged.find(({ id }) => !group.model.servers.some((server) => holds(server, id)));
      scene.demand(
        'only a person discards acknowledged writes',
        gone === undefined,
        `${gone?.id} of ${gone?.tierId} in ${group.key}`,
      );
      if (acknowledged.some(({ id }) => !holds(group.masterAt(node), id))) world.count('bothSidesWrote');
    }
  }

  /** The old tier has freed the group. If no master runs, the operator names the server with the most data. */
  async #takeWaitingGroup(group: JudgedGroup): Promise<void> {
    const node = this.#node;
    if (await this.#scene.world.runUntil(() => group.hasOneMaster(node), 3 * STAYS_MS)) return;
    await group.promoteFullest(node);
    await this.#scene.until('the newest tier names the only master', () => group.hasOneMaster(node));
  }

  #demandNewWrites(group: JudgedGroup): void {
    const gone = group.writesOf(this.#node).find(({ id }) => !holds(group.masterAt(this.#node), id));
    this.#scene.demand(
      'no write that the new tier acknowledged is lost',
      gone === undefined,
      `${gone?.id} in ${group.key}`,
    );
  }
}
