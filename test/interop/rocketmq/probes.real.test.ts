/** Probe messages with the nodes' default settings, as in a migration: old brokers, fixed roles, and no declared topic. */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../../src/core/primitives/assert.ts';
import { PROMISED } from '../../../src/core/primitives/paging-times.ts';
import { Attempt } from '../../../src/governance/brokers/probe-attempt.ts';
import { probeBrokerSet } from '../../../src/governance/brokers/rocketmq/probe.ts';
import { systemClock } from '../../../src/platform/clock.ts';
import { eventually } from '../../support/eventually.ts';
import { longFile } from '../../support/long.ts';
import { startReceiver } from '../../support/webhook-receiver.ts';
import { connectToBroker, REPLICATION_PORT } from './broker.ts';
import { CLIENT_IDC, type GroundPlanner, type RocketmqGround } from './ground.ts';
import { pollux } from './near/ground.ts';
import type { Findings } from './row.ts';
import { testRows } from './row-tests.ts';

longFile('rocketmq');

const SET = 'set-a';
const PAGED_WITHIN_MS = PROMISED.outageMs + PROMISED.alertedWithinMs + PROMISED.pagedWithinMs;

let pager: Awaited<ReturnType<typeof startReceiver>> | undefined;
after(() => pager?.close());

function pages(): string {
  const calls = must(pager, 'the ground has started').calls.filter(
    ({ data }) => data['severity'] === 'critical',
  );
  return [...new Set(calls.map(({ type, data }) => `${type} ${data.name}`))].join();
}

const oldPair: GroundPlanner = async (_directory, sites) => {
  pager = await startReceiver(undefined, sites.callerAddress);
  return {
    sets: [
      {
        name: SET,
        version: 'naming',
        idcs: ['idc-a', 'idc-b'],
        fixedRoles: true,
        settings: (position) => (position === 0 ? { brokerRole: 'SYNC_MASTER' } : {}),
      },
    ],
    configuration: { governance: { webhooks: { operators: { environment: 'OPERATORS_WEBHOOK' } } } },
    environment: { OPERATORS_WEBHOOK: pager.url },
  };
};

async function changePermission(ground: RocketmqGround, command: string): Promise<void> {
  const printed = await ground.agents[CLIENT_IDC].mqadmin(command, '-n', ground.nameServers, '-b', SET);
  if (!printed.includes('OK')) throw new Error(`${command} printed: ${printed}`);
}

async function run(ground: RocketmqGround, findings: Findings): Promise<void> {
  const master = await ground.master(SET);
  const slave = must(ground.brokers[1], 'the set has two brokers');
  await eventually('the probes from both IDCs pass', async () => {
    const printed = await pollux(ground, 'inspect', 'now');
    assert.match(printed, /^\S*set-a +\S+( +(ok|slow) [\d.]+ m?s){2}/m);
    return true;
  });
  const oddlyNamed = await connectToBroker(master.address, (connection) =>
    probeBrokerSet(connection, 'idc-a@orders', Date.now(), new Attempt(systemClock())),
  );
  findings.expect(oddlyNamed.ok, `a set whose name is no topic's name: ${JSON.stringify(oddlyNamed)}`);
  // The master refuses sends until its slave has connected, which can page on a slow machine.
  await eventually('no page is open', () => !pages().endsWith('alert.raised masterRefuses'));
  must(pager, 'the ground has started').calls.length = 0;

  await changePermission(ground, 'wipeWritePerm');
  await ground.sites.cut(master.name, slave.name, { port: REPLICATION_PORT });
  await sleep(PAGED_WITHIN_MS);
  findings.expect(pages() === '', `a set without write permission has paged: ${pages()}`);

  const openedMs = Date.now();
  await changePermission(ground, 'addWritePerm');
  await eventually('the operators are paged', () => pages() !== '');
  findings.figure('paged after', Date.now() - openedMs, 'ms');
  await ground.sites.heal();
  await eventually('the page is resolved', () => pages().includes('alert.cleared'));
  findings.expect(
    pages() === 'alert.raised masterRefuses,alert.cleared masterRefuses',
    `the pager got ${pages()}`,
  );
}

testRows([
  {
    name: 'default-probes',
    what: 'a master with a fixed role that acknowledges no message pages, unless its write permission is wiped',
    at: 'pollux',
    ground: oldPair,
    run,
  },
]);
