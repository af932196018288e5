/** A node with its worker before scripted brokers. The tier elects for broker-a, which has a slave; broker-b has a fixed master. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { TimerPort } from '../../../../src/core/node/ports.ts';
import type { Command } from '../../../../src/core/state/command.ts';
import { GOVERNANCE_LIMITS } from '../../../../src/governance/topics/limits.ts';
import { systemTimers } from '../../../../src/platform/clock.ts';
import { runLine } from '../../../cli/run-against.ts';
import {
  alike,
  alterSyncStateSet,
  applyId,
  BROKER_A,
  BROKER_B,
  CLUSTER,
  elect,
  IDC_B,
  registration,
  version,
} from '../../../core/state/broker-set-fixture.ts';
import { must, TOKEN } from '../../../http/fake-node.ts';
import { openListener } from '../../../http/listener-fixture.ts';
import { checkingNode } from '../../../rocketmq/listener/open-listener.ts';
import { governanceFor } from '../../worker/fixture.ts';
import { AdminBroker } from './admin-broker.ts';

export async function twoSets(t: TestContext, timers: TimerPort = systemTimers) {
  const master = await AdminBroker.start(t, BROKER_A);
  const slave = await AdminBroker.start(t, BROKER_A);
  const other = await AdminBroker.start(t, BROKER_B);
  const node = checkingNode();
  // A follower's worker does nothing unasked, so the test decides when each job runs.
  const status = node.status.bind(node);
  node.status = () => ({ ...status(), role: 'follower' });
  const time = { nowMs: 0 };
  const clock = { now: () => ({ monotonicMs: time.nowMs, wallMs: 1_700_000_000_000 + time.nowMs }) };
  const commit = (...commands: readonly Command[]): void => {
    for (const command of commands) must(node.apply(command));
  };
  /** The broker registers the topics that it has, and RocketMQ's default topic. */
  const register = ({ server: { address }, name, topics }: AdminBroker, brokerId = 0): void =>
    commit(
      registration(0, {
        address,
        haAddress: address,
        brokerId,
        topics: [
          alike(['TBW102']),
          ...[...topics].map(([topic, { readQueueNums: readQueues, writeQueueNums: writeQueues, perm }]) => ({
            ...alike([topic], { writeQueues, permission: perm }),
            readQueues,
          })),
        ],
        topicCount: topics.size + 1,
        dataVersion: version(node.store.appliedIndex, node.store.brokerSets.get(BROKER_A)?.masterEpoch),
        ...(name === BROKER_B && { name: BROKER_B }),
        ...(address !== master.server.address && { site: IDC_B }),
      }),
    );
  commit(
    ...[master, slave].map(({ server: { address } }, at) => applyId(at + 1, { address })),
    elect(1, 0),
    alterSyncStateSet([1, 2]),
  );
  register(master);
  register(slave, 2);
  register(other);
  const port = governanceFor(t, node, {
    redis: null,
    clock,
    timers,
    openConnection: () => assert.fail('no Redis is asked'),
  });
  return { master, slave, other, node, port, time, clock, commit, register };
}

/** Runs a command line against that node, checks its exit code, and returns the output with single spaces. */
export async function commandsAt({ node, port, time }: Awaited<ReturnType<typeof twoSets>>) {
  const { url, bugs } = await openListener(node, undefined, undefined, undefined, { governance: port });
  return async (line: string, exit = 0): Promise<string> => {
    time.nowMs += GOVERNANCE_LIMITS.longestBackoffMs;
    const said = await runLine(['--node', url, '--cluster', CLUSTER, ...line.split(' ')], {
      env: { POLLUX_TOKEN: TOKEN },
    });
    assert.deepEqual([said.exit, bugs], [exit, []], `${line}: ${said.stdout}${said.stderr}`);
    return (said.stdout + said.stderr).replace(/ +/g, ' ');
  };
}
