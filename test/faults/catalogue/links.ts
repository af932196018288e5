/** Links that die without a word, and replicas that read without being members. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { eventually } from '../../support/eventually.ts';
import { takenByLeader } from '../../support/ground.ts';
import { startRedis } from '../../support/redis-server.ts';
import { type Fault, type GroundSpec, withAndWithoutDisks } from '../fault.ts';
import { GROUP } from '../fault-ground.ts';
import type { Scene } from '../scene.ts';

const PLAIN: GroundSpec = { layout: '2+1', policy: 'cross-idc', onShortage: 'degrade', special: 'plain' };

/** Drops every packet of the connections that nodes and slaves have to the servers now. */
async function forgetConnections(scene: Scene): Promise<void> {
  const rules: string[] = [];
  for (const { redis } of [await scene.master(), ...(await scene.slaves())]) {
    const list = String(await redis.client().client('LIST'));
    for (const [, host, port] of list.matchAll(/ addr=([\d.]+):(\d+) .* user=(?:repl-|ns-|pollux-)/g))
      rules.push(`ip saddr ${host} tcp sport ${port} drop`, `ip daddr ${host} tcp dport ${port} drop`);
  }
  const table = `table inet forgotten { chain cut { type filter hook forward priority 0;\n${rules.join('\n')}\n}\n}`;
  const [command = '', ...parameters] = scene.ground.sites.inRouter(['nft', table]);
  await promisify(execFile)(command, parameters);
}

const firewallForgets: Fault = {
  ...PLAIN,
  name: 'firewall-forgets-connections',
  what: 'the connections of slaves and nodes are dropped without a word: slaves connect again',
  // Redis's own timeout must not end the fault.
  redisConfig: ['repl-timeout 3600'],
  usesUp: true,
  run: async (scene) => {
    await forgetConnections(scene);
    for (const { id, redis } of await scene.slaves()) {
      const client = redis.client();
      const offset = async () => /master_repl_offset:(\d+)/.exec(await client.info('replication'))?.[1];
      await scene.acknowledges();
      const before = await offset();
      await eventually(`${id} receives again`, async () => (await offset()) !== before);
    }
    await scene.whole();
  },
};

const sourceOfReaderPromoted: Fault = {
  ...PLAIN,
  name: 'slave-of-a-reader-promoted',
  what: 'the slave that feeds an outside replica becomes the master: the replica goes on at another slave',
  usesUp: true,
  run: async (scene) => {
    const { sites, admin } = scene.ground;
    const parameters = { group: GROUP };
    const { epoch } = await scene.group();
    const source = await scene.slaveAt('idc-b');
    const config = [`replicaof ${source.redis.address.replace(':', ' ')}`];
    const reader = await startRedis({ machine: await sites.host('idc-b', 'reports'), config });
    const client = reader.client();
    const linkedPort = async () =>
      Number(/master_port:(\d+)\s+master_link_status:up/.exec(await client.info('replication'))?.[1] ?? 0);
    try {
      const body = { name: 'reports', role: 'replica', address: reader.address } as const;
      await takenByLeader(() => admin.call('readerAdd', { parameters, body }), 'reader add');
      await eventually('the reader is linked', async () => (await linkedPort()) === source.redis.port);
      await eventually(
        'the move begins',
        async () => (await admin.call('switchover', { parameters, body: { to: source.id } })).ok,
      );
      const master = await scene.failsOver(epoch);
      // The master's own list decides, because the reader reports its old link until it notices the disconnect.
      const atMaster = master.redis.client();
      const upstream = await eventually('the reader is linked again', async () => {
        if ((await atMaster.info('replication')).includes(`,port=${reader.port},`)) return 'master';
        return ![0, master.redis.port].includes(await linkedPort()) && 'slave';
      });
      if (upstream === 'master') throw new Error('the reader replicates from the master');
    } finally {
      await reader.stop();
    }
  },
};

export const LINKS: readonly Fault[] = [firewallForgets, sourceOfReaderPromoted].flatMap(withAndWithoutDisks);
