/** Tests which of a group's alerts `pollux server resume` and the related commands print while they wait. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { AlertAnswer } from '../../../src/contract/alerts.ts';
import { json } from '../../sdk/fake-node.ts';
import { detail, plan } from '../fixtures.ts';
import { inTurn, runAgainst } from '../run-against.ts';

const SERVER = 'orders-a-2';

const alert = (message: string, server: string): AlertAnswer => ({
  id: server,
  name: 'deviation',
  severity: 'warning',
  cluster: 'default',
  group: 'orders-a',
  code: 'deviation',
  message,
  sinceWallMs: 1,
  subject: { kind: 'server', cluster: 'default', group: 'orders-a', server },
});

/**
 * Runs `server resume` on a group that has these alerts, and returns the messages of the alerts that the
 * command printed.
 */
async function printedOf(...alerts: AlertAnswer[]): Promise<string[]> {
  const groupWith = (caughtUp: boolean) =>
    json({ ...detail, alerts, replicas: detail.replicas.map((replica) => ({ ...replica, caughtUp })) });
  const answers = inTurn(
    json({ kind: 'plan', plan }),
    json({ kind: 'committed', index: 9 }),
    groupWith(false),
    groupWith(true),
  );
  const { exit, stderr } = await runAgainst(answers, ['server', 'resume', 'orders-a', SERVER]);
  assert.equal(exit, 0, stderr);
  return alerts.map(({ message }) => message).filter((message) => stderr.includes(message));
}

describe('a change of a server', () => {
  it('prints the alerts about that server, however they are worded', async () => {
    const own = alert('The slave cannot log in.', SERVER);
    const other = alert(`${SERVER} (its upstream) is full.`, 'orders-a-3');
    assert.deepEqual(await printedOf(own, other), [own.message]);
  });
});
