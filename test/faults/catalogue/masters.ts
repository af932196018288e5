/** Masters that are busy, gone, or unable to serve, under the default settings of a group. */
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../../support/eventually.ts';
import type { RedisServer } from '../../support/redis-server.ts';
import type { Fault, GroundSpec } from '../fault.ts';
import { pause, type Scene } from '../scene.ts';

const PLAIN: GroundSpec = { layout: '2+1', policy: 'cross-idc', onShortage: 'degrade', special: 'plain' };
const SOON_BUSY: GroundSpec = { ...PLAIN, redisConfig: ['busy-reply-threshold 1000'] };

const BUSY_MS = 4_000;
/** Longer than it takes to see that writes flow, and than a ping takes to show. */
const SETTLE_MS = 1_500;

const keepsItsPlace =
  (strike: (master: RedisServer, scene: Scene) => Promise<unknown>) => async (scene: Scene) => {
    await pause(SETTLE_MS);
    const { epoch, syncSets } = await scene.group();
    await strike((await scene.master()).redis, scene);
    await scene.acknowledges();
    await pause(SETTLE_MS);
    await scene.keepsEpoch(epoch);
    const after = await scene.group();
    if (after.syncSets.at(-1)?.version !== syncSets.at(-1)?.version)
      throw new Error('a slave lost its place');
    if (after.alerts.some(({ code }) => code === 'held')) throw new Error('an alert outlives its cause');
  };

/** Resolves with the answer or the error. The script is never sent a second time. */
const runScript = (server: RedisServer, script: string): Promise<string> =>
  server.client({ retryStrategy: null }).eval(script, 0).then(String, String);

const SLOW_SCRIPT = `
  local function now() local time = redis.call('TIME') return time[1] * 1000 + time[2] / 1000 end
  local started = now()
  while now() - started < ${BUSY_MS} do end
  return 'over'`;

export const MASTERS: readonly Fault[] = [
  {
    ...PLAIN,
    name: 'master-busy-for-4-s',
    what: 'one command takes four seconds: the master keeps its place and its slaves',
    run: keepsItsPlace(async (master) => {
      const answer = await runScript(master, SLOW_SCRIPT);
      if (answer !== 'over') throw new Error(`the command did not run to its end: ${answer}`);
    }),
  },
  {
    ...PLAIN,
    name: 'master-stopped-for-4-s',
    what: 'the same for SIGSTOP and SIGCONT; an alert says that it is busy or frozen',
    run: keepsItsPlace(async (master, scene) => {
      master.signal('SIGSTOP');
      await Promise.all([
        scene.alerts(/is busy or frozen/),
        pause(BUSY_MS).then(() => master.signal('SIGCONT')),
      ]);
    }),
  },
  {
    ...PLAIN,
    name: 'master-host-falls-silent',
    what: 'the host of the master answers nothing under traffic: it is replaced, and never taken for busy',
    run: async (scene) => {
      await pause(SETTLE_MS);
      const { epoch } = await scene.group();
      const { sites, tier } = scene.ground;
      await sites.cut((await scene.master()).id, ['idc-a', 'idc-b', 'witness']);
      await scene.failsOver(epoch);
      await scene.acknowledges();
      await sites.heal();
      if (tier.nodes.some((node) => scene.lines(node).some((line) => line.includes('masterBusy'))))
        throw new Error('it was taken for busy');
    },
  },
  {
    ...PLAIN,
    name: 'script-without-end',
    what: 'a script loops for ever: it is ended, and the master keeps its place and its slaves',
    run: keepsItsPlace(async (master, scene) => {
      let answer = '';
      void runScript(master, 'while true do end').then((said) => {
        answer = said;
      });
      await eventually('the script is ended', () => answer.includes('SCRIPT KILL'));
      await scene.whole();
    }),
  },
  {
    ...SOON_BUSY,
    name: 'script-without-end-that-wrote',
    what: 'a script writes and then loops, so nobody can end it: the master is replaced',
    run: async (scene) => {
      const { epoch } = await scene.group();
      const { redis } = await scene.master();
      void runScript(redis, "redis.call('SET', 'half', 'done') while true do end");
      await scene.alerts(/runs a script/);
      await scene.failsOver(epoch);
      await scene.acknowledges();
      await redis.kill();
      await redis.start();
    },
  },
  {
    ...PLAIN,
    redisConfig: ['save 1 1'],
    name: 'master-cannot-save',
    what: 'snapshots of the master fail, and it refuses writes: it is moved, and returns once its disk works',
    run: async (scene) => {
      const { epoch } = await scene.group();
      const { redis } = await scene.master();
      // No snapshot can be renamed onto a directory.
      const snapshot = join(redis.directory, 'dump.rdb');
      await eventually('a directory has the name of the snapshot', () => {
        rmSync(snapshot, { force: true });
        mkdirSync(snapshot);
        return true;
      });
      await scene.alerts(/cannot save its snapshot and refuses every write/);
      await scene.failsOver(epoch);
      await scene.acknowledges();
      rmSync(snapshot, { recursive: true });
      await redis.kill();
      await redis.start();
    },
  },
];
