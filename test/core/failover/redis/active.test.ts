import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { lineage } from '../../../../src/core/primitives/identifiers.ts';
import { addRequest, adoptedGroup, GroupTier, KEY, NODES } from './adopted-group.ts';
import { A2, B1, M } from './fake-servers.ts';

describe('supervise active', () => {
  test('a group is adopted with every slave in its sync set, and its master is interrupted last', () => {
    const tier = new GroupTier();
    assert.equal(tier.ask(addRequest()).ok, true);
    tier.settled(1, [A2, B1]);
    assert.equal(tier.group.master, M);
    assert.deepEqual(tier.servers.writable(), [M]);
    const revoked = tier.servers.done.filter((line) => line.endsWith('revoke'));
    assert.equal(revoked.at(-1), 'm revoke');
    assert.equal(revoked.length, 3);
    assert.deepEqual(tier.alerts, []);
  });

  const versionOf = (tier: GroupTier) => tier.group.syncSets.at(-1);

  test('a member that stays away is removed and the rule degraded, visibly, until it returns', () => {
    const tier = adoptedGroup({ policy: 'all', onShortage: 'degrade' });
    assert.deepEqual(versionOf(tier)?.rule, { kind: 'anyOf', k: 2 });
    tier.servers.kill(B1);
    tier.settled(1, [A2]);
    assert.deepEqual(versionOf(tier)?.rule, { kind: 'anyOf', k: 1 });
    tier.tier.run(100);
    assert.deepEqual(tier.alerts, ['degraded']);
    assert.deepEqual([...(tier.servers.of(M).inbound ?? [])], [A2]);
    tier.servers.restart(B1);
    tier.settled(1, [A2, B1]);
    tier.tier.run(100);
    assert.deepEqual(versionOf(tier)?.rule, { kind: 'anyOf', k: 2 });
    assert.equal(versionOf(tier)?.degraded, false);
    assert.deepEqual(tier.alerts, []);
  });

  test('a member whose link says up and brings nothing is removed, as one that is away', () => {
    const tier = adoptedGroup({ policy: 'all', onShortage: 'degrade' });
    tier.servers.of(B1).deaf = true;
    tier.until(() => tier.members.join() === A2, 'b1 is removed', 5_000);
    assert.deepEqual([...(tier.servers.of(M).inbound ?? [])], [A2]);
    tier.servers.of(B1).deaf = false;
    tier.settled(1, [A2, B1]);
  });

  test('a slave that reaches a member but not the master is let in less and less often, until the path is free', () => {
    const tier = adoptedGroup({ policy: 'all', onShortage: 'degrade' });
    tier.servers.of(B1).noWayTo.add(M);
    tier.until(() => tier.members.join() === A2, 'b1 is removed', 5_000);
    const version = versionOf(tier)?.version ?? 0;
    let whole = 0;
    for (let second = 0; second < 120; second += 1) {
      tier.tier.run(1_000);
      if (tier.members.length === 2) whole += 1;
    }
    const returns = ((versionOf(tier)?.version ?? 0) - version) / 2;
    // After 5, 10, 20 and 40 seconds, and the one at once before them; each for as long as a removal takes.
    assert.ok(returns >= 4 && returns <= 6, `${returns} returns`);
    assert.ok(whole <= 20, `writes waited for it in ${whole} of 120 seconds`);
    tier.servers.of(B1).noWayTo.clear();
    tier.until(() => tier.isSettled(1, [A2, B1]), 'b1 is back', 130_000);
  });

  test('a group that blocks on shortage keeps its rule and its absent member, and says so until it returns', () => {
    const tier = adoptedGroup({ policy: 'all', onShortage: 'block' });
    const version = versionOf(tier)?.version;
    tier.servers.kill(B1);
    tier.until(() => tier.alerts.includes('shortage'), 'alert', 6_000);
    assert.match(tier.alert('shortage'), /cannot be met without b1/);
    tier.tier.run(3_000);
    assert.equal(versionOf(tier)?.version, version);
    assert.deepEqual(tier.members, [A2, B1]);
    tier.servers.restart(B1);
    tier.until(() => tier.isSettled(1, [A2, B1]) && tier.alerts.length === 0, 'all is well', 8_000);
    assert.deepEqual(versionOf(tier)?.rule, { kind: 'anyOf', k: 2 });
  });

  test('a member that is away for a moment only is waited for', () => {
    const tier = adoptedGroup();
    const version = versionOf(tier)?.version;
    tier.servers.of(B1).state = 'hung';
    tier.tier.run(1_500);
    tier.servers.of(B1).state = 'up';
    tier.tier.run(1_000);
    assert.equal(versionOf(tier)?.version, version);
  });

  test('a member that a cut has hidden together with its master is waited for when the cut heals', () => {
    const tier = adoptedGroup();
    const [master, slave] = [tier.servers.of(M), tier.servers.of(A2)];
    const version = (): number | undefined => tier.group.syncSets.at(-1)?.version;
    const before = version();
    const writeFor = (ms: number): void => {
      for (let passedMs = 0; passedMs < ms; passedMs += 100) {
        tier.servers.write();
        tier.tier.run(100);
      }
    };
    for (const server of [master, slave]) for (const node of NODES) server.unreachableFrom.add(node);
    writeFor(300);
    master.seemsGone = true;
    writeFor(3_000);
    master.unreachableFrom.clear();
    writeFor(1_000);
    assert.deepEqual([tier.phase(), version()], ['active 1', before]);
    writeFor(2_000);
    assert.notEqual(version(), before, 'a member that stays silent is removed all the same');
  });

  test('a silent member is removed although the path to its master keeps flapping', () => {
    const tier = adoptedGroup();
    const master = tier.servers.of(M);
    const before = versionOf(tier)?.version;
    master.seemsGone = true;
    tier.servers.of(A2).state = 'hung';
    for (let flap = 0; flap < 5; flap += 1) {
      master.unreachableFrom.add(tier.leader);
      tier.tier.run(300);
      master.unreachableFrom.clear();
      tier.tier.run(700);
    }
    assert.equal(tier.phase(), 'active 1');
    assert.notEqual(versionOf(tier)?.version, before);
  });

  test('the old master is fenced before it may attach, and the history says what it had beyond the cut', () => {
    const tier = adoptedGroup();
    for (const id of [A2, B1]) tier.servers.of(id).lags = true;
    tier.servers.write();
    tier.servers.of(M).state = 'hung';
    tier.until(() => tier.phase() === 'active 2', 'a new epoch', 4_000);
    for (const id of [A2, B1]) tier.servers.of(id).lags = false;
    tier.tier.run(500);
    const before = tier.servers.done.length;
    tier.servers.of(M).state = 'up';
    tier.settled(
      2,
      [A2, B1, M].filter((id) => id !== tier.group.master),
    );
    const returned = tier.servers.done.slice(before).filter((line) => line.startsWith('m '));
    assert.deepEqual(returned.slice(0, 3), ['m keepTail', 'm revoke', 'm attach']);
    const steps = tier.lastRecord.steps.map(({ step }) => step);
    assert.deepEqual(steps.slice(3), ['tailKept', 'oldMasterFenced', 'syncSet', 'returned']);
    assert.match(tier.lastRecord.steps[4]?.detail ?? '', /10 bytes that its successor lacks/);
    assert.deepEqual(tier.servers.writable(), [tier.group.master]);
  });

  test('a member that restarts has forgotten whom it let in: whoever catches up below it is let in again', () => {
    const tier = adoptedGroup({ policy: 'any-one' });
    const lost = { kind: 'failed', reason: 'unreachable', detail: 'lost' } as const;
    // b1 returns below a2, but its order to follow is lost at first; meanwhile a2 restarts and returns below nobody.
    tier.servers.kill(B1);
    tier.settled(1, [A2]);
    tier.servers.restart(B1);
    tier.servers.of(B1).answers.set('attach', lost);
    tier.until(() => tier.servers.of(A2).inbound?.has(B1) === true, 'let in below a2', 3_000);
    tier.servers.restart(A2);
    tier.until(() => tier.members.join() === 'a2' && tier.servers.of(A2).life === 2, 'a2 is taken in again');
    tier.tier.run(1_000);
    tier.servers.of(B1).answers.clear();
    tier.settled(1, [A2, B1]);
  });

  test('a grant that is answered after a new version was committed is not taken for that version', () => {
    const tier = adoptedGroup({ policy: 'all' });
    tier.servers.kill(B1);
    tier.tier.holdControlAction = ({ action, target }) => action.kind === 'grant' && target.replica === M;
    tier.tier.run(2_500);
    const policy = {
      type: 'group.set',
      key: KEY,
      policy: 'any-one',
      onShortage: 'degrade',
      timeFenceSeconds: null,
      detectionMs: null,
      cooldownMs: null,
      by: 'eve',
      wallMs: 0,
    } as const;
    assert.equal(tier.ask({ type: 'propose', command: policy }).ok, true);
    tier.tier.holdControlAction = () => false;
    tier.tier.releaseControlActions();
    tier.settled(1, [A2]);
    assert.equal(tier.servers.of(M).producer, versionOf(tier)?.version);
    assert.deepEqual([...(tier.servers.of(M).inbound ?? [])], [A2]);
  });

  for (const finished of [false, true]) {
    test(`a replica that was in a full resync when its master died counts ${finished ? 'once it has finished' : 'for nothing'}`, () => {
      const tier = adoptedGroup();
      tier.servers.kill(M);
      tier.until(() => tier.phase() === 'active 2', 'a new epoch', 4_000);
      const master = tier.group.master === A2 ? A2 : B1;
      const other = master === A2 ? B1 : A2;
      tier.servers.restart(M);
      tier.settled(2, [other, M]);
      tier.servers.of(other).syncing = true;
      tier.tier.run(200);
      tier.servers.of(other).syncing = !finished;
      tier.tier.run(200);
      tier.servers.kill(master);
      if (finished) tier.until(() => tier.phase() === 'active 3', 'the next epoch', 3_000);
      else {
        tier.until(() => tier.alerts.includes('unprovable'), 'alert', 5_000);
        // Cut off by hand, it does not look like a resync any more, and still is none that ended.
        tier.servers.of(other).syncing = false;
        tier.tier.run(3_000);
        assert.equal(tier.phase(), 'active 2');
      }
    });
  }
});

