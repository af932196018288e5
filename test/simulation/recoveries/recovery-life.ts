/** Runs in which a tier is recovered or restored, and its old nodes and servers return. The README lists the properties. */
import type { Backup } from '../../../src/backup/backup-file.ts';
import { must } from '../../../src/core/primitives/assert.ts';
import { nodeName, type ReplicaId, replicaId } from '../../../src/core/primitives/identifiers.ts';
import { masterOfCurrentEpoch } from '../../../src/core/routing/route.ts';
import { settingsOf } from '../../../src/core/state/groups/settings.ts';
import type { BrokerGroup } from '../../../src/core/state/state.ts';
import { FEATURE_LEVEL } from '../../../src/core/state/state-parts.ts';
import { driversOf, Turns } from '../brokers/broker-drivers.ts';
import { BrokerTier, type TierGroup } from '../brokers/broker-tier.ts';
import { planOf } from '../brokers/traced-tier.ts';
import type { LifeReport, OnNote, Profile } from '../profiles/profile.ts';
import { SILENT_JOURNAL } from '../redis/journal.ts';
import type { ModelServer } from '../redis/model-server.ts';
import { type Place, SITES } from '../world/places.ts';
import type { SimulatedNode } from '../world/simulated-node.ts';
import { demand } from '../world/violation.ts';
import { World } from '../world/world.ts';
import { drawRecoveryPlan, type RecoveryPlan, recoveryPlanSchema } from './recovery-plan.ts';
import { areOfTwoTiers, backupOf, keepDialling, order, recover, restore } from './tiers.ts';
import { Writers } from './writers.ts';

const IN_IDC_A = nodeName('pollux-a1');
const SURVIVOR = nodeName('pollux-b1');
const WITNESS = nodeName('pollux-w');
const SPARE = nodeName('pollux-b2');
const REHEARSING = nodeName('pollux-a2');
const SETTLED_WITHIN_MS = 40_000;
/** Long enough for a tier to do the harm that it must not do. */
const STAYS_MS = 4_000;

const holds = ({ process }: ModelServer, id: string): boolean =>
  process?.writes.some(({ key }) => key === id) === true;

class RecoveryLife {
  readonly #plan: RecoveryPlan;
  readonly #world: World;
  readonly #tier: BrokerTier;
  readonly #group: TierGroup;
  readonly #writers: Writers;
  /** What is lost, each as the function that brings it back. */
  readonly #returns: (() => void)[] = [];
  /** The node of the newest tier that the operator works with. */
  #node: SimulatedNode;

