/**
 * A rotation of a Redis group and a RocketMQ set with only stock clients, while a transaction stays open. Each write
 * gap in the rotation's report is compared with that of a client which follows the new master at once.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { drillReportSchema } from '../../../../src/contract/drill-reports.ts';
import { must } from '../../../../src/core/primitives/assert.ts';
import { ADMIN_REQUEST } from '../../../../src/rocketmq/wire/codes.ts';
import { eventually } from '../../../support/eventually.ts';
import { type Ground, type GroundServer, operate, prepareGround, taken } from '../../../support/ground.ts';
import { connectToBroker } from '../broker.ts';
import { CLIENT_IDC, type GroundPlan, type RocketmqGround } from '../ground.ts';
import type { Findings, Row } from '../row.ts';
import { createTopics, EVERYWHERE } from '../topics.ts';
import { SEND_INTERVAL_MS } from '../traffic.ts';
import { SetLoad } from './rotation.ts';

const TOLERANCE_MS = 1_000;
const TRANSACTION_TIMEOUT_MS = 500;
/**
 * A longer write gap fails the test. It is half of the 60 s for which an open transaction stalls a broker set whose
 * transaction checks are not suspended.
 */
const STALLED_MS = 30_000;
const GROUP = 'orders-a';

/** With two brokers and `minInSyncReplicas=2`, the new master takes no writes until the old one follows it. */
const pairWithQuickClient = (): GroundPlan => ({
  sets: [
    {
      name: 'set-a',
      version: 'newest',
      idcs: ['idc-a', 'idc-b'],
      // The plug-in would end the transaction check itself. This row tests how the tier suspends it.
      hasPlugIn: false,
      settings: { totalReplicas: 2, transactionTimeOut: TRANSACTION_TIMEOUT_MS },
    },
  ],
  client: { properties: { 'agent.pollMs': 100 } },
});

/**
 * Writes to every Redis server with WAIT, so that no time is spent on finding the master. The returned function stops
 * the writes, and gives the longest time without an acknowledged write.
 */
function writeToAll(servers: readonly GroundServer[]): () => Promise<number> {
  let isWriting = true;
  let lastMs = performance.now();
  let longestMs = 0;
  const writers = servers.map(async ({ redis }) => {
    const client = redis.client({ retryStrategy: () => SEND_INTERVAL_MS }).on('error', () => undefined);
    while (isWriting) {
      const slaves = await client
        .incr('stock')
        .then(() => client.wait(1, 500))
        .catch(() => 0);
      if (slaves > 0) {
        longestMs = Math.max(longestMs, performance.now() - lastMs);
        lastMs = performance.now();
      }
      await pause(SEND_INTERVAL_MS);
    }
    client.disconnect();
  });
  return async () => {
    isWriting = false;
    await Promise.all(writers);
    return Math.round(Math.max(longestMs, performance.now() - lastMs));
  };
}

async function compareGaps(ground: RocketmqGround, redis: Ground, findings: Findings): Promise<void> {
  const load = new SetLoad(ground);
  await load.start();
  const stopWriting = writeToAll(redis.groups.flatMap(({ servers }) => servers));
  const clientGaps = new Map<string, number>();
  const report = await rotate(redis).finally(async () => clientGaps.set(GROUP, await stopWriting()));
  const flows = await load.finish();
  clientGaps.set('set-a', Math.max(...flows.map(({ longestMs }) => longestMs)));
  findings.progress(await operate(redis, 'drill report'));
  findings.expect(report.state === 'completed' && report.totals.lostBytes === '0', report.headline);
  findings.expect(
    flows.every(({ lost }) => lost === 0),
    'messages with SEND_OK are gone',
  );
  for (const [name, clientMs] of clientGaps) {
    const { gaps } = must(
      report.groups.find(({ group }) => group === name),
      `the report has ${name}`,
    );
    findings.figure(
      `${name} stalled`,
      `${clientMs} ms (reported ${gaps.map(({ longestMs }) => longestMs).join(' and ')})`,
    );
    findings.expect(clientMs < STALLED_MS, `${name} took no writes for ${clientMs} ms`);
    for (const { idc, longestMs, isProbed } of gaps) {
      findings.expect(isProbed === true, `${name} was not probed from ${idc}`);
      findings.expect(
        longestMs !== null && Math.abs(longestMs - clientMs) <= TOLERANCE_MS,
        `the gap of ${name} in ${idc} is reported as ${longestMs} ms, and a client saw ${clientMs} ms`,
      );
    }
  }
}

async function rotate(redis: Ground) {
  const line = 'drill rotation idc-a --hold 1s --healthy 1s --resume-after 1s --no-wait --json';
  const { rotationId: id } = JSON.parse(await operate(redis, line));
  return eventually('the rotation ends', async () => {
    const report = drillReportSchema.parse(
      taken(await redis.admin.call('rotationGet', { parameters: { id } }), 'the rotation'),
    );
    if (report.endedWallMs === null) throw new Error(report.headline);
    return report;
  });
}

/**
 * Checks that the brokers have their original `transactionTimeOut` again, and that the master still asks the producer
 * about its open transaction.
 */
async function endTransaction({ brokers, agents }: RocketmqGround, findings: Findings): Promise<void> {
  for (const { name, address } of brokers) {
    const config = await connectToBroker(address, (broker) =>
      broker.ask({ code: ADMIN_REQUEST.getBrokerConfig }),
    );
    const timeout = config.ok
      ? /^transactionTimeOut=(\d+)$/m.exec(config.value.toString())?.[1]
      : config.refusal.message;
    findings.expect(timeout === String(TRANSACTION_TIMEOUT_MS), `${name} has transactionTimeOut=${timeout}`);
  }
  const agent = agents[CLIENT_IDC];
  await agent.ask('features', 'decide', 'open', 'COMMIT_MESSAGE');
  await eventually('the transaction is committed', async () => (await agent.read(EVERYWHERE)).has('java'));
}

async function run(ground: RocketmqGround, findings: Findings): Promise<void> {
  const tier = must(ground.tier.pollux, 'only our nodes rotate');
  await createTopics(ground);
  await ground.agents[CLIENT_IDC].ask('features', 'begin', EVERYWHERE, 'tag', 'open');
  const redis = await prepareGround({
    // Each IDC keeps a slave, so that WAIT 1 is met while the other is evacuated.
    layout: [{ group: GROUP, sites: ['idc-a', 'idc-a', 'idc-b', 'idc-b'] }],
    machineFor: (site, name) => ground.sites.host(site, name),
    // The tier belongs to the RocketMQ set-up, which closes it, so `close` does nothing here.
    startsTier: async () => ({ ...tier, close: async () => undefined }),
  });
  await compareGaps(ground, redis, findings).finally(() => redis.close());
  await endTransaction(ground, findings);
}

export const PROBED_GAPS_ROW: Row = {
  name: 'probed-gaps',
  what: "a rotation's gaps are those of stock clients, and an open transaction stalls no move",
  at: 'pollux',
  alone: true,
  ground: pairWithQuickClient,
  run,
};
