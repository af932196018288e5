/** A second broker registers as id 0. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { RocketmqProbeAnswer } from '../../../src/core/leader/rocketmq-port.ts';
import { groupName } from '../../../src/core/primitives/identifiers.ts';
import { CLAIM_WAIT_MS } from '../../../src/rocketmq/listener/master-claims.ts';
import { RESPONSE } from '../../../src/rocketmq/wire/codes.ts';
import { BrokerCaller } from '../../support/broker-caller.ts';
import { eventually } from '../../support/eventually.ts';
import { openListener } from './open-listener.ts';

const HOLDER = '10.1.0.7:10911';
const CLAIMANT = '10.2.0.7:10911';
const LIVES: RocketmqProbeAnswer = { kind: 'answeredError', code: 1, remark: 'not in controller mode' };

async function withMaster(t: TestContext, stateVersion = 0) {
  const world = { answer: LIVES, probes: 0, nowMs: 0 };
  const ask = async (): Promise<RocketmqProbeAnswer> => {
    world.probes += 1;
    return world.answer;
  };
  const clock = { now: () => ({ monotonicMs: world.nowMs, wallMs: world.nowMs }) };
  const { node, client } = await openListener(t, {}, undefined, { brokers: { ask }, clock });
  const at = async (address: string) =>
    new BrokerCaller(await client(), { cluster: 'C', name: 'broker-a', address });
  const holder = await at(HOLDER);
  const claimant = await at(CLAIMANT);
  await holder.register({ stateVersion });
  const isProbed = () => eventually('the holder is probed', () => world.probes > 0);
  return {
    world,
    holder,
    claimant,
    isProbed,
    master: () => node.state().namedSets.get(groupName('broker-a'))?.addresses.get(0),
  };
}

for (const stateVersion of [0, 99])
  test(`a living master keeps its route against a claim of state version ${stateVersion}`, async (t) => {
    const { world, claimant, isProbed, master } = await withMaster(t);
    const claim = claimant.register({ stateVersion });
    await isProbed();
    world.nowMs += CLAIM_WAIT_MS;
    assert.match((await claim).remark ?? '', /10.1.0.7:10911 is the living master of broker-a/);
    assert.equal(master(), HOLDER);
  });

test('a master that does not answer loses its route', async (t) => {
  const { world, claimant, master } = await withMaster(t);
  world.answer = { kind: 'silent', waitedMs: 1 };
  assert.deepEqual(
    [(await claimant.register({ stateVersion: 0 })).code, master()],
    [RESPONSE.success, CLAIMANT],
  );
});

test('the new leader of a DLedger group gets the route as soon as the old one has stepped down', async (t) => {
  const { holder, claimant, isProbed, master } = await withMaster(t);
  const claim = claimant.register({ stateVersion: 0 });
  await isProbed();
  await holder.register({ stateVersion: 0, brokerId: 1 });
  assert.deepEqual([(await claim).code, master()], [RESPONSE.success, CLAIMANT]);
});

test('a master that stock controllers have elected later gets the route at once', async (t) => {
  const { world, claimant, master } = await withMaster(t, 3);
  await claimant.register({ stateVersion: 4 });
  assert.deepEqual([master(), world.probes], [CLAIMANT, 0]);
});
