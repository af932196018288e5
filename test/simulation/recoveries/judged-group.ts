/** One group of a run: what its servers really do, what a node says about it, and the operator's commands for it. */
import { must } from '../../../src/core/primitives/assert.ts';
import { type GroupKey, type ReplicaId, replicaId } from '../../../src/core/primitives/identifiers.ts';
import { masterOfCurrentEpoch } from '../../../src/core/routing/route.ts';
import { settingsOf } from '../../../src/core/state/groups/settings.ts';
import type { BrokerGroup } from '../../../src/core/state/state.ts';
import type { BrokerTier, TierGroup } from '../brokers/broker-tier.ts';
import type { ModelServer } from '../redis/model-server.ts';
import { SITES } from '../world/places.ts';
import type { SimulatedNode } from '../world/simulated-node.ts';
import { order } from './tiers.ts';
import { Writers } from './writers.ts';

export const holds = ({ process }: ModelServer, id: string): boolean =>
  process?.writes.some(({ key }) => key === id) === true;

export class JudgedGroup {
  readonly key: GroupKey;
  readonly model: TierGroup;
  readonly writers: Writers;
  readonly #tier: BrokerTier;

  constructor(tier: BrokerTier, model: TierGroup) {
    this.key = model.key;
    this.model = model;
    this.writers = new Writers(tier, model.key);
    this.#tier = tier;
  }

  committedAt(node: SimulatedNode): BrokerGroup {
    return must(node.loop().state().groups.get(this.key), 'the group is declared');
  }

  masterAt(node: SimulatedNode): ModelServer {
    return must(this.model.byReplica.get(this.committedAt(node).master ?? ''), 'the group has a master');
  }

  /** The master that a Sentinel client would get from this node. */
  namedBy(node: SimulatedNode): ReplicaId | null {
    const group = node.isRunning ? node.loop().state().groups.get(this.key) : undefined;
    if (group === undefined) return null;
    const standing = node.loop().masterStanding(group.key, node.clock.now());
    if (standing.kind === 'unproven') return null;
    return standing.kind === 'proven' ? standing.master : (masterOfCurrentEpoch(group)?.id ?? null);
  }

  /** Whether exactly one server is a master, and the node names it. */
  hasOneMaster(node: SimulatedNode): boolean {
    const masters = [...this.model.byReplica].filter(([, { process }]) => process?.link.master === null);
    return masters.length === 1 && masters[0]?.[0] === this.namedBy(node);
  }

  isWhole(node: SimulatedNode): boolean {
    if (!this.hasOneMaster(node)) return false;
    const { syncSets, replicas } = this.committedAt(node);
    const slaves = this.model.servers.filter(({ process }) => process?.link.state === 'connected');
    return (
      syncSets.length === 1 &&
      [slaves, syncSets[0]?.members].every((all) => all?.length === replicas.length - 1)
    );
  }

  /** The servers that have an ACL user with this tier's id in its name. */
  markedBy(tierId: string): ReplicaId[] {
    return [...this.model.byReplica].flatMap(([id, { process }]) =>
      process?.access.all().some(({ name }) => name.includes(tierId)) ? replicaId(id) : [],
    );
  }

  /** The writes that the node's tier has acknowledged. */
  writesOf({ directory }: SimulatedNode): Writers['acknowledged'] {
    return this.writers.acknowledged.filter(({ tierId }) => tierId === directory.tierId);
  }

  degrade(node: SimulatedNode): Promise<void> {
    const settings = { ...settingsOf(this.committedAt(node)), onShortage: 'degrade' } as const;
    const command = { type: 'group.set', key: this.key, ...settings, by: 'operator', wallMs: 0 } as const;
    return order(this.#tier.world, node, { type: 'propose', command });
  }

  /** The operator names the master of IDC B, or else its server with the most data. */
  promoteSurvivor(node: SimulatedNode): Promise<void> {
    return this.#promote(node, ({ place, process }) => {
      if (place !== SITES.b) return -1;
      return process?.link.master === null ? Number.MAX_SAFE_INTEGER : (process?.writes.length ?? 0);
    });
  }

  /** The operator names the server with the most data. */
  promoteFullest(node: SimulatedNode): Promise<void> {
    return this.#promote(node, ({ process }) => process?.writes.length ?? 0);
  }

  #promote(node: SimulatedNode, merit: (server: ModelServer) => number): Promise<void> {
    const ranked = [...this.model.byReplica].sort(([, one], [, other]) => merit(other) - merit(one));
    const to = replicaId(must(ranked[0], 'a group has a server')[0]);
    const request = {
      type: 'failover',
      group: this.key,
      to,
      unsafe: true,
      by: 'operator',
      note: 'lost',
    } as const;
    return order(this.#tier.world, node, request);
  }

  /** The operator runs `server resync` for each retained server. */
  async resync(node: SimulatedNode): Promise<void> {
    const { key, epoch, retained } = this.committedAt(node);
    for (const replica of retained?.replicas ?? []) {
      const command = {
        type: 'group.releaseReplica',
        key,
        epoch,
        replica,
        by: 'operator',
        wallMs: 0,
      } as const;
      await order(this.#tier.world, node, { type: 'propose', command });
    }
  }
}
