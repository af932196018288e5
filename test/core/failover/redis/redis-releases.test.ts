import assert from 'node:assert/strict';
import { test } from 'node:test';
import { addRequest, declaration, type GroupTier, KEY } from './adopted-group.ts';
import { A2, B1, M } from './fake-servers.ts';
import { recordedGroup } from './recorded-group.ts';

const BEYOND_THE_REQUEST_MS = 121_000;

function remove(tier: GroupTier): void {
  assert.ok(tier.ask({ type: 'removeGroup', group: KEY, by: 'eve' }).ok);
  tier.until(() => tier.servers.of(M).released, 'the master is given back');
}

test('slaves get the logins that the master chose, through any node, and the master goes last', () => {
  const { tier, requests } = recordedGroup();
  tier.servers.of(M).answers.set('chooseLogins', { kind: 'done', report: null, logins: ['1', '2', '3'] });
  tier.servers.of(B1).unreachableFrom.add(tier.leader);
  remove(tier);
  const sent = requests.flatMap(({ action, target }) =>
    action.kind === 'release' ? `${target.replica} ${action.order?.login}` : [],
  );
  assert.deepEqual(sent, ['a2 2', 'b1 3', 'b1 3', 'm 1']);
  tier.tier.run(BEYOND_THE_REQUEST_MS);
  assert.deepEqual([tier.state.releases.size, tier.alerts], [0, []]);
});

test('every leader names a server that was away, and sends it nothing until the operator asks again', () => {
  const { tier, requests } = recordedGroup();
  tier.servers.kill(B1);
  remove(tier);
  tier.tier.run(BEYOND_THE_REQUEST_MS);
  requests.length = 0;
  tier.servers.restart(B1);
  tier.tier.crash(tier.leader);
  tier.tier.run(10_000);
  assert.match(
    tier.alert('deviation'),
    /b1 .* is not given back.*pollux group release orders --cluster main/,
  );
  assert.equal(requests.length, 0);
  tier.ask({ type: 'propose', command: { type: 'release.retry', key: KEY, wallMs: tier.tier.now.wallMs } });
  tier.until(() => tier.servers.of(B1).released && tier.alerts.length === 0, 'it is given back');
});

test('an unreachable master holds up no slave, and can be forgotten', () => {
  const { tier } = recordedGroup();
  for (const node of [tier.leader, ...tier.others]) tier.servers.of(M).unreachableFrom.add(node);
  tier.ask({ type: 'removeGroup', group: KEY, by: 'eve' });
  tier.until(() => tier.servers.of(A2).released && tier.alerts.length === 1, 'only the master is left');
  tier.ask({ type: 'propose', command: { type: 'release.forget', key: KEY } });
  assert.deepEqual([tier.state.releases.size, tier.alerts], [0, []]);
});

test('a server that is declared again keeps its first record, and a plan names one that is left out', () => {
  const { tier } = recordedGroup();
  tier.servers.of(B1).answers.set('release', { kind: 'failed', reason: 'refused', detail: 'notWritable' });
  remove(tier);
  const planned = tier.ask(addRequest({ replicas: declaration().replicas.slice(0, 2) }, true));
  assert.equal(
    planned.ok && planned.value.kind === 'plan' && planned.value.plan.warnings?.[0]?.code,
    'notReleased',
  );
  assert.ok(tier.ask(addRequest()).ok);
  assert.equal(tier.group.asFound?.at(-1)?.login, 'login of b1');
  tier.until(() => tier.alerts.length === 0, 'the alert is gone');
});
