/**
 * The site of the Raft leader decides how many round trips a failover takes, and whether the loss of an IDC begins with an
 * election. So the benchmarks choose that site, for pollux and for RocketMQ's controllers alike.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { z } from 'zod';
import { eventually } from '../../support/eventually.ts';
import type { Idc } from '../../support/ground.ts';
import type { Sites } from '../../support/sites.ts';
import type { Tier } from '../../support/tier.ts';

const MOST_ELECTIONS = 20;
const ASK_EVERY_MS = 200;
/** The time in which a former leader connects again and catches up, so that it can win the next election. */
const REJOIN_MS = 3_000;

/** A member of a Raft group. `name` is the name of its host. */
export type Voter = { readonly name: string; readonly site: string; leads(): Promise<boolean> };

const statusSchema = z.object({ node: z.object({ role: z.string() }) });

export const votersOf = (tier: Tier): readonly Voter[] =>
  tier.nodes.map((node) => ({
    name: node.name,
    site: node.site,
    leads: async () => {
      const { body } = await tier.call('GET', '/v1/status', undefined, node);
      return statusSchema.parse(body).node.role === 'leader';
    },
  }));

/** Odd rounds have the leader beside the masters, and even rounds have it in the other IDC. */
export const leaderSiteOfRound = (round: number): Idc => (round % 2 === 1 ? 'idc-a' : 'idc-b');

export const leaderAmong = (voters: readonly Voter[]): Promise<Voter> =>
  eventually(`exactly one of ${voters.map(({ name }) => name).join(', ')} leads`, async () => {
    const answers = await Promise.all(voters.map((voter) => voter.leads()));
    const [leader, rival] = voters.filter((_, position) => answers[position]);
    if (leader !== undefined && rival === undefined) return leader;
    await pause(ASK_EVERY_MS);
    return null;
  });

/** Cuts each leader off from the other voters until one at `site` is elected. A restart would discard the compiled code. */
export async function placeLeader(sites: Sites, voters: readonly Voter[], site: Idc): Promise<void> {
  for (let elections = 0; elections < MOST_ELECTIONS; elections += 1) {
    const leader = await leaderAmong(voters);
    if (leader.site === site) return;
    const others = voters.filter((voter) => voter !== leader);
    const cut = await sites.cut(
      leader.name,
      others.map(({ name }) => name),
    );
    await leaderAmong(others);
    await cut.heal();
    await pause(REJOIN_MS);
  }
  throw new Error(`the leader is not in ${site} after ${MOST_ELECTIONS} elections`);
}