  constructor(plan: RecoveryPlan, onNote?: OnNote) {
    const { seed, sites, onShortage } = plan;
    const { brokers, timing } = planOf({ groups: 1, sites });
    const groups = brokers.groups.map((group) => ({ ...group, onShortage, persistence: 'aof' as const }));
    const tier = new BrokerTier(seed, { ...brokers, groups }, SILENT_JOURNAL);
    const turns = new Turns();
    this.#plan = plan;
    this.#tier = tier;
    this.#world = new World({
      seed,
      size: 5,
      founders: [IN_IDC_A, SURVIVOR, WITNESS],
      timing,
      tickIntervalMs: timing.heartbeatIntervalMs,
      oracles: [],
      areOfTwoTiers,
      drivers: driversOf(
        () => tier,
        turns,
        () => undefined,
      ),
      settle: turns.settle,
      ...(onNote && { onNote }),
    });
    tier.standIn(this.#world);
    this.#group = must(tier.groups[0], 'a plan has a group');
    this.#writers = new Writers(tier, this.#group.key);
    this.#node = this.#world.node(SURVIVOR);
  }

  async live(): Promise<LifeReport> {
    const world = this.#world;
    await order(world, this.#node, {
      type: 'propose',
      command: { type: 'tier.raiseLevel', level: FEATURE_LEVEL },
    });
    await order(world, this.#node, {
      type: 'addGroup',
      declaration: this.#group.declaration,
      planOnly: false,
      by: 'operator',
    });
    this.#writers.keepWriting();
    if (this.#plan.keepsPeerSecret) keepDialling(world);
    await this.#until('a fit group is adopted', () => this.#isWhole());
    await this.#takesWrites('a whole group takes writes');
    const backup = backupOf(this.#node);
    if (this.#plan.rehearses) await this.#rehearse(backup);
    this.#loseSites();
    for (const [nth, way] of this.#plan.ways.entries())
      await this.#replaceTier(way, `successor-${nth + 1}`, backup);
    await this.#letAllReturn();
    await this.#judgeReturn();
    await this.#resync();
    return { steps: world.steps, fingerprint: world.fingerprint, counts: world.counts };
  }

  async #rehearse(backup: Backup): Promise<void> {
    const world = this.#world;
    const node = world.node(REHEARSING);
    const { epoch } = this.#committed();
    await restore(world, node, 'rehearsal', backup);
    await world.run(STAYS_MS / 2);
    await this.#promoteSurvivor(node);
    await world.run(STAYS_MS / 2);
    const property = 'a rehearsal leaves the production tier alone';
    demand(this.#committed().epoch === epoch && this.#isWhole(), property, () => this.#describe());
    await this.#takesWrites(property);
    node.crash(0);
    world.count('rehearsals');
  }

  #cut(one: Place, other: Place): void {
    const { network } = this.#world;
    this.#returns.push(network.cut([one], [other]), network.cut([other], [one]));
  }

  #stop(node: SimulatedNode): void {
    node.crash(0);
    this.#returns.push(() => node.start());
  }

  #loseSites(): void {
    this.#world.note('IDC A and the witness are lost');
    for (const site of [SITES.a, SITES.witness]) {
      this.#cut(site, SITES.b);
      // These links return separately, so that an old node may reach the servers before the new node reaches anything.
      for (const node of [SURVIVOR, SPARE]) this.#cut(site, node);
    }
    // A firewall keeps the old nodes from the servers, so they meet their successor only in the peer handshake.
    if (this.#plan.keepsPeerSecret && this.#plan.ways.join() === 'recover' && this.#plan.returnMs === 0)
      for (const node of [IN_IDC_A, WITNESS])
        for (const site of [SITES.a, SITES.b])
          this.#returns.push(() => this.#tier.network.cut(node, site, 'steering'));
    if (!this.#plan.losesPower) return;
    for (const name of [IN_IDC_A, WITNESS]) this.#stop(this.#world.node(name));
    for (const server of this.#group.servers.filter(({ place }) => place === SITES.a)) {
      server.kill();
      this.#returns.push(() => server.start());
    }
  }

  async #replaceTier(way: RecoveryPlan['ways'][number], tierId: string, backup: Backup): Promise<void> {
    const world = this.#world;
    this.#stop(this.#node);
    await world.run(STAYS_MS);
    world.note(`the operator makes ${tierId}: ${way}`);
    world.count(`tier.${way}`);
    if (way === 'recover') recover(world, this.#node, tierId);
    else {
      this.#node = world.node(this.#node.name === SPARE ? SURVIVOR : SPARE);
      await restore(world, this.#node, tierId, backup);
    }
    const { key } = this.#group;
    const settings = { ...settingsOf(this.#committed()), onShortage: 'degrade' } as const;
    await order(world, this.#node, {
      type: 'propose',
      command: { type: 'group.set', key, ...settings, by: 'operator', wallMs: 0 },
    });
    await this.#promoteSurvivor(this.#node);
    await this.#takesWrites('a new tier takes writes');
  }

  /** The operator names the master of IDC B, or else its server with the most data. */
  #promoteSurvivor(node: SimulatedNode): Promise<void> {
    const merit = ({ process }: ModelServer): number =>
      process?.link.master === null ? Number.MAX_SAFE_INTEGER : (process?.writes.length ?? 0);
    const survivors = [...this.#group.byReplica].filter(([, { place }]) => place === SITES.b);
    const [id] = must(
      survivors.sort(([, one], [, other]) => merit(other) - merit(one))[0],
      'a server survives',
    );
    const request = {
      type: 'failover',
      group: this.#group.key,
      to: replicaId(id),
      unsafe: true,
      by: 'operator',
      note: 'lost',
    } as const;
    return order(this.#world, node, request);
  }

  async #letAllReturn(): Promise<void> {
    const world = this.#world;
    const { returnMs, restartsSurvivors } = this.#plan;
    const random = world.streams('returns');
    world.note('the lost sites begin to return');
    for (const bringBack of this.#returns) world.at(random.next() * returnMs, bringBack);
    if (!restartsSurvivors) return world.run(returnMs);
    this.#node.crash(0);
    const reconnect = world.network.cut([this.#node.name], world.network.places);
    for (const server of this.#group.servers.filter(({ place }) => place === SITES.b)) {
      server.kill();
      server.start();
    }
    await world.run(returnMs + STAYS_MS);
    reconnect();
    this.#node.start();
    // A tier at one site confirms no failure. It has to call for the operator, unless the disks settle the matter.
    const isCalled = () =>
      this.#node
        .loop()
        .alerts()
        .some(({ severity }) => severity === 'critical');
    await this.#until('a group has one master or a critical alert', () => this.#hasOneMaster() || isCalled());
    if (!this.#hasOneMaster()) await this.#promoteSurvivor(this.#node);
  }

  async #judgeReturn(): Promise<void> {
    const world = this.#world;
    await this.#until('the newest tier names the only master', () => this.#hasOneMaster());
    const majority = [IN_IDC_A, WITNESS].map((name) => world.node(name));
    await this.#until('a replaced tier stops', () =>
      majority.every((node) => node.loop().successor() !== null && this.#namedBy(node) === null),
    );
    await world.run(STAYS_MS);
    await this.#until('no node names another master', () =>
      world.nodes.every((node) => [null, this.#committed().master].includes(this.#namedBy(node))),
    );
    await this.#takesWrites('a new tier takes writes');
    this.#demandNewWrites();
    const gone = this.#writers.acknowledged.find(
      ({ id }) => !this.#group.servers.some((server) => holds(server, id)),
    );
    demand(
      gone === undefined,
      'only a person discards acknowledged writes',
      () => `${gone?.id} of ${gone?.tierId}; ${this.#describe()}`,
    );
    if (this.#writers.acknowledged.some(({ id }) => !holds(this.#master(), id)))
      world.count('bothSidesWrote');
  }

  async #resync(): Promise<void> {
    const { key, epoch, retained } = this.#committed();
    for (const replica of retained?.replicas ?? []) {
      const command = {
        type: 'group.releaseReplica',
        key,
        epoch,
        replica,
        by: 'operator',
        wallMs: 0,
      } as const;
      await order(this.#world, this.#node, { type: 'propose', command });
    }
    await this.#until('all servers get back in sync', () => this.#isWhole());
    this.#demandNewWrites();
  }

  #demandNewWrites(): void {
    const gone = this.#newWrites().find(({ id }) => !holds(this.#master(), id));
    demand(
      gone === undefined,
      'no write that the new tier acknowledged is lost',
      () => `${gone?.id}; ${this.#describe()}`,
    );
  }

  #newWrites(): Writers['acknowledged'] {
    return this.#writers.acknowledged.filter(({ tierId }) => tierId === this.#node.directory.tierId);
  }

  #takesWrites(property: string): Promise<void> {
    const count = this.#newWrites().length;
    return this.#until(property, () => this.#newWrites().length > count + 1);
  }

  async #until(property: string, isSo: () => boolean): Promise<void> {
    demand(await this.#world.runUntil(isSo, SETTLED_WITHIN_MS), property, () => this.#describe());
  }

  #committed(): BrokerGroup {
    return must(this.#node.loop().state().groups.get(this.#group.key), 'the group is declared');
  }

  #master(): ModelServer {
    return must(this.#group.byReplica.get(this.#committed().master ?? ''), 'the group has a master');
  }

  /** The master that a Sentinel client would get from this node. */
  #namedBy(node: SimulatedNode): ReplicaId | null {
    const group = node.isRunning ? node.loop().state().groups.get(this.#group.key) : undefined;
    if (group === undefined) return null;
    const standing = node.loop().masterStanding(group.key, node.clock.now());
    if (standing.kind === 'unproven') return null;
    return standing.kind === 'proven' ? standing.master : (masterOfCurrentEpoch(group)?.id ?? null);
  }

  #hasOneMaster(): boolean {
    const masters = [...this.#group.byReplica].filter(([, { process }]) => process?.link.master === null);
    return masters.length === 1 && masters[0]?.[0] === this.#namedBy(this.#node);
  }

  #isWhole(): boolean {
    if (!this.#hasOneMaster()) return false;
    const { syncSets, replicas } = this.#committed();
    const slaves = this.#group.servers.filter(({ process }) => process?.link.state === 'connected');
    return (
      syncSets.length === 1 &&
      [slaves, syncSets[0]?.members].every((all) => all?.length === replicas.length - 1)
    );
  }

  #describe(): string {
    const servers = [...this.#group.byReplica].map(
      ([id, { process }]) => `${id} follows ${process?.link.master?.port ?? 'nobody'}`,
    );
    const nodes = this.#world.nodes
      .filter(({ isRunning }) => isRunning)
      .map((node) => {
        const alerts = node
          .loop()
          .alerts()
          .map(({ name }) => name);
        return `${node.name} of ${node.directory.tierId} names ${this.#namedBy(node)} (${alerts.join(' ')})`;
      });
    return [...servers, ...nodes].join(', ');
  }
}

const prepared = (plan: RecoveryPlan) => ({
  plan,
  live: (onNote?: OnNote) => new RecoveryLife(plan, onNote).live(),
});

export const recoveries: Profile = {
  name: 'recoveries',
  mustHappen: { bothSidesWrote: 0.1, tailsWithWrites: 0.05 },
  prepare: (seed) => prepared(drawRecoveryPlan(seed)),
  resume: (written) => prepared(recoveryPlanSchema.parse(written)),
};
