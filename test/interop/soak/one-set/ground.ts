/** Three nodes, and one RocketMQ set of three brokers with the plug-in. */
import { join } from 'node:path';
import { must } from '../../../../src/core/primitives/assert.ts';
import { IDCS } from '../../../support/ground.ts';
import { delaySites } from '../../../support/site-delay.ts';
import { PATIENT_CONSENSUS } from '../../../support/tier.ts';
import type { Progress } from '../../progress.ts';
import type { GroundPlanner } from '../../rocketmq/ground.ts';
import { type Jars, resolveBroker } from '../../rocketmq/jars.ts';
import { FOR_QUICK_CLIENTS, startPolluxTier, WITHOUT_PROBES } from '../../rocketmq/pollux-tier.ts';
import { prepareGround } from '../../rocketmq/prepare.ts';
import { brokerServersOf, type SoakGround } from '../ground.ts';
import { USUAL_LATENCY } from '../layout.ts';
import { Disks } from './disks.ts';
import { BROKER_PROPERTIES, BROKER_SETTINGS, CLIENT_PROPERTIES, oldClientHostIn, SET } from './layout.ts';

const BROKER_IDCS = ['idc-a', 'idc-a', 'idc-b'] as const;
/** A broker's start takes a whole core, and must not cost the nodes their leader. */
const CONSENSUS = { ...PATIENT_CONSENSUS, heartbeatIntervalMs: 300 };

export type OneSetGround = SoakGround & { readonly disks: Disks };

function plannerOf(release: string, disks: Disks): GroundPlanner {
  return async (directory, sites) => {
    for (const position of BROKER_IDCS.keys()) await disks.mount(join(directory, `${SET}-${position + 1}`));
    for (const idc of IDCS) await sites.host(idc, oldClientHostIn(idc));
    return {
      sets: [
        {
          name: SET,
          version: 'newest',
          release: await resolveBroker(release),
          idcs: BROKER_IDCS,
          settings: BROKER_SETTINGS,
          properties: BROKER_PROPERTIES,
        },
      ],
      // The quiet episodes need a log that does not grow.
      configuration: { ...FOR_QUICK_CLIENTS, ...WITHOUT_PROBES, consensus: CONSENSUS },
      client: {
        properties: CLIENT_PROPERTIES,
        hosts: {
          'idc-a': await sites.host('idc-a', 'client-idc-a'),
          'idc-b': await sites.host('idc-b', 'client-idc-b'),
        },
      },
    };
  };
}

/** Prepares the ground, runs `work` on it, and removes it. */
export async function withOneSet<Result>(
  { jars, keep, release }: { readonly jars: Jars; readonly keep: boolean; readonly release: string },
  progress: Progress,
  work: (ground: OneSetGround) => Promise<Result>,
): Promise<Result> {
  const disks = new Disks();
  // The ground closes its tier before it removes its folder, also when its preparation fails.
  const startTier: typeof startPolluxTier = async (...parameters) => {
    const tier = await startPolluxTier(...parameters);
    return { ...tier, close: () => tier.close().finally(() => disks.unmount()) };
  };
  const rocketmq = await prepareGround(jars, startTier, progress, {
    keep,
    planner: plannerOf(release, disks),
  });
  try {
    const { sites } = rocketmq;
    const tier = must(rocketmq.tier.pollux, 'the nodes are ours');
    const delay = await delaySites(sites, USUAL_LATENCY);
    const ground = { sites, tier, rocketmq, servers: brokerServersOf(rocketmq), delay, disks };
    return await work(ground).finally(delay.heal);
  } finally {
    if (keep) await disks.keep();
    await rocketmq.close();
  }
}
