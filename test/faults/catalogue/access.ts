/** Servers that are well, and to which no new connection comes about: for a name, a certificate, or a lack of places. */
import { once } from 'node:events';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { issue } from '../../support/certificates.ts';
import { eventually } from '../../support/eventually.ts';
import type { Fault } from '../fault.ts';
import { GROUP } from '../fault-ground.ts';
import type { Scene } from '../scene.ts';
import { ADMINISTRATOR } from '../specials.ts';

const GROUND = { layout: '2+1', policy: 'cross-idc', onShortage: 'degrade', usesUp: true } as const;

const SILENT_DNS = "require('node:dgram').createSocket('udp4').bind(53, () => console.log('listens'))";

const alertEnds = (scene: Scene, cause: string) =>
  eventually(`no alert ${cause}`, async () =>
    (await scene.group()).alerts.every((alert) => alert.cause !== cause),
  );

const zoneLost: Fault = {
  ...GROUND,
  special: 'named',
  name: 'idc-lost-with-its-dns-zone',
  what: "the master's IDC stands still, and its names get no answer: the other IDC takes over",
  run: async (scene) => {
    const { sites, scratch } = scene.ground;
    const host = await sites.host('witness', 'dns');
    const dns = host.spawn([process.execPath, '-e', SILENT_DNS], { stdio: ['ignore', 'pipe', 'inherit'] });
    try {
      await once(dns.stdout ?? dns, 'data');
      const { epoch } = await scene.group();
      const lost = [
        await scene.leads('idc-a'),
        (await scene.master()).redis,
        (await scene.slaveAt('idc-a')).redis,
      ];
      await eventually('each node has reached each server', async () =>
        (await scene.group()).replicas.every(
          ({ evidence }) => evidence.filter(({ standing }) => standing === 'alive').length === 3,
        ),
      );
      const hosts = readFileSync(join(scratch, 'hosts'), 'utf8');
      writeFileSync(join(scratch, 'resolv.conf'), `nameserver ${host.address}\n`);
      writeFileSync(join(scratch, 'hosts'), hosts.replaceAll(/^.*\.idc-a\.test$/gm, ''));
      for (const one of lost) one.signal('SIGSTOP');
      await scene.failsOver(epoch);
      await scene.acknowledges();
      // A node that starts now knows no address, and asks for two silent names before the one that it needs.
      const node = scene.nodeAt('idc-b');
      await node.kill();
      await node.start();
      await scene.alerts(/pollux-b cannot open .* orders-1\.idc-a\.test is not resolved/);
      if ((await scene.group()).alerts.some(({ message }) => /idc-b\.test is not resolved/.test(message)))
        throw new Error('silent names hold up one that resolves');
      writeFileSync(join(scratch, 'hosts'), hosts);
      for (const one of lost) one.signal('SIGCONT');
      await alertEnds(scene, 'nameNotResolved');
    } finally {
      dns.kill('SIGKILL');
    }
  },
};

const slavesFull: Fault = {
  ...GROUND,
  special: 'administrator',
  name: 'master-and-leader-killed-slaves-full',
  what: 'the slaves take no new connection: one is promoted, the other follows it, and the restarted node gets in',
  run: async (scene) => {
    const { epoch } = await scene.group();
    const master = await scene.master();
    const leader = await scene.leader();
    const slaves = await scene.slaves();
    for (const { redis } of slaves) await redis.client(ADMINISTRATOR).config('SET', 'maxclients', '1');
    await Promise.all([leader.kill(), master.redis.kill()]);
    await scene.failsOver(epoch);
    await Promise.all([leader.start(), master.redis.start()]);
    await scene.whole();
    await eventually('each node has a place at each server', async () =>
      (await scene.group()).replicas.every(
        ({ evidence }) =>
          evidence.filter(({ outcome, standing }) => standing === 'alive' && outcome.kind === 'answered')
            .length === 3,
      ),
    );
    const body = { set: { maxclients: '1000' } };
    await eventually(
      'the limit is raised',
      async () => (await scene.ground.admin.call('groupAlign', { parameters: { group: GROUP }, body })).ok,
    );
    await alertEnds(scene, 'serverFull');
  },
};

const certificateRenewed: Fault = {
  ...GROUND,
  special: 'tls',
  name: 'certificate-rejected-and-renewed',
  what: "a restarted slave rejects the nodes' certificate: an alert says so, and a renewal on disk ends it",
  run: async (scene) => {
    const { scratch } = scene.ground;
    const { epoch } = await scene.group();
    const { redis } = await scene.slaveAt('idc-a');
    copyFileSync(join(scratch, 'ca.pem'), join(scratch, 'trusted.pem'));
    await redis.kill();
    await redis.start();
    await scene.alerts(/the server rejects the node's certificate/);
    issue(scratch, 'node', 'ca');
    await alertEnds(scene, 'certificate');
    await scene.whole();
    await scene.keepsEpoch(epoch);
  },
};

export const ACCESS: readonly Fault[] = [zoneLost, slavesFull, certificateRenewed];
