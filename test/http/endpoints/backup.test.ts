import assert from 'node:assert/strict';
import { afterEach, it } from 'node:test';
import type { AuditEntry } from '../../../src/core/access/audit.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import { addGroup, bootstrap, fence } from '../../core/state/ledger.ts';
import { roomyGuard } from '../../net/inbound/roomy-guard.ts';
import { eventually } from '../../support/eventually.ts';
import { closeListeners, openListener } from '../listener-fixture.ts';

afterEach(closeListeners);

it('takes only steps of a restore, and only for its own tier', async () => {
  const { refusal, node } = await openListener();
  const fit = { type: 'keyValue.set', key: 'k', value: 'v' };
  for (const step of [{ type: 'token.add', token: bootstrap.token }, addGroup(), fence(2), null]) {
    const body = { tierId: node.store.tierId, steps: [fit, step] };
    assert.equal((await refusal('invalidRequest', '/v1/restore', { body })).field, 'steps.1');
  }
  await refusal('invalidRequest', '/v1/restore', { body: { tierId: 'another', steps: [fit] } });
  assert.deepEqual(node.submitted, []);
});

it('audits the plan of a restore with the addresses at which the node logs in', async () => {
  const lines: AuditEntry[] = [];
  const { fetch, node } = await openListener(undefined, undefined, undefined, undefined, {
    guard: { ...roomyGuard(), audit: (entry) => lines.push(entry) },
    servers: { testTakeover: async () => ({ result: 'accepted', detail: '' }) } as never,
  });
  const step = addGroup('saved', 7_201, { preferredMaster: null, restored: { rank: 1, lineages: [] } });
  const answer = await fetch('/v1/restore', {
    body: { tierId: node.store.tierId, steps: [step], testOnly: true },
  });
  assert.equal(answer.status, 200, await answer.text());
  assert.deepEqual(
    lines.map(({ target, outcome, reason }) => `${target} | ${outcome} | ${reason}`),
    [
      '/v1/restore testOnly=true | done | tested the logins at 127.0.0.1:7201, 127.0.0.1:7202, 127.0.0.1:7203',
    ],
  );
});

it('sends few backups at once, and a reader that leaves frees its place', async () => {
  const { fetch, refusal, node } = await openListener();
  node.answer = () => accepted({ kind: 'current', index: 1 });
  // More than the buffers of a connection take.
  for (let key = 0; key < 3_000; key += 1) node.store.keyValues.set(`${key}`, 'v'.repeat(8_000));
  const unread = await Promise.all(
    Array.from({ length: LIMITS.backupsSentAtOnce }, () => fetch('/v1/backup')),
  );
  await refusal('overloaded', '/v1/backup');
  await Promise.all(unread.map(({ body }) => body?.cancel()));
  await eventually('one is sent again', async () => (await fetch('/v1/backup')).ok);
});
