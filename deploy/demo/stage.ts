/** What the demonstration runs on: three nodes and six Redis servers, and for a drill real RocketMQ brokers where it can. */

import { Redis } from 'ioredis';
import { LocalTier, portsFrom } from '../../src/main/dev/local-tier.ts';
import type { RocketmqGround, SetPlan } from '../../test/interop/rocketmq/ground.ts';
import { findJars, type Jars, VERSIONS } from '../../test/interop/rocketmq/jars.ts';
import { FOR_QUICK_CLIENTS, rocketmqTierOf } from '../../test/interop/rocketmq/pollux-tier.ts';
import { prepareGround as prepareBrokers } from '../../test/interop/rocketmq/prepare.ts';
import { createTopics } from '../../test/interop/rocketmq/topics.ts';
import { freeDevPort } from '../../test/support/dev.ts';
import {
  declareTopic,
  type Ground,
  type GroundAccess,
  prepareGround,
  TOPIC,
  TWO_GROUPS,
  taken,
} from '../../test/support/ground.ts';
import { polluxEntry } from '../../test/support/pollux-process.ts';
import { type Sites, whyNoSites } from '../../test/support/sites.ts';
import { tierDirectory } from '../../test/support/tier.ts';

/** Run last to first when the demonstration ends. */
export type Cleanups = (() => Promise<void>)[];

export type Stage = {
  readonly ground: GroundAccess;
  readonly rocketmq: RocketmqGround | { readonly why: string };
};

/** Brokers newer than 5.3.3 may answer SEND_OK to what a planned move cuts off, under any controller. */
const BROKER_SET: SetPlan = { name: 'set-a', version: 'older', idcs: ['idc-a', 'idc-a', 'idc-b'] };

export const progress = (line: string): void => void process.stderr.write(`  ${line}\n`);

/** Brokers have fixed ports, so each needs a network of its own. */
export async function findBrokers(): Promise<Jars | { readonly why: string }> {
  const why = await whyNoSites();
  if (why !== null) return { why: `brokers need networks of their own: ${why}` };
  progress('looking for RocketMQ; Maven fetches it the first time, which takes a minute or two');
  return findJars(() => undefined);
}

/** Every node serves the console. That of the witness is at the site that no drill empties. */
export const consoleUrl = ({ urls }: GroundAccess['tier']): string => `${urls.at(-1)}/`;

const showConsole = (tier: GroundAccess['tier']): void =>
  void process.stderr.write(`\nThe console:  ${consoleUrl(tier)}\n\n`);

/** The tier of `pollux dev`, on free ports. */
async function startLocally(cleanups: Cleanups): Promise<GroundAccess> {
  const groups = ['orders-a', 'orders-b'] as const;
  const local = new LocalTier({
    command: polluxEntry,
    directory: tierDirectory(),
    cluster: 'default',
    groups,
    isDurable: false,
    portOf: portsFrom(await freeDevPort()),
  });
  const { admin, urls } = local;
  const tier = { urls: local.urls, token: 'developer', caFile: null };
  cleanups.unshift(() => local.stop());
  progress(
    `starting ${urls.length} nodes and two broker groups of three Redis servers, as \`pollux dev\` does`,
  );
  await local.start();
  await declareTopic(admin, TOPIC, groups);
  showConsole(tier);
  const serverOf = ({ id, site, port, child }: LocalTier['groups'][number]['servers'][number]) => ({
    id,
    site,
    redis: {
      client: () => new Redis(port, '127.0.0.1'),
      kill: () => child.kill(),
      start: async () => child.start(),
    },
  });
  return {
    tier,
    admin,
    groups: local.groups.map(({ name, servers }) => ({ name, servers: servers.map(serverOf) })),
    group: async (name) => taken(await local.group(name), name),
  };
}

/** Beside RocketMQ's brokers, every process has a network of its own. */
function startGround(sites: Sites): Promise<Ground> {
  const machineFor = (site: string, name: string) => sites.host(site, name);
  return prepareGround({
    layout: TWO_GROUPS,
    machineFor,
    tier: { timing: 'default', machineFor, configuration: FOR_QUICK_CLIENTS },
    onTier: showConsole,
    progress,
  });
}

export async function prepareStage(
  brokers: Jars | { readonly why: string },
  cleanups: Cleanups,
): Promise<Stage> {
  if ('why' in brokers) return { ground: await startLocally(cleanups), rocketmq: brokers };
  const started: Ground[] = [];
  const startTier = async (sites: Sites, directory: string) => {
    const ground = await startGround(sites);
    started.push(ground);
    progress(
      `starting ${BROKER_SET.idcs.length} brokers of RocketMQ ${VERSIONS[BROKER_SET.version]}, and a Java client in each IDC`,
    );
    return { ...rocketmqTierOf(ground.tier, directory), close: () => ground.close() };
  };
  const rocketmq = await prepareBrokers(brokers, startTier, () => undefined, { sets: [BROKER_SET] });
  cleanups.unshift(() => rocketmq.close());
  const [ground] = started;
  if (ground === undefined) throw new Error('brokers are started after their tier');
  progress(`broker set ${BROKER_SET.name} is whole; its slaves copy the topics within ten seconds`);
  await createTopics(rocketmq);
  return { ground, rocketmq };
}
