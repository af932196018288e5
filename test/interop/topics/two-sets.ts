/** The gateway on topics that an application has declared on two broker sets, beside stock Java clients. */
import assert from 'node:assert/strict';
import { eventually } from '../../support/eventually.ts';
import { startGateway } from '../../support/gateway.ts';
import { repeatOn } from '../../support/repeat-on.ts';
import { APPLY_TIMED_OUT } from '../conditions.ts';
import { CLUSTER } from '../rocketmq/ground.ts';
import { type Got, gatewayAccess } from './access.ts';
import type { Ground } from './ground.ts';

const COUNT = 200;
const DELAY_MS = 3_000;

export async function throughGateway(ground: Ground): Promise<void> {
  const { tier } = ground.redis;
  const java = ground.rocketmq.agents['idc-b'];
  const queues = { 'set-a': 2, 'set-b': 2 };
  const sections = {
    cluster: CLUSTER,
    topics: { sales: { queues }, ledger: { queues, order: true } },
    consumerGroups: {
      sales: { topics: ['sales'] },
      ledger: { topics: ['ledger'] },
      'sales-java': { topics: ['sales'] },
    },
  };
  await repeatOn([APPLY_TIMED_OUT], () => ground.apply('shop', sections));
  // The Java client is in idc-b and the proxy in idc-a, so each writes to another set. These messages are sent before
  // the gateway's consumer group first reads.
  assert.equal((await java.send('java', 'sales', { count: COUNT })).taken, COUNT);
  const gateway = await startGateway(tier, '--cluster', CLUSTER);
  const access = gatewayAccess(gateway.url, tier.token);
  const sales: Got[] = [];
  const ledger: Got[] = [];
  const stops = [
    access.consume('sales', (got) => void sales.push(got)),
    access.consume('ledger', (got) => void ledger.push(got)),
  ];
  try {
    await java.join('sales-java', {
      group: 'sales-java',
      topic: 'sales',
      style: 'together',
      allocation: 'stock',
    });
    await eventually("the gateway gets Java's messages", async () => sales.length >= COUNT);
    const letters = [
      { id: 'now', body: Buffer.from('gateway 0') },
      { id: 'later', body: Buffer.from('gateway 1'), delayMs: DELAY_MS },
    ];
    assert.deepEqual(await access.send('sales', letters), ['acknowledged', 'acknowledged']);
    const ofGateway = () => java.gotBy('sales-java').filter(({ of }) => of === 'gateway');
    await eventually("Java gets the gateway's messages", async () => ofGateway().length === letters.length);
    await eventually(
      'the gateway gets its own',
      async () => new Set(sales.map(({ body }) => String(body))).size === COUNT + letters.length,
    );
    await eventually('a sample shows where the messages are stored', async () => {
      const { backlogs } = JSON.parse(
        await ground.pollux(`topic retention sales --json --cluster ${CLUSTER}`),
      );
      assert.deepEqual(
        backlogs.map((row: { group: string; messages: number }) => [row.group, row.messages]),
        [
          ['set-a', letters.length],
          ['set-b', COUNT],
        ],
      );
      return true;
    });

    const entries = Array.from({ length: 24 }, (_, nth) => ({
      id: `entry-${nth}`,
      key: `key-${nth % 6}`,
      body: Buffer.from('x'),
    }));
    assert.deepEqual([...new Set(await access.send('ledger', entries))], ['acknowledged']);
    await eventually('the ordered messages arrive', async () => ledger.length >= entries.length);
    const byKey = (all: readonly { id: string; key: string | null }[]) =>
      all.toSorted((one, other) => String(one.key).localeCompare(String(other.key))).map(({ id }) => id);
    assert.deepEqual(byKey(ledger), byKey(entries));

    // Only the gateway's group may get the SDK's `retryMaxTimes`, which would change how a stock gRPC consumer retries.
    const retries = async (group: string) =>
      /retryMaxTimes += +(\d+)/.exec(
        await java.mqadmin('getConsumerConfig', '-g', group, '-n', ground.rocketmq.nameServers),
      )?.[1];
    assert.deepEqual([await retries('sales'), await retries('sales-java')], ['10000', '16']);
  } finally {
    await java.ask('close', 'sales-java').catch(() => undefined);
    await Promise.allSettled(stops.map((stop) => stop()));
    await gateway.process.kill();
  }
}
