/** The guard of `pollux member recover` in a tier without Redis groups. `disaster.test.ts` has the firewall between nodes with them. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import type { StatusAnswer } from '../../src/contract/status.ts';
import { ScriptedBroker } from '../rocketmq/client/scripted-broker.ts';
import { acceptedByController, BrokerCaller, CONTROLLER_ELECTION } from '../support/broker-caller.ts';
import { eventually } from '../support/eventually.ts';
import { operate } from '../support/ground.ts';
import { long } from '../support/long.ts';
import { remotingClient } from '../support/remoting-client.ts';
import { repeatOn } from '../support/repeat-on.ts';
import { startTier } from '../support/tier.ts';

test('a recovery is refused while the other nodes may only be hidden', long('operations'), async (t) => {
  const tier = await startTier();
  t.after(() => tier.close());
  const [inIdcA, survivor, witness] = tier.nodes;
  const setup = {
    brokerId: 1,
    name: 'broker-a',
    isMaster: false,
    isControllerMode: true,
    epochs: [],
    maxOffset: 0n,
  };
  const broker = await ScriptedBroker.start(setup);
  t.after(() => broker.kill());
  const client = await remotingClient({ port: survivor.rocketmqPort });
  const caller = new BrokerCaller(client, {
    cluster: 'C',
    name: setup.name,
    address: broker.address,
    zone: 'idc-a',
  });
  await acceptedByController(async () =>
    caller.registerToController(await repeatOn([CONTROLLER_ELECTION], () => caller.applyForId())),
  );
  await acceptedByController(() => caller.register({ brokerId: 1 }));
  await eventually("the survivor knows the broker's site", async () => {
    const { servers } = (await tier.call('GET', '/v1/status', undefined, survivor)).body as StatusAnswer;
    return servers?.some(({ site }) => site === 'idc-a') === true;
  });
  client.close();
  await survivor.stop();
  const plan = (options = '') => operate({ tier }, `member recover ${options}--config`, survivor.configFile);

  const secretFile = join(dirname(survivor.configFile), 'peer-secret');
  const secret = readFileSync(secretFile, 'utf8');
  writeFileSync(secretFile, `another-${secret}`);
  await assert.rejects(plan('--unsafe '), /the handshake fails with pollux-a .* and pollux-w/);
  writeFileSync(secretFile, secret);

  for (const node of [inIdcA, witness]) node.signal('SIGSTOP');
  await assert.rejects(plan('--unsafe '), /pollux-a is silent, but broker \S+ at its site idc-a answers/);
  await broker.kill();
  await assert.rejects(plan('--unsafe '), /may be the one that is cut off/);
  assert.match(await plan('--assume-lost '), /without pollux-a, pollux-w.*The brokers were not asked/s);

  await Promise.all([inIdcA.kill(), witness.kill()]);
  // A firewall that rejects all connections would look the same.
  await assert.rejects(plan('--unsafe '), /may be the one that is cut off/);
  const recovered = await plan('--unsafe --assume-lost ');
  assert.match(recovered, /is now a tier of its own.*No node of this tier listens/s);
});
