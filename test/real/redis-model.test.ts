/**
 * The model of Redis against Redis: the same scripts run against both, and whatever a script looks at is the same. Each
 * script is named after the fact that pollux leans on, and says itself what has to be seen.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { modelLab } from '../simulation/redis/conformance/model-lab.ts';
import { realLab } from '../simulation/redis/conformance/real-lab.ts';
import { runScript } from '../simulation/redis/conformance/run-script.ts';
import type { Script } from '../simulation/redis/conformance/script.ts';
import { ACCESS } from '../simulation/redis/conformance/scripts-access.ts';
import { ACKNOWLEDGING } from '../simulation/redis/conformance/scripts-acknowledging.ts';
import { LINEAGE } from '../simulation/redis/conformance/scripts-lineage.ts';
import { RESTARTS } from '../simulation/redis/conformance/scripts-restarts.ts';
import { STREAMS } from '../simulation/redis/conformance/scripts-streams.ts';
import { isAtLeast } from '../simulation/redis/server-settings.ts';
import { startRedis } from '../support/redis-server.ts';

const SCRIPTS_AT_ONCE = 6;

const sample = await startRedis();
const version = /redis_version:(\S+)/.exec(await sample.client().info('server'))?.[1] ?? '';
await sample.stop();

const applies = ({ from = '0', before }: Script): boolean =>
  isAtLeast(version, from) && (before === undefined || !isAtLeast(version, before));

describe('the model behaves as a real Redis does', { concurrency: SCRIPTS_AT_ONCE }, () => {
  for (const script of [...ACKNOWLEDGING, ...LINEAGE, ...RESTARTS, ...ACCESS, ...STREAMS].filter(applies)) {
    it(script.name, async () => {
      const lab = realLab();
      try {
        const real = await runScript(lab, script);
        const model = await runScript(modelLab(1, version), script);
        for (const [at, seen] of real.entries()) assert.deepEqual(model[at], seen);
      } finally {
        await lab.close();
      }
    });
  }
});
