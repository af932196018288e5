import assert from 'node:assert/strict';
import { test } from 'node:test';
import { A2, B1, M } from './fake-servers.ts';
import { recordedGroup } from './recorded-group.ts';

test('a master that loses all its slaves at once is checked without waiting for its turn', () => {
  const { tier, requests } = recordedGroup();
  tier.servers.of(M).inbound = new Set();
  const isChecked = () =>
    requests.some(({ action, target }) => action.kind === 'check' && target.replica === M);
  tier.until(isChecked, 'the master is checked', 500);
});

test('a server that restarts while its group stands still gets its users back, once', () => {
  const { tier, requests } = recordedGroup();
  for (const id of [M, A2, B1]) tier.servers.kill(id);
  tier.servers.restart(B1);
  tier.tier.run(12_000);
  assert.deepEqual(
    requests.filter(({ target }) => target.replica === B1).map(({ action }) => action.kind),
    ['restoreUsers'],
  );
});
