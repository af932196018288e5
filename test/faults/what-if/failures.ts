/** The single failures that forecasts are held against: the words that ask about each, and how it is made and repaired. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../../support/eventually.ts';
import type { TierNode } from '../../support/tier.ts';
import { serverOf, type TrialGround } from './ground.ts';

export type Made = { readonly struck: readonly string[]; repair(): Promise<unknown> | undefined };

export type Failure = {
  readonly name: string;
  /** What follows `pollux what-if`. */
  readonly words: (ground: TrialGround, leader: TierNode) => string;
  readonly make: (ground: TrialGround, leader: TierNode) => Promise<Made>;
  /** The forecast has to give these groups these outcomes, or the trial would not show what it is there for. */
  readonly shows?: Readonly<Record<string, string>>;
  /** The command that the forecast names for this group is run while the failure lasts, and has to bring writes back. */
  readonly remedy?: string;
};

const serverKilled = (id: string): Pick<Failure, 'words' | 'make'> => ({
  words: () => id,
  make: async (ground) => {
    const { redis } = serverOf(ground, id);
    await redis.kill();
    return { struck: [id], repair: () => redis.start() };
  },
});

const nodeKilled = (
  pick: (ground: TrialGround, leader: TierNode) => TierNode,
): Pick<Failure, 'words' | 'make'> => ({
  words: (ground, leader) => pick(ground, leader).name,
  make: async (ground, leader) => {
    const node = pick(ground, leader);
    await node.kill();
    return { struck: [node.name], repair: () => node.start() };
  },
});

const linkCut = (one: string, other: string): Pick<Failure, 'words' | 'make'> => ({
  words: () => `link ${one} ${other}`,
  make: async ({ sites }) => ({ struck: [], repair: (await sites.cut(one, other)).heal }),
});

/** No packet leaves or reaches the site, and its processes stand still. They keep their data, so that it can be read back. */
const siteLost = (site: string): Pick<Failure, 'words' | 'make'> => ({
  words: () => site,
  make: async ({ sites, tier, groups }) => {
    const nodes = tier.nodes.filter((node) => node.site === site);
    const servers = groups.flatMap((group) => group.servers).filter((server) => server.site === site);
    const processes = [...nodes, ...servers.map(({ redis }) => redis)];
    const others = tier.nodes.map((node) => node.site).filter((other) => other !== site);
    const cut = await sites.cut(site, others);
    for (const one of processes) one.signal('SIGSTOP');
    return {
      struck: [...nodes.map(({ name }) => name), ...servers.map(({ id }) => id)],
      repair: async () => {
        await cut.heal();
        for (const one of processes) one.signal('SIGCONT');
      },
    };
  },
});

const LAGGING_KILOBITS = 400;
const LARGE_BODY_BYTES = 8_000;

/** Large messages, and a narrow way to the slave. The master has to be seen `behindBytes` ahead of it. */
const slaveLags = (name: string, id: string, behindBytes: number): Pick<Failure, 'words' | 'make'> => ({
  words: () => `lagging ${id}`,
  make: async (ground) => {
    const group = ground.groups.find((one) => one.name === name) ?? assert.fail(name);
    const { bodyBytes } = group;
    const narrow = await ground.sites.narrow(id, LAGGING_KILOBITS);
    group.bodyBytes = LARGE_BODY_BYTES;
    const repair = (): Promise<unknown> => {
      group.bodyBytes = bodyBytes;
      return narrow.heal();
    };
    // A master does not list a slave that has dropped out, or that follows another member. That one is asked itself.
    const ownOffset = async (): Promise<number> =>
      Number(/slave_repl_offset:(\d+)/.exec(await serverOf(ground, id).client.info('replication'))?.[1]);
    await eventually(`${id} lags`, async () => {
      const info = await serverOf(ground, `${name}-1`).client.info('replication');
      const { port } = serverOf(ground, id).redis;
      const confirmed = new RegExp(`,port=${port},state=online,offset=(\\d+)`).exec(info)?.[1];
      const ahead = Number(/master_repl_offset:(\d+)/.exec(info)?.[1]);
      return ahead - (confirmed === undefined ? await ownOffset() : Number(confirmed)) >= behindBytes;
    });
    return { struck: [id], repair };
  },
});

