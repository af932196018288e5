/**
 * Tests when a gateway changes its logins, when it counts as locked out, and when a broker's error reaches its callers.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { LoginTarget } from '../../src/gateway/broker-logins.ts';
import { BrokerTrouble } from '../../src/gateway/broker-trouble.ts';
import { GATEWAY_LIMITS } from '../../src/gateway/limits.ts';
import { LoginWatch } from '../../src/gateway/login-watch.ts';

/**
 * Returns a function that changes the passwords or the master, runs one login check, and returns the password in use
 * and the gateway's health.
 */
function watchOneMaster() {
  const world = { inFile: 'old', valid: ['old'], master: 'a', isUp: true };
  const tryLogin: LoginTarget['tryLogin'] = async ({ password = '' }) => {
    if (!world.isUp) return 'unknown';
    return world.valid.includes(password) ? 'accepted' : 'refused';
  };
  let inUse = world.inFile;
  const watch: LoginWatch = new LoginWatch({
    offered: () => ({ password: world.inFile }),
    targets: async () => [{ name: 'main', topic: 'orders', terms: world.master, isRoutine: true, tryLogin }],
    onNewLogins: () => {
      inUse = String(watch.logins.password);
    },
  });
  let nowMs = 0;
  return async (change: Partial<typeof world>): Promise<string> => {
    Object.assign(world, change);
    nowMs += GATEWAY_LIMITS.logins.routineMs;
    await watch.tick(nowMs);
    return `${inUse}, ${watch.lockedOutAt.length === 0 ? 'healthy' : 'locked out'}`;
  };
}

test('a new password is used only once the broker accepts it', async () => {
  const after = watchOneMaster();
  assert.equal(await after({ inFile: 'new' }), 'old, healthy');
  assert.equal(await after({ valid: ['old', 'new'] }), 'new, healthy');
});

test('two refusals by the same master lock a gateway out, until a login succeeds', async () => {
  const after = watchOneMaster();
  assert.equal(await after({ isUp: false }), 'old, healthy');
  assert.equal(await after({ isUp: true, valid: ['new'] }), 'old, healthy');
  assert.equal(await after({ master: 'b' }), 'old, healthy');
  assert.equal(await after({}), 'old, locked out');
  assert.equal(await after({ isUp: false }), 'old, locked out');
  assert.equal(await after({ isUp: true, inFile: 'new' }), 'new, healthy');
});

test("a broker's error reaches the callers only while it keeps coming", () => {
  const trouble = new BrokerTrouble();
  const codeAfter = (code: string, nowMs: number) => {
    trouble.note(code, 'the cause', nowMs);
    return trouble.lasting(nowMs)?.code;
  };
  assert.equal(codeAfter('brokerRefused', 0), undefined);
  assert.equal(codeAfter('brokerRefused', 2_000), 'brokerRefused');
  assert.equal(codeAfter('clockSkew', 20_000), undefined);
  assert.equal(codeAfter('brokerUnreachable', 30_000), undefined);
  assert.equal(codeAfter('brokerUnreachable', 35_000), undefined);
  assert.equal(codeAfter('brokerUnreachable', 40_000), 'brokerUnreachable');
});

test("one team's refused login does not lock a gateway out everywhere", async () => {
  const refusing = new Set(['vault']);
  const targets = ['vault', 'orders'].map(
    (name): LoginTarget => ({
      name,
      topic: name,
      terms: '',
      isRoutine: true,
      tryLogin: async () => (refusing.has(name) ? 'refused' : 'accepted'),
    }),
  );
  const watch = new LoginWatch({
    offered: () => ({}),
    targets: async () => targets,
    onNewLogins: assert.fail,
  });
  for (const round of [1, 2]) await watch.tick(round * GATEWAY_LIMITS.logins.routineMs);
  assert.deepEqual([watch.lockedOutAt.length, watch.isLockedOutEverywhere], [1, false]);
  refusing.add('orders');
  for (const round of [3, 4]) await watch.tick(round * GATEWAY_LIMITS.logins.routineMs);
  assert.ok(watch.isLockedOutEverywhere);
});
