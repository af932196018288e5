/** Three nodes of ours, a host at each site. */
import { copyFileSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { withEntry } from '../../real/former-build.ts';
import { polluxEntry, runPollux } from '../../support/pollux-process.ts';
import { ELECTION, repeatOn } from '../../support/repeat-on.ts';
import type { Sites } from '../../support/sites.ts';
import { foundTier, type TierNode as PolluxNode, startTier, type Tier } from '../../support/tier.ts';
import { type GroundPlan, type RocketmqTier, SITES, type Site, type TierNode } from './ground.ts';

/** The agents' producers poll for routes each second, so a drill need not wait for the default poll. */
export const FOR_QUICK_CLIENTS = { rocketmq: { clientPollMs: 1_000 } } as const;

/** For rows that decide which bytes a broker's log has, or that count all messages in the topic of a set. */
export const WITHOUT_PROBES = { governance: { probes: { enabled: false } } } as const;

function siteOf(name: string): Site {
  const found = SITES.find((site) => site === name);
  if (found === undefined) throw new Error(`${name} is no site`);
  return found;
}

export async function startPolluxTier(
  sites: Sites,
  directory: string,
  plan?: GroundPlan,
): Promise<RocketmqTier> {
  const tier = await startTier({
    machineFor: async (site, name) =>
      withEntry(await sites.host(site, name), () => plan?.entryOf?.(name) ?? polluxEntry),
    timing: 'default',
    configuration: plan?.configuration ?? FOR_QUICK_CLIENTS,
    environment: plan?.environment ?? {},
    processOptions: () => plan?.processOptions ?? [],
  });
  return rocketmqTierOf(tier, directory);
}

/** `directory` gets the nodes' logs at the end. */
export function rocketmqTierOf(tier: Tier, directory: string): RocketmqTier {
  const nodes = tier.nodes.map(nodeOf);
  return {
    kind: 'pollux',
    what: `${nodes.length} nodes`,
    nodes,
    operator: (...request) => tier.call(...request),
    pollux: tier,
    backUp: () => backUp(tier),
    leading: async () => {
      const { name } = await tier.leader();
      const found = nodes.find((node) => node.name === name);
      if (found === undefined) throw new Error(`${name} is no node`);
      return found;
    },
    close: async () => {
      for (const { logFile } of tier.nodes) copyFileSync(logFile, join(directory, basename(logFile)));
      await tier.close();
    },
  };
}

async function backUp({ nodes, directory, urls, token, caFile }: Tier): Promise<() => Promise<void>> {
  const pollux = async (...line: readonly string[]): Promise<void> => {
    const { code, stderr } = await runPollux(line, { POLLUX_NODES: urls.join(','), POLLUX_TOKEN: token });
    if (code !== 0) throw new Error(stderr);
  };
  const file = join(directory, 'backup');
  await pollux('tier', 'backup', file);
  return async () => {
    await Promise.all(nodes.map((node) => node.kill()));
    for (const { dataDirectory } of nodes) rmSync(dataDirectory, { recursive: true });
    await foundTier(nodes, { directory, token, caFile });
    await repeatOn([ELECTION], () => pollux('tier', 'restore', file, '--apply'));
  };
}

function nodeOf(node: PolluxNode): TierNode {
  const address = `${new URL(node.httpUrl).hostname}:${node.rocketmqPort}`;
  return {
    name: node.name,
    site: siteOf(node.site),
    nameServer: address,
    controller: address,
    isRunning: () => node.isRunning(),
    start: () => node.start(),
    stop: async () => {
      await node.stop();
    },
    kill: () => node.kill(),
  };
}
