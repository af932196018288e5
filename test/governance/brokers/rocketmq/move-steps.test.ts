/**
 * Tests how a master is closed for sends before a planned move. The brokers' clocks differ from the node's by years.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { LIMITS } from '../../../../src/core/primitives/limits.ts';
import { ADMIN_REQUEST, RESPONSE } from '../../../../src/rocketmq/wire/codes.ts';
import { bytesOf } from '../../../rocketmq/client/scripted-broker.ts';
import type { AdminBroker } from './admin-broker.ts';
import { twoSets } from './two-sets.ts';

const BROKER_NOW_MS = 5_000 + 1_024 * 86_400_000 + 3_723_000;

function withRuntime({ server }: AdminBroker) {
  const table = {
    bootTimestamp: '5000',
    runtime: '[ 1,024 days, 1 hours, 2 minutes, 3 seconds ]',
    startAcceptSendRequestTimeStamp: '0',
    maxOffset: 700 as number | string,
  };
  server.script = (request, socket) => {
    if (request.code === ADMIN_REQUEST.updateBrokerConfig)
      Object.assign(table, Object.fromEntries([String(request.body).trim().split('=')]));
    const body =
      request.code === ADMIN_REQUEST.getBrokerEpochCache ? { maxOffset: table.maxOffset } : { table };
    socket.write(bytesOf(request, { code: RESPONSE.success, body: Buffer.from(JSON.stringify(body)) }));
  };
  return table;
}

async function moving(t: TestContext) {
  const { master, slave, port } = await twoSets(t);
  const { address } = master.server;
  return {
    master: withRuntime(master),
    slave: withRuntime(slave),
    runtimeReads: () => [master, slave].map((broker) => broker.count(ADMIN_REQUEST.getRuntimeInfo)),
    close: async () =>
      (await port.runMoveStep(address, { kind: 'closeMaster', slaveAddress: slave.server.address })).kind,
    reopen: async () => (await port.runMoveStep(address, { kind: 'reopenMaster' })).kind,
  };
}

test("a closure ends by the broker's own clock, and only a closed broker confirms its reopening", async (t) => {
  const { master, close, reopen } = await moving(t);
  assert.equal(await close(), 'acknowledged');
  assert.equal(Number(master.startAcceptSendRequestTimeStamp), BROKER_NOW_MS + LIMITS.masterClosedMs);
  assert.deepEqual(
    [await reopen(), master.startAcceptSendRequestTimeStamp, await reopen()],
    ['acknowledged', '0', 'answeredError'],
  );
});

test('a slave that lacks one byte is not confirmed', async (t) => {
  const { slave, close } = await moving(t);
  slave.maxOffset = 699;
  assert.equal(await close(), 'answeredError');
});

test('the wait for the slave does not poll the costly runtime information', async (t) => {
  const { close, runtimeReads } = await moving(t);
  assert.equal(await close(), 'acknowledged');
  assert.deepEqual(runtimeReads(), [1, 0]);
});

test('a master that does not tell its clock is neither closed nor confirmed', async (t) => {
  const { master, close } = await moving(t);
  master.bootTimestamp = '';
  assert.deepEqual([await close(), master.startAcceptSendRequestTimeStamp], ['refused', '0']);
});

test('a master that does not tell the end of its log is neither closed nor confirmed', async (t) => {
  const { master, close } = await moving(t);
  master.maxOffset = '';
  assert.deepEqual([await close(), master.startAcceptSendRequestTimeStamp], ['refused', '0']);
});

test("an operator's longer closure stays", async (t) => {
  const { master, close, reopen } = await moving(t);
  const until = String(BROKER_NOW_MS + 3_600_000);
  master.startAcceptSendRequestTimeStamp = until;
  assert.deepEqual(
    [await close(), await reopen(), master.startAcceptSendRequestTimeStamp],
    ['acknowledged', 'acknowledged', until],
  );
});