async function fillDisk(ground: TrialGround): Promise<Made> {
  const filler = join(ground.smallDisk, 'filler');
  const { redis, client } = serverOf(ground, 'search-1');
  assert.throws(() => writeFileSync(filler, Buffer.alloc(64 * 1_024 * 1_024)), { code: 'ENOSPC' });
  await eventually('a write fails', async () =>
    /aof_last_write_status:err/.test(await client.info('persistence')),
  );
  return {
    struck: ['search-1'],
    repair: async () => {
      rmSync(filler);
      // As a slave it may have ended by itself.
      await redis.kill();
      await redis.start();
    },
  };
}

const SILENT_DNS = "require('node:dgram').createSocket('udp4').bind(53, () => console.log('listens'))";

async function takeDnsAway({ sites, scratch }: TrialGround): Promise<Made> {
  const host = await sites.host('witness', 'dns');
  const dns = host.spawn([process.execPath, '-e', SILENT_DNS], { stdio: ['ignore', 'pipe', 'inherit'] });
  await once(dns.stdout ?? dns, 'data');
  const hosts = readFileSync(join(scratch, 'hosts'));
  writeFileSync(join(scratch, 'resolv.conf'), `nameserver ${host.address}\n`);
  writeFileSync(join(scratch, 'hosts'), '127.0.0.1 localhost\n');
  return {
    struck: [],
    repair: () => {
      writeFileSync(join(scratch, 'hosts'), hosts);
      dns.kill('SIGKILL');
    },
  };
}

export const FAILURES: readonly Failure[] = [
  { name: 'a master', ...serverKilled('orders-1'), shows: { orders: 'failsOver' } },
  { name: 'a slave', ...serverKilled('billing-2'), shows: { billing: 'blocked' }, remedy: 'billing' },
  { name: 'the node that leads', ...nodeKilled((_, leader) => leader) },
  {
    name: 'a node that does not lead',
    ...nodeKilled(
      ({ tier }, leader) => tier.nodes.find((node) => node !== leader) ?? assert.fail('no follower'),
    ),
  },
  { name: 'the witness', ...siteLost('witness') },
  { name: 'the link between idc-a and the witness', ...linkCut('idc-a', 'witness') },
  { name: 'the link between idc-b and the witness', ...linkCut('idc-b', 'witness') },
  {
    name: "a master's disk is full",
    words: () => 'disk full search-1',
    make: fillDisk,
    shows: { search: 'failsOver' },
  },
  {
    name: 'a master is frozen',
    words: () => 'frozen ledger',
    shows: { ledger: 'failsOver' },
    make: async (ground) => {
      const { redis } = serverOf(ground, 'ledger-1');
      redis.signal('SIGSTOP');
      return { struck: ['ledger-1'], repair: () => void redis.signal('SIGCONT') };
    },
  },
  { name: 'DNS is gone', words: () => 'dns gone', make: takeDnsAway },
  {
    name: 'a slave lags that can be spared',
    ...slaveLags('search', 'search-3', 5 * LARGE_BODY_BYTES),
    shows: { search: 'unaffected' },
  },
  {
    name: 'a slave lags that is needed',
    ...slaveLags('billing', 'billing-2', LARGE_BODY_BYTES),
    shows: { billing: 'goesOn' },
  },
  { name: 'the link between the IDCs', ...linkCut('idc-a', 'idc-b'), shows: { billing: 'blocked' } },
  {
    name: 'a whole IDC',
    ...siteLost('idc-a'),
    shows: {
      orders: 'failsOver',
      billing: 'blocked',
      search: 'staysDown',
      audit: 'staysDown',
      ledger: 'goesOn',
    },
    remedy: 'audit',
  },
];