describe('epoch lineage', () => {
  /** As `FAILOVER TO` leaves it where the target lets nobody in. */
  function renamed(tier: GroupTier, name: string): void {
    const master = tier.servers.of(M);
    master.second = { lineage: master.lineage, offset: master.offset + 1n };
    master.lineage = lineage(name);
    for (const id of [A2, B1])
      Object.assign(tier.servers.of(id), { second: master.second, lineage: master.lineage });
  }

  test('a master that goes on under another replication id keeps its epoch, and its slaves prove what they hold', () => {
    const tier = adoptedGroup();
    renamed(tier, 'renamed');
    tier.servers.write();
    tier.until(() => tier.group.reigns.length === 2, 'the lineage is noted', 2_000);
    assert.deepEqual(
      tier.group.reigns.map((epochRecord) => [epochRecord.epoch, epochRecord.lineage]),
      [
        [1, tier.group.reigns[0]?.lineage],
        [1, 'renamed'],
      ],
    );
    assert.equal(tier.phase(), 'active 1');
    tier.servers.kill(M);
    tier.until(() => tier.phase() === 'active 2', 'a new epoch', 3_000);
    assert.deepEqual(tier.alerts.includes('unprovable'), false);
  });

  test('one that had a lineage in between that nobody knows is not followed there', () => {
    const tier = adoptedGroup();
    renamed(tier, 'unseen');
    renamed(tier, 'seen');
    tier.tier.run(2_000);
    assert.equal(tier.group.reigns.length, 1);
    assert.equal(tier.phase(), 'active 1');
  });
});
