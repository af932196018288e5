/** Rates at the Sentinel and RocketMQ listeners. `http/authorization.test.ts` has those of HTTP. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { REQUEST, RESPONSE } from '../../../src/rocketmq/wire/codes.ts';
import { openListener as openRocketmq } from '../../rocketmq/listener/open-listener.ts';
import { openListener as openSentinel } from '../../sentinel/open-listener.ts';
import { BrokerCaller } from '../../support/broker-caller.ts';
import { roomyGuard } from './roomy-guard.ts';

const onePerSecond = () => roomyGuard({ perAddress: 1, nowMs: () => 0 });

test('a Sentinel client beyond its rate gets an error in the order of its commands', async (t) => {
  const { send, until } = await (
    await openSentinel(t, [], undefined, undefined, { guard: onePerSecond() })
  ).client();
  send('PING\r\nPING\r\n');
  assert.match(
    await until((text) => text.includes('perAddress')),
    /^\+PONG\r\n-ERR rateLimited: 127.0.0.1 has sent more/,
  );
});

test('a RocketMQ client beyond its rate is told so, and a broker on its host still registers', async (t) => {
  const client = await (await openRocketmq(t, {}, onePerSecond())).client();
  assert.equal((await client.ask(REQUEST.getBrokerClusterInfo)).code, RESPONSE.success);
  const { code, remark } = await client.ask(REQUEST.getBrokerClusterInfo);
  assert.deepEqual([code, /access\.rates\.perAddress/.test(remark ?? '')], [RESPONSE.systemBusy, true]);
  const broker = new BrokerCaller(client, { cluster: 'C', name: 'broker-a', address: '10.1.0.7:10911' });
  assert.equal((await broker.register()).code, RESPONSE.success);
});
