/** Another server answers at an address, or the same one with a file that somebody has put back. */
import assert from 'node:assert/strict';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../../support/eventually.ts';
import { type RedisServer, startRedis } from '../../support/redis-server.ts';
import { type Fault, type GroundSpec, withAndWithoutDisks } from '../fault.ts';

const PLAIN: GroundSpec = { layout: '2+1', policy: 'cross-idc', onShortage: 'degrade', special: 'plain' };

/** The server's file without what pollux wrote into it. */
const templateOf = (server: RedisServer): string =>
  server.fileText().replace(/^(user|replicaof|min-replicas-\S+) .*\n/gm, '');

/** A directory with the snapshot of a server that pollux has never seen. */
async function unknownServersData(parent: string): Promise<string> {
  const directory = mkdtempSync(join(parent, 'stranger-'));
  const stranger = await startRedis({ config: [`dir ${directory}`] });
  await stranger.client().pipeline().set('of-a-stranger', '1').save().exec();
  await stranger.stop();
  return directory;
}

export const IDENTITIES: readonly Fault[] = [
  ...withAndWithoutDisks({
    ...PLAIN,
    name: 'stranger-at-masters-address',
    what: "another server with data starts at the killed master's address: it is named, and keeps its data",
    run: async (scene) => {
      const { epoch } = await scene.group();
      const { redis } = await scene.master();
      const own = redis.fileText();
      const directory = await unknownServersData(redis.directory);
      writeFileSync(redis.configFile, `${templateOf(redis)}\nappendonly no\ndir ${directory}\n`);
      await redis.kill();
      await redis.start();
      await scene.failsOver(epoch);
      await scene.alerts(/is left alone/);
      await scene.acknowledges();
      const client = redis.client();
      // Consumers may have created their streams there, before they had the new route.
      assert.equal(await client.incr('of-a-stranger').finally(() => client.disconnect()), 2);
      await redis.kill();
      writeFileSync(redis.configFile, own);
      await redis.start();
    },
  }),
  ...withAndWithoutDisks({
    ...PLAIN,
    name: 'master-file-put-back',
    what: 'the master restarts with its original redis.conf: it is fenced, prepared anew and taken back',
    run: async (scene) => {
      const { epoch } = await scene.group();
      const { redis } = await scene.master();
      writeFileSync(redis.configFile, templateOf(redis));
      await redis.kill();
      await redis.start();
      await scene.failsOver(epoch);
      await eventually('its file fences it again', () => /^replicaof 127.0.0.1 1$/m.test(redis.fileText()));
    },
  }),
];
