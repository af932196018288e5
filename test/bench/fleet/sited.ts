/**
 * A server farm in network namespaces. The farm is one host, and the port of a server tells its IDC. So a cut between two
 * IDCs has three parts: between their hosts, between the hosts of each and the servers of the other, and between the servers.
 */
import { createSites, type Host, type Sites } from '../../support/sites.ts';
import { type Farm, startFarm } from './farm.ts';
import { MASTERS_IDC, type Server, SLAVES_IDC } from './servers.ts';

const FARM = 'farm';
const SURVIVING_SITES = [SLAVES_IDC, 'witness'] as const;

export type SitedFarm = {
  readonly farm: Farm;
  readonly sites: Sites;
  /** Where writers run, in the IDC of the slaves. */
  readonly client: Host;
  /** Drops all packets between one host and these servers, until `sites.heal()`. */
  hide(servers: readonly Server[], from: string): Promise<void>;
  /** Cuts the IDC of the masters off. Every site needs a host by then. */
  loseIdc(): Promise<void>;
};

export async function withSitedFarm<Value>(
  count: number,
  use: (sited: SitedFarm) => Promise<Value>,
): Promise<Value> {
  const sites = await createSites();
  try {
    const client = await sites.host(SLAVES_IDC, 'client');
    const farm = await startFarm(count, await sites.host(FARM, FARM));
    const all = farm.groups.flatMap(({ servers }) => servers);
    const hide = async (servers: readonly Server[], from: string | readonly string[]): Promise<void> => {
      await sites.cut(from, FARM, { port: servers.map(({ port }) => port) });
    };
    const at = (idc: string): Server[] => all.filter(({ site }) => site === idc);
    const loseIdc = async (): Promise<void> => {
      await Promise.all([
        sites.cut(MASTERS_IDC, SURVIVING_SITES),
        hide(at(MASTERS_IDC), SURVIVING_SITES),
        hide(at(SLAVES_IDC), MASTERS_IDC),
        farm.isolate(MASTERS_IDC),
      ]);
    };
    return await use({ farm, sites, client, hide, loseIdc }).finally(farm.close);
  } finally {
    await sites.close();
  }
}
