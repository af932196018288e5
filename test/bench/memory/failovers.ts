/** The faults of `bench memory`. Each waits for its failover, and none restarts a node, which would hide a leak. */
import { z } from 'zod';
import { eventually, WAIT_LIMIT_MS } from '../../support/eventually.ts';
import { type Ground, type Idc, isWhole } from '../../support/ground.ts';
import type { Tier } from '../../support/tier.ts';
import type { Defer } from '../closing.ts';
import { type Forked, forkBeside } from '../processes/forked.ts';
import { GROUP } from './requests.ts';

const SETS = 2;
const TOPICS = 100;
const HOSTS = { 'idc-a': '127.0.77.1', 'idc-b': '127.0.77.2' } as const;

export type StandIns = Readonly<Record<Idc, Forked>>;

const arrangeSets = (standIns: StandIns) =>
  eventually('all sets have their master in idc-a, and their slave in sync', async () => {
    const answers = Object.values(standIns).map((idc) =>
      idc.ask({ ask: 'arrange' }, z.boolean(), WAIT_LIMIT_MS),
    );
    return (await Promise.all(answers)).every(Boolean);
  });

export async function startStandIns({ nodes }: Tier, defer: Defer): Promise<StandIns> {
  const addresses = nodes.map(({ rocketmqPort }) => `127.0.0.1:${rocketmqPort}`);
  const start = async (idc: Idc): Promise<Forked> => {
    const forked = forkBeside('rocketmq-idc');
    defer(forked.end);
    const question = {
      ask: 'start',
      idc,
      host: HOSTS[idc],
      nameServers: addresses,
      controllers: addresses,
      sets: SETS,
      topics: TOPICS,
    };
    await forked.ask(question, z.literal(true), WAIT_LIMIT_MS);
    return forked;
  };
  return { 'idc-a': await start('idc-a'), 'idc-b': await start('idc-b') };
}

async function freezeDuring(pid: number, wait: () => Promise<unknown>): Promise<void> {
  process.kill(pid, 'SIGSTOP');
  try {
    await wait();
  } finally {
    process.kill(pid, 'SIGCONT');
  }
}

export async function freezeRocketmqMasters(standIns: StandIns): Promise<void> {
  await arrangeSets(standIns);
  await freezeDuring(standIns['idc-a'].pid, () =>
    eventually('the brokers in idc-b are masters', async () => {
      const masters = await standIns['idc-b'].ask({ ask: 'masters' }, z.array(z.number()));
      return masters.length === SETS;
    }),
  );
}

export async function killRedisMaster(ground: Ground): Promise<void> {
  const master = await eventually('all slaves are in sync', async () => {
    const group = await ground.group(GROUP);
    const server = ground.groups[0]?.servers.find(({ redis }) => redis.address === group.master?.address);
    return isWhole(group) && (server?.redis ?? null);
  });
  await master.kill();
  await eventually('a slave is promoted', async () => {
    const group = await ground.group(GROUP);
    return group.phase.kind === 'active' && group.master?.address !== master.address;
  });
  await master.start();
}

export async function freezeLeader(tier: Tier): Promise<void> {
  const leader = await tier.leader();
  await freezeDuring(leader.pid(), tier.leader);
}
