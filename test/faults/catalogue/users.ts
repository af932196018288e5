/** Users and passwords that change while a group runs. */
import assert from 'node:assert/strict';
import { eventually } from '../../support/eventually.ts';
import { acceptedPasswords, callAs } from '../../support/redis-logins.ts';
import { ELECTION, GROUP_NOT_READY, repeatOn } from '../../support/repeat-on.ts';
import { type Fault, type GroundSpec, withAndWithoutDisks } from '../fault.ts';
import { GROUP } from '../fault-ground.ts';
import type { Scene } from '../scene.ts';
import { ADMINISTRATOR } from '../specials.ts';

const ADMINISTERED: GroundSpec = {
  layout: '2+1',
  policy: 'cross-idc',
  onShortage: 'degrade',
  special: 'administrator',
};

/** An operator asks again while the tier has no leader, or the group is busy. */
const order = (scene: Scene, path: string, body: object): Promise<void> =>
  repeatOn([ELECTION, GROUP_NOT_READY], async () => {
    const answer = await scene.ground.tier.call('POST', `/v1/groups/${GROUP}/${path}`, body);
    assert.ok(answer.status < 300, JSON.stringify(answer.body));
  });

/** The master dies, and returns with a file that lacks the change. Its successor and it take only the last password. */
async function outlivesMaster(scene: Scene, user: string, passwords: readonly string[]): Promise<void> {
  const { epoch } = await scene.group();
  const { redis } = await scene.master();
  await redis.kill();
  const next = await scene.failsOver(epoch);
  assert.deepEqual(await acceptedPasswords(next.redis, user, passwords), passwords.slice(-1));
  await redis.start();
  await scene.whole();
  assert.deepEqual(await acceptedPasswords(redis, user, passwords), passwords.slice(-1));
}

export const USERS: readonly Fault[] = [
  ...withAndWithoutDisks({
    ...ADMINISTERED,
    name: 'password-changed',
    what: 'a password is changed while a slave is away; the leading node dies, then the master: only the new one is valid',
    usesUp: true,
    run: async (scene) => {
      const { username: user, password: former } = ADMINISTRATOR;
      const master = await scene.master();
      const away = await scene.slaveAt('idc-a');
      await away.redis.kill();
      await order(scene, 'passwords', { user, password: 'changed', keepOldMs: 2_000 });
      const leader = await scene.leader();
      await leader.kill();
      await leader.start();
      await eventually(
        'the former password ends',
        async () => (await acceptedPasswords(master.redis, user, [former])).length === 0,
      );
      await away.redis.start();
      await scene.whole();
      await scene.isCurrent(leader);
      await scene.acknowledges();
      await outlivesMaster(scene, user, [former, 'changed']);
    },
  }),
  ...withAndWithoutDisks({
    ...ADMINISTERED,
    name: 'user-made-on-the-master',
    what: 'a user is made on the master alone: an alert names it, and after `group align` it outlives that master',
    usesUp: true,
    run: async (scene) => {
      await callAs((await scene.master()).redis, ADMINISTRATOR, 'ACL SETUSER shop on >made ~shop:* +@read');
      await scene.alerts(/shop.*pollux group align/);
      await order(scene, 'align', {});
      await eventually('the tier knows the user', async () => {
        const { body } = await scene.ground.tier.call('GET', `/v1/groups/${GROUP}/passwords`);
        return JSON.stringify(body).includes('shop');
      });
      await outlivesMaster(scene, 'shop', ['made']);
    },
  }),
];
