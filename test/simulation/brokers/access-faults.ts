/**
 * Servers that are well, and to which nodes get no new connection. Each fault judges its own end. Other faults could
 * rightly change that end, so only scenarios have these.
 */
import { demand } from '../world/violation.ts';
import type { BrokerTier, TierGroup } from './broker-tier.ts';

const masterOf = ({ servers }: TierGroup) => servers.find(({ process }) => process?.link.master === null);

/** The master dies, and its readers take every place at the slaves. */
export function rushToSlaves({ world }: BrokerTier, group: TierGroup, forMs: number): boolean {
  const master = masterOf(group);
  if (master === undefined) return false;
  master.kill();
  for (const { process } of group.servers) process?.settings.set('maxclients', '1');
  world.at(forMs, () => {
    const slaves = masterOf(group)?.process?.feeds.sessions().length;
    demand((slaves ?? 0) > 0, 'full slaves are promoted and attached', () =>
      slaves === undefined ? 'there is no master' : 'the new master has no slave',
    );
    // The rush ends here. A master that went on rejecting connections would rightly keep a critical alert.
    for (const { process } of group.servers) process?.settings.reset('maxclients');
  });
  return true;
}

/** The nodes lose their connections to the master, and its certificate fails on new ones. */
export function failCertificate({ world }: BrokerTier, group: TierGroup, forMs: number): boolean {
  const master = masterOf(group);
  if (master?.process == null) return false;
  master.hasBadCertificate = true;
  for (const session of [...master.process.sessions.values()])
    if (/^(pollux|ns)-/.test(session.user?.name ?? '')) master.process.drop(session, 'closed by the server');
  world.at(forMs, () => {
    master.hasBadCertificate = false;
    const rival = group.servers.find((server) => server !== master && server.process?.link.master === null);
    demand(rival === undefined, 'a certificate deposes no master', () => `${rival?.address} was promoted`);
  });
  return true;
}
