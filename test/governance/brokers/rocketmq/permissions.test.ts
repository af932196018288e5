import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accepted } from '../../../../src/core/primitives/refusal.ts';
import { readPermissionsBack } from '../../../../src/governance/brokers/rocketmq/permissions.ts';
import type { AdminConnection } from '../../../../src/rocketmq/client/admin-connection.ts';
import { PLAIN } from './admin-broker.ts';

const OPEN = 6;
const CLOSED = 4;

/** Reads back the stopped topic `paid`, which had the permission `held` before the reconciliation, and has `after` now. */
async function readBack(held: number, after: number, closedTopics: readonly object[]) {
  const table = { topicConfigTable: new Map([['paid', { ...PLAIN, perm: after }]]) };
  const master = { read: async () => accepted(table) } as unknown as AdminConnection;
  const inputs = {
    task: { declaredTopics: [{ name: 'paid', permission: 'read' }] },
    sdkTopics: [],
    held: new Map([['paid', { perm: held }]]),
    before: { closedTopics },
    wallMs: 7,
  };
  const read = await readPermissionsBack(
    master,
    inputs as unknown as Parameters<typeof readPermissionsBack>[1],
  );
  assert.ok(read.ok);
  return read.value;
}

test('a topic counts as reopened only if an earlier reconciliation has left it closed', async () => {
  const { closedTopics } = await readBack(OPEN, CLOSED, []);
  assert.deepEqual(closedTopics, [{ topic: 'paid' }]);
  const reopened = [{ topic: 'paid', reopenedWallMs: 7 }];
  assert.deepEqual((await readBack(OPEN, CLOSED, closedTopics)).closedTopics, reopened);
  assert.deepEqual((await readBack(CLOSED, CLOSED, reopened)).closedTopics, reopened);
});

test('a closing that the master accepts but does not keep is a refusal', async () => {
  const { closedTopics, refusals } = await readBack(OPEN, OPEN, []);
  assert.deepEqual(closedTopics, []);
  assert.match(String(refusals[0]?.message), /paid is still open/);
});
