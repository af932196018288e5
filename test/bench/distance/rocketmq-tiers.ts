/** The two tiers that RocketMQ's benchmarks with distance compare: three nodes, and a stock name server and controller at each site. */
import { REQUEST } from '../../../src/rocketmq/wire/codes.ts';
import type { GroundPlan, RocketmqTier } from '../../interop/rocketmq/ground.ts';
import { findJars, type Jars, VERSIONS } from '../../interop/rocketmq/jars.ts';
import { FOR_QUICK_CLIENTS, startPolluxTier } from '../../interop/rocketmq/pollux-tier.ts';
import type { TierStarter } from '../../interop/rocketmq/prepare.ts';
import { type ControllerKind, startStockTier } from '../../interop/rocketmq/stock-tier.ts';
import { type RemotingClient, remotingClient } from '../../support/remoting-client.ts';
import { PATIENT_CONSENSUS } from '../../support/tier.ts';
import type { Progress, Selection, Size } from '../benchmark.ts';
import { type Voter, votersOf } from './leader.ts';

/** By default a controller looks for dead brokers only every 5 s, which would waste the brokers' short heartbeat timeout. */
const QUICK_SCANS = { scanNotActiveBrokerInterval: 1_000, scanInactiveMasterInterval: 1_000 } as const;

export const describeStock = (controller: ControllerKind): string =>
  `name servers and ${controller} controllers of RocketMQ ${VERSIONS.newest}, which scan for dead brokers every second`;

export async function needJars(progress: Progress): Promise<Jars> {
  const jars = await findJars(progress);
  if ('why' in jars) throw new Error(jars.why);
  return jars;
}

/** A tiny run has to work on a busy machine, so its nodes wait longer for their leader. */
export function polluxStarter(size: Size): TierStarter {
  if (size === 'full') return startPolluxTier;
  return (sites, directory, plan = { sets: [] }) => {
    const configuration = { ...FOR_QUICK_CLIENTS, ...plan.configuration, consensus: PATIENT_CONSENSUS };
    return startPolluxTier(sites, directory, { ...plan, configuration });
  };
}

/** The tiers that the command line asks for, by name. */
export function tierStarters(
  jars: Jars,
  size: Size,
  { alone, controller }: Selection,
  stock: NonNullable<GroundPlan['stock']>,
): ReadonlyMap<string, TierStarter> {
  const starters = new Map<string, TierStarter>([['pollux', polluxStarter(size)]]);
  if (!alone)
    starters.set('stock', (sites, directory) =>
      startStockTier(sites, jars, directory, controller, stock.sites, { ...stock, controller: QUICK_SCANS }),
    );
  return starters;
}

export function connectTo(address: string): Promise<RemotingClient> {
  const [host = '', port] = address.split(':');
  return remotingClient({ host, port: Number(port) });
}

export function controllersOf({ pollux, nodes }: RocketmqTier): readonly Voter[] {
  if (pollux !== null) return votersOf(pollux);
  return nodes.map(({ name, site, controller }) => ({
    name,
    site,
    leads: async () => {
      const client = await connectTo(controller);
      const { fields } = await client.ask(REQUEST.controllerGetMetadataInfo).finally(client.close);
      return fields.get('isLeader') === 'true';
    },
  }));
}
