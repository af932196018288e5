/** A client asks for its route just after the master's connection has closed. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { groupName } from '../../../src/core/primitives/identifiers.ts';
import { systemTimers } from '../../../src/platform/clock.ts';
import { LONGEST_DELAY_MS } from '../../../src/rocketmq/listener/failing-masters.ts';
import { REQUEST } from '../../../src/rocketmq/wire/codes.ts';
import { must } from '../../http/fake-node.ts';
import { BrokerCaller } from '../../support/broker-caller.ts';
import { eventually } from '../../support/eventually.ts';
import { openListener } from './open-listener.ts';

const MASTER = '10.1.0.7:10911';
const SLAVE = '10.2.0.7:10911';
const OTHER_MASTER = '10.1.0.8:10911';

async function withTwoSets(t: TestContext) {
  /** The test decides when a delay ends. */
  const delays: (() => void)[] = [];
  const timers: typeof systemTimers = {
    after: (delayMs, action) => {
      if (delayMs !== LONGEST_DELAY_MS) return systemTimers.after(delayMs, action);
      delays.push(action);
      return () => undefined;
    },
  };
  const { node, client } = await openListener(t, {}, undefined, { timers });
  const register = async (name: string, address: string, brokerId: number, topic: string) => {
    const broker = new BrokerCaller(await client(), { cluster: 'C', name, address });
    await broker.register({ stateVersion: 0, brokerId, topics: [topic, `${topic}-retries`] });
    return broker;
  };
  const master = await register('broker-a', MASTER, 0, 'orders');
  const slave = await register('broker-a', SLAVE, 2, 'orders');
  await register('broker-b', OTHER_MASTER, 0, 'refunds');
  const asking = await client();
  const routeOf = async (topic: string): Promise<string> =>
    String((await asking.ask(REQUEST.getRouteInfoByTopic, { fields: { topic } })).body);
  /** Returns a lookup of `orders` that the listener has received, and has not answered. */
  const delayedLookup = async (): Promise<{ readonly route: Promise<string> }> => {
    master.client.close();
    await eventually('the listener has seen the close', () => delays.length > 0);
    const route = routeOf('orders');
    // The listener reads a connection's requests in order, so an undelayed first one would win this race.
    assert.match(await Promise.race([route, routeOf('refunds')]), /10\.1\.0\.8/);
    return { route };
  };
  return { node, delays, slave, routeOf, delayedLookup };
}

test('a lookup waits until the dead master has left the route, and other topics do not wait', async (t) => {
  const { node, delayedLookup } = await withTwoSets(t);
  const { route } = await delayedLookup();
  must(node.apply({ type: 'registration.remove', name: groupName('broker-a'), address: MASTER }));
  assert.doesNotMatch(await route, /10\.1\.0\.7/);
  assert.match(await route, /10\.2\.0\.7/);
});

test('a master that is not found dead in time stays in the route, and later lookups do not wait', async (t) => {
  const { delays, routeOf, delayedLookup } = await withTwoSets(t);
  const { route } = await delayedLookup();
  delays[0]?.();
  assert.match(await route, /10\.1\.0\.7/);
  assert.match(await routeOf('orders'), /10\.1\.0\.7/);
});

test("a slave's closed connection delays no lookup", async (t) => {
  const { node, delays, slave } = await withTwoSets(t);
  slave.client.close();
  await eventually('the listener has seen the close', () => node.heard.some(({ what }) => what === 'closed'));
  assert.deepEqual(delays, []);
});
