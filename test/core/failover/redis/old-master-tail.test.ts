import assert from 'node:assert/strict';
import { test } from 'node:test';
import { judgeFormerMasters } from '../../../../src/core/promotion/unreplicated-writes.ts';
import { PLACES } from '../../node/loop-harness.ts';
import { adoptedGroup, type GroupTier, KEY } from './adopted-group.ts';
import { A2, B1, M } from './fake-servers.ts';

type Prepare = (tier: GroupTier) => void;

/** The master writes what no slave has, falls silent, and answers again as a master when `epoch` has begun. */
function replaceAndReturn(tier: GroupTier, epoch: number, prepare?: Prepare): void {
  for (const id of [A2, B1]) tier.servers.of(id).lags = true;
  tier.servers.write();
  tier.servers.of(M).state = 'hung';
  tier.until(() => tier.phase() === `active ${epoch}`, 'a new epoch', 4_000);
  for (const id of [A2, B1]) tier.servers.of(id).lags = false;
  tier.tier.run(500);
  prepare?.(tier);
  tier.servers.of(M).state = 'up';
  tier.settled(
    epoch,
    [A2, B1, M].filter((id) => id !== tier.group.master),
  );
}

function returned(prepare?: Prepare): GroupTier {
  const tier = adoptedGroup();
  replaceAndReturn(tier, 2, prepare);
  return tier;
}

const stepOf = (tier: GroupTier, name: string) => tier.lastRecord.steps.find(({ step }) => step === name);

const findingsOf = (tier: GroupTier): string[] =>
  judgeFormerMasters(tier.state, tier.group).map(({ state, detail }) => `${state}: ${detail}`);

test('the record names the file, the node that has it, and what is in it, honestly', () => {
  const tier = returned();
  const { tail } = tier.lastRecord;
  assert.deepEqual(
    [tail?.replica, tail?.node, tail?.file, tail?.bytes, tail?.writes],
    [M, 'pollux-a', 'tails/t.resp', 10, 2],
  );
  assert.equal(tail?.cut, tier.group.reigns.at(-1)?.cut);
  const { detail } = stepOf(tier, 'tailKept') ?? { detail: '' };
  assert.match(detail, /2 writes, 0 deletions that may be expiries, 1 other commands; kept on pollux-a/);
  assert.match(detail, /extra bytes do not prove that writes were lost/);
  assert.deepEqual(findingsOf(tier), []);
});

test('a tail that cannot be kept is not waited for, and the record says why', () => {
  const tier = returned(({ servers }) =>
    servers
      .of(M)
      .answers.set('keepTail', { kind: 'failed', reason: 'mismatch', detail: 'backlogTooShort: gone' }),
  );
  assert.equal(tier.lastRecord.tail, null);
  assert.match(
    stepOf(tier, 'tailNotKept')?.detail ?? '',
    /backlogTooShort: gone; it was fenced all the same/,
  );
  assert.equal(tier.servers.done.filter((line) => line === 'm keepTail').length, 0);
  assert.match(findingsOf(tier).join(), /^notSaved: The writes of m .* not saved: backlogTooShort: gone\.$/);
});

test('a process that is replaced as the master a second time has its writes saved again', () => {
  const tier = returned();
  tier.ask({ type: 'switchover', group: KEY, to: M, planOnly: false, by: 'eve' });
  tier.settled(3, [A2, B1]);
  tier.tier.run(tier.group.cooldownMs);
  replaceAndReturn(tier, 4);
  const saved = tier.state.history.filter(({ tail }) => tail?.replica === M);
  assert.deepEqual(
    saved.map(({ epoch }) => epoch),
    [2, 4],
  );
});

test('a master that came back as another process has no tail to ask for', () => {
  const tier = returned(({ servers }) => servers.restart(M));
  assert.ok(!tier.servers.done.includes('m keepTail'));
  assert.equal(tier.lastRecord.tail, null);
  assert.match(findingsOf(tier).join(), /^unknown: m may have had writes/);
});

test('a switchover leaves no writes behind, and a master that has not returned is not examined', () => {
  const tier = adoptedGroup();
  tier.ask({ type: 'switchover', group: KEY, to: A2, planOnly: false, by: 'eve' });
  tier.settled(2, [B1, M]);
  assert.deepEqual(findingsOf(tier), []);
  tier.servers.kill(A2);
  tier.until(() => tier.phase() === 'active 3' && tier.group.syncSets.length === 1, 'a new master');
  assert.match(findingsOf(tier).join(), /^notExamined: a2 may have had writes/);
});

test('the tail is kept when only the other nodes have seen the master return', () => {
  const tier = adoptedGroup();
  const master = tier.servers.of(M);
  for (const id of [A2, B1]) tier.servers.of(id).lags = true;
  // The leader's last report is from before the write.
  master.unreachableFrom.add(tier.leader);
  tier.servers.write();
  master.state = 'hung';
  tier.until(() => tier.phase() === 'active 2', 'a new epoch', 4_000);
  for (const id of [A2, B1]) tier.servers.of(id).lags = false;
  tier.tier.run(500);
  master.state = 'up';
  tier.until(() => master.follows !== null, 'the old master follows', 10_000);
  assert.equal(tier.lastRecord.tail?.replica, M);
});

test('a witness that leads has a node in an IDC read and store the tail', () => {
  const [{ node: a }, { node: b }, { node: witness }] = PLACES;
  const asked: string[] = [];
  const tier = returned((group) => {
    group.tier.cut.add(`${a}>${b}`).add(`${b}>${a}`);
    group.until(() => group.tier.leader() === witness, 'the witness leads', 30_000);
    group.tier.run(2_000);
    const { control } = group;
    group.control = (request, node) => {
      if (request.action.kind === 'keepTail') asked.push(node);
      return control(request, node);
    };
  });
  assert.equal(tier.leader, witness);
  assert.deepEqual(asked, [a]);
});
