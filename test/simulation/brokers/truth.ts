/**
 * Tells the oracle of alerts how many writes the producers got acknowledged, and which servers the faults hide from the
 * nodes.
 */
import type { BrokerGroup } from '../../../src/core/state/state.ts';
import type { Truth } from '../oracles/alerts.ts';
import type { Traffic } from '../redis/network.ts';
import type { BrokerTier } from './broker-tier.ts';
import type { Producers } from './producers.ts';

export function truthOf(run: { readonly tier: BrokerTier; readonly producers: Producers }): Truth {
  const isCut = (one: string, other: string, traffic: Traffic): boolean =>
    run.tier.network.isCut({ from: one, to: other, traffic }) ||
    run.tier.network.isCut({ from: other, to: one, traffic });

  function hasClient({ key, master, replicas }: BrokerGroup): boolean {
    const { world } = run.tier;
    const leader = world.leader();
    const masterSite = replicas.find(({ id }) => id === master)?.site;
    if (leader === null || masterSite === undefined) return false;
    // If the leader is cut from the master too, the fault is on the master's side.
    const isMasterCutOff = !world.network.joins(leader.name, masterSite);
    return run.producers
      .sitesOf(key)
      .some(
        (site) =>
          world.network.joins(site, leader.name) && (isMasterCutOff || !isCut(site, masterSite, 'clients')),
      );
  }

  function hasDeadSlave({ key, master }: BrokerGroup): boolean {
    const servers = run.tier.groups.find((group) => group.key === key)?.byReplica ?? [];
    return [...servers].some(([id, { process }]) => id !== master && process === null);
  }

  return {
    world: () => run.tier.world,
    acknowledged: (key) => run.producers.acknowledged.get(key) ?? 0,
    hasClient,
    hasDeadSlave,
    isObscured: ({ replicas }, leader) => replicas.some(({ site }) => isCut(leader.name, site, 'steering')),
  };
}
