/**
 * Tells the oracle of alerts how many writes the producers got acknowledged, and which servers the faults hide from the
 * nodes.
 */

import type { SiteName } from '../../../src/core/primitives/identifiers.ts';
import { stateOfIdc } from '../../../src/core/state/site-moves/drill-queries.ts';
import type { BrokerGroup } from '../../../src/core/state/state.ts';
import type { Truth } from '../oracles/alerts.ts';
import type { Traffic } from '../redis/network.ts';
import type { BrokerTier } from './broker-tier.ts';
import type { Producers } from './producers.ts';

export function truthOf(run: { readonly tier: BrokerTier; readonly producers: Producers }): Truth {
  const isCut = (one: string, other: string, traffic: Traffic): boolean =>
    run.tier.network.isCut({ from: one, to: other, traffic }) ||
    run.tier.network.isCut({ from: other, to: one, traffic });

  function hasWay({ key, master, replicas }: BrokerGroup, site: SiteName): boolean {
    const { world } = run.tier;
    const leader = world.leader();
    const masterSite = replicas.find(({ id }) => id === master)?.site;
    if (leader === null || masterSite === undefined) return false;
    // One of the promise's exceptions: no node can read that the master turns clients away.
    const server =
      master === null ? undefined : run.tier.groups.find((one) => one.key === key)?.byReplica.get(master);
    if (server?.refusesNewClients && world.nodes.every(({ name }) => isCut(name, masterSite, 'steering')))
      return false;
    // If the leader is cut from the master too, the fault is on the master's side.
    const isMasterCutOff = !world.network.joins(leader.name, masterSite);
    return world.network.joins(site, leader.name) && (isMasterCutOff || !isCut(site, masterSite, 'clients'));
  }

  /** Whether the whole line between the clients' IDC and the master's is cut, while both IDCs reach the witness. */
  function isBeyondCutLine({ master, replicas }: BrokerGroup, site: SiteName): boolean {
    const { world } = run.tier;
    const state = world.leader()?.loop().state();
    const masterSite = replicas.find(({ id }) => id === master)?.site;
    const one = world.standings.find((standing) => standing.site === site);
    const other = world.standings.find((standing) => standing.site === masterSite);
    const witness = world.standings.at(-1);
    if (!state || !one || !other || !witness) return false;
    if (world.network.joins(one.site, other.site) || world.network.joins(one.node, other.node)) return false;
    return [one, other].every(
      (end) =>
        world.node(end.node).isRunning &&
        world.network.joins(end.node, witness.node) &&
        stateOfIdc(state, end.site) !== 'drained',
    );
  }

  function hasDeadSlave({ key, master }: BrokerGroup): boolean {
    const servers = run.tier.groups.find((group) => group.key === key)?.byReplica ?? [];
    return [...servers].some(([id, { process }]) => id !== master && process === null);
  }

  return {
    world: () => run.tier.world,
    clientsOf: (group) =>
      run.producers.clientsOf(group.key).map(({ site, kind, acknowledged }) => ({
        name: `${kind} producers in ${site}`,
        acknowledged,
        hasWay: hasWay(group, site),
        isBeyondCutLine: isBeyondCutLine(group, site),
      })),
    hasDeadSlave,
    isObscured: ({ replicas }, leader) => replicas.some(({ site }) => isCut(leader.name, site, 'steering')),
  };
}
