/** What all runs of the profile share: a founded tier of three nodes with its groups, and two spare machines. */
import { must } from '../../../src/core/primitives/assert.ts';
import { nodeName } from '../../../src/core/primitives/identifiers.ts';
import { driversOf, Turns } from '../brokers/broker-drivers.ts';
import { BrokerTier } from '../brokers/broker-tier.ts';
import { planOf } from '../brokers/traced-tier.ts';
import type { OnNote } from '../profiles/profile.ts';
import { SILENT_JOURNAL } from '../redis/journal.ts';
import type { SimulatedNode } from '../world/simulated-node.ts';
import { demand } from '../world/violation.ts';
import { World } from '../world/world.ts';
import { JudgedGroup } from './judged-group.ts';
import type { RecoveryPlan } from './recovery-plan.ts';
import { areOfTwoTiers, keepDialling, order } from './tiers.ts';

export const IN_IDC_A = nodeName('pollux-a1');
export const SURVIVOR = nodeName('pollux-b1');
export const WITNESS = nodeName('pollux-w');
export const SPARE = nodeName('pollux-b2');
export const REHEARSING = nodeName('pollux-a2');
export const FOUNDERS = [IN_IDC_A, SURVIVOR, WITNESS];

const SETTLED_WITHIN_MS = 40_000;
/** Long enough for a tier to do the harm that it must not do. */
export const STAYS_MS = 4_000;

function brokersOf({ layouts, onShortage }: RecoveryPlan) {
  const groups = layouts.map((sites, nth) => {
    const group = must(
      planOf({ groups: layouts.length, sites }).brokers.groups[nth],
      'each layout has a group',
    );
    const policy = new Set(sites).size > 1 ? 'cross-idc' : 'any-one';
    return { ...group, policy, onShortage, persistence: 'aof' } as const;
  });
  const { brokers, timing } = planOf({ groups: 0, sites: [] });
  return { brokers: { ...brokers, groups }, timing };
}

export class Scene {
  readonly world: World;
  readonly tier: BrokerTier;
  readonly groups: readonly JudgedGroup[];
  readonly firstGroup: JudgedGroup;
  readonly #plan: RecoveryPlan;

  constructor(plan: RecoveryPlan, onNote?: OnNote) {
    const { seed } = plan;
    const { brokers, timing } = brokersOf(plan);
    const tier = new BrokerTier(seed, brokers, SILENT_JOURNAL);
    const turns = new Turns();
    this.#plan = plan;
    this.tier = tier;
    this.world = new World({
      seed,
      size: 5,
      founders: FOUNDERS,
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
    tier.standIn(this.world);
    this.groups = tier.groups.map((group) => new JudgedGroup(tier, group));
    this.firstGroup = must(this.groups[0], 'a plan has a group');
  }

  /** Declares the groups, and waits until they take writes. */
  async found(): Promise<void> {
    const { world, groups } = this;
    const node = world.node(SURVIVOR);
    for (const { model, writers } of groups) {
      await order(world, node, {
        type: 'addGroup',
        declaration: model.declaration,
        planOnly: false,
        by: 'operator',
      });
      writers.keepWriting();
    }
    if (this.#plan.keepsPeerSecret) keepDialling(world);
    await this.until('a fit group is adopted', () => groups.every((group) => group.isWhole(node)));
    await this.takesWrites('a whole group takes writes', node, groups);
  }

  takesWrites(property: string, node: SimulatedNode, groups: readonly JudgedGroup[]): Promise<void> {
    const counts = groups.map((group) => group.writesOf(node).length);
    return this.until(property, () =>
      groups.every((group, nth) => group.writesOf(node).length > (counts[nth] ?? 0) + 1),
    );
  }

  async until(property: string, isSo: () => boolean): Promise<void> {
    this.demand(property, await this.world.runUntil(isSo, SETTLED_WITHIN_MS));
  }

  demand(property: string, isSo: boolean, detail = ''): void {
    demand(isSo, property, () => [detail, this.#describe()].filter((part) => part !== '').join('; '));
  }

  #describe(): string {
    const servers = this.groups.flatMap(({ model }) =>
      [...model.byReplica].map(
        ([id, { process }]) => `${id} follows ${process?.link.master?.port ?? 'nobody'}`,
      ),
    );
    const nodes = this.world.nodes
      .filter(({ isRunning }) => isRunning)
      .map((node) => {
        const named = this.groups.map((group) => group.namedBy(node) ?? 'none');
        const alerts = node
          .loop()
          .alerts()
          .map(({ id }) => id);
        return `${node.name} of ${node.directory.tierId} names ${named.join(' and ')} (${alerts.join(' ')})`;
      });
    return [...servers, ...nodes].join(', ');
  }
}
