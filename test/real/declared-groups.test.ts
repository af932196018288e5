/** An operator declares, pauses and adopts the groups of real consumers, on a new tier. */
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, type TestContext, test } from 'node:test';
import { Consumer, Producer } from '../../src/sdk/index.ts';
import { runLine } from '../cli/run-against.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, prepareGround, TOPIC } from '../support/ground.ts';
import { longFile } from '../support/long.ts';
import { type ManualPager, startManualPager } from '../support/manual-pager.ts';
import { repositoryRoot } from '../support/repository.ts';

longFile('operations');

let ground: Ground;
let pager: ManualPager;
let producer: Producer;

before(async () => {
  pager = await startManualPager('docs/guides/consumer-groups.md');
  ground = await prepareGround({
    layout: [{ group: 'orders-a', sites: ['idc-a', 'idc-b'] }],
    tier: pager.tier,
  });
  producer = new Producer({ nodes: ground.tier.urls, idc: 'idc-a' });
});
after(async () => {
  await producer?.close();
  await ground?.close();
  pager?.close();
});

async function pollux(line: string, exit = 0): Promise<string> {
  const env = { POLLUX_NODES: ground.tier.urls.join(','), POLLUX_TOKEN: ground.tier.token };
  const said = await runLine(line.split(/ +/), { env });
  assert.equal(said.exit, exit, `${line}: ${said.stdout}${said.stderr}`);
  return said.stderr + said.stdout;
}

const send = async (body: string): Promise<void> =>
  assert.equal((await producer.send(TOPIC, { body })).kind, 'acknowledged');

const allClientsAreKnown = (): Promise<unknown> =>
  eventually('the leader knows all clients', async () => {
    const clients = await ground.admin.call('clientList', {});
    return clients.ok && clients.value.isComplete;
  });

/** The handler of a message `slow` runs until `gate` opens. */
function startConsumer(t: TestContext, consumerGroup: string) {
  const seen = { begun: [] as string[], events: [] as string[], gate: new EventEmitter() };
  const consumer = new Consumer({
    nodes: ground.tier.urls,
    idc: 'idc-a',
    topic: TOPIC,
    consumerGroup,
    onEvent: (event) => seen.events.push(JSON.stringify(event)),
    handler: async ({ body }) => {
      seen.begun.push(String(body));
      if (String(body) === 'slow') await once(seen.gate, 'open');
    },
  });
  t.after(() => consumer.close());
  assert.ok(consumer.start().ok);
  return { ...seen, consumer };
}

test('a new tier refuses an undeclared group, which reads once the named command has run', async (t) => {
  await send('first');
  const { begun, events } = startConsumer(t, 'audit');
  const command = await eventually(
    'it is refused',
    () => /unknownConsumerGroup.*?`pollux (.*?)`/.exec(events.join())?.[1] ?? null,
  );
  await allClientsAreKnown();
  assert.match(await pollux('consumer-group list'), /NOT DECLARED.*default\/audit +orders +running/s);
  assert.equal(begun.length, 0);
  await pollux(command);
  await eventually('it reads', () => begun.includes('first'));
});

test("every command of the operator's page works, and adopts a group whose members have ended", async (t) => {
  await pollux('consumer-group undeclared allow');
  for (const name of ['nightly', 'billing']) {
    const { begun, consumer } = startConsumer(t, name);
    await eventually('it reads', () => begun.includes('first'));
    await consumer.close();
  }
  await eventually('the shared sample has both groups', async () =>
    /NOT DECLARED.*billing.*nightly/s.test(await pollux('consumer-group list')),
  );
  await pollux('consumer-group undeclared refuse', 1);
  const page = readFileSync(join(repositoryRoot, 'docs/guides/consumer-groups.md'), 'utf8');
  for (const [, line = ''] of page.matchAll(/^ {4}pollux ([^#\n]+)/gm)) await pollux(line.trim());
  await eventually('the shared sample no longer has the forgotten group', async () =>
    /nightly .* platform\n\nthe tier refuses/.test(await pollux('consumer-group list')),
  );
  await pollux('application webhook-test');
  await pager.judge();
});

test('pause --wait outlasts the death of the leader, and returns when the last handler has ended', async (t) => {
  const { begun, gate } = startConsumer(t, 'audit');
  await send('slow');
  await eventually('the handler runs', () => begun.includes('slow'));
  let hasReturned = false;
  const pausing = pollux('consumer-group pause audit --wait').finally(() => {
    hasReturned = true;
  });
  assert.match(await pollux('consumer-group pause audit --max-wait 1s', 4), /the time is over/);
  await (await ground.tier.leader()).kill();
  await allClientsAreKnown();
  assert.equal(hasReturned, false);
  gate.emit('open');
  const said = await pausing;
  t.diagnostic(said);
  assert.match(said, /no handler runs any more\n$/);
  await send('later');
  await pollux('consumer-group pause audit --wait');
  assert.ok(!begun.includes('later'));
  assert.match(await pollux('consumer-group resume audit --wait'), /4 queues claimed/);
  await eventually('it reads again', () => begun.includes('later'));
});
