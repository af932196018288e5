/** A tier and sets of stand-in brokers, whose masters are in idc-a and whose slaves are in idc-b. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { z } from 'zod';
import type { RocketmqTier } from '../../interop/rocketmq/ground.ts';
import type { TierStarter } from '../../interop/rocketmq/prepare.ts';
import { eventually } from '../../support/eventually.ts';
import { IDCS, type Idc } from '../../support/ground.ts';
import { createSites, type Sites } from '../../support/sites.ts';
import type { Defer } from '../closing.ts';
import { type Forked, forkBeside } from '../processes/forked.ts';
import { applyLayout, type LayoutName, type Proxies } from './layouts.ts';
import { placeLeader } from './leader.ts';
import { controllersOf } from './rocketmq-tiers.ts';

const START_WITHIN_MS = 600_000;

export type Plan = {
  readonly sets: number;
  readonly topics: number;
  readonly restMs: number;
  readonly layout: LayoutName;
  readonly leaderSite: Idc;
};
type IdcBrokers = { readonly host: string; readonly process: Forked };
export type Stage = {
  readonly sites: Sites;
  readonly tier: RocketmqTier;
  readonly brokers: Readonly<Record<Idc, IdcBrokers>>;
  readonly proxies: Proxies;
};

export async function prepareStandIns(startTier: TierStarter, plan: Plan, defer: Defer): Promise<Stage> {
  const directory = mkdtempSync(join(tmpdir(), 'pollux-stand-ins-'));
  defer(() => rmSync(directory, { recursive: true, force: true }));
  const sites = await createSites();
  defer(sites.close);
  const tier = await startTier(sites, directory);
  defer(tier.close);
  await placeLeader(sites, controllersOf(tier), plan.leaderSite);
  const startBrokers = async (idc: Idc): Promise<IdcBrokers> => {
    const { address: host, command } = await sites.host(idc, `brokers-${idc}`);
    const forked = forkBeside('rocketmq-idc', command);
    defer(forked.end);
    const question = {
      ask: 'start',
      idc,
      host,
      nameServers: tier.nodes.map(({ nameServer }) => nameServer),
      controllers: tier.nodes.map(({ controller }) => controller),
      sets: plan.sets,
      topics: plan.topics,
    };
    await forked.ask(question, z.literal(true), START_WITHIN_MS);
    return { host, process: forked };
  };
  const brokers = { 'idc-a': await startBrokers('idc-a'), 'idc-b': await startBrokers('idc-b') };
  const arrangeSets = () =>
    eventually('all sets have their master in idc-a, and their slave in sync', async () => {
      const answers = await Promise.all(
        IDCS.map((idc) => brokers[idc].process.ask({ ask: 'arrange' }, z.boolean())),
      );
      return answers.every(Boolean);
    });
  const proxies = await applyLayout(sites, plan.layout, defer);
  // The load of the first registrations can cause an election.
  await placeLeader(sites, controllersOf(tier), plan.leaderSite);
  await arrangeSets();
  await pause(plan.restMs);
  await arrangeSets();
  return { sites, tier, brokers, proxies };
}
