import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { ServerReport } from '../../../../src/core/detection/evidence.ts';
import {
  CLOSE_BYTES,
  type MoveQuestion,
  moveTarget,
  policyOutlook,
} from '../../../../src/core/failover/redis/planned-move.ts';
import { type ReplicaId, replicaId } from '../../../../src/core/primitives/identifiers.ts';
import type { BrokerGroup, Replica } from '../../../../src/core/state/state.ts';
import {
  addressOf,
  B2,
  fencing,
  group,
  processOf,
  report,
  SITE_A,
  SITE_B,
  syncSet,
} from '../../promotion/group-fixture.ts';
import { adoptedGroup, KEY } from './adopted-group.ts';
import { A2, B1, M } from './fake-servers.ts';

const switchover = (to: typeof M | null, planOnly = false) =>
  ({ type: 'switchover', group: KEY, to, planOnly, by: 'eve' }) as const;

test('a plan says what would be done and does nothing', () => {
  const tier = adoptedGroup();
  const controlled = tier.servers.done.length;
  const reply = tier.ask(switchover(B1, true));
  assert.ok(reply.ok && reply.value.kind === 'movePlan');
  assert.equal(reply.value.from, M);
  assert.equal(reply.value.to, B1);
  assert.equal(reply.value.lagBytes, 0n);
  tier.tier.run(2_000);
  assert.equal(tier.phase(), 'active 1');
  assert.equal(tier.servers.done.length, controlled);
});

test('a slave that has everything takes over, and the old master follows it', () => {
  const tier = adoptedGroup();
  tier.servers.write();
  const reply = tier.ask(switchover(B1));
  assert.equal(reply.ok && reply.value.kind, 'moveStarted');
  tier.settled(2, [A2, M]);
  assert.equal(tier.group.master, B1);
  assert.equal(tier.lastRecord.reason, 'switchover');
  assert.equal(tier.lastRecord.by, 'eve');
  assert.equal(tier.servers.of(M).offset, tier.servers.of(B1).offset);
  assert.deepEqual(tier.servers.writable(), [B1]);
});

test('a slave that does not catch up ends the move: writes go on, the requester is told, nothing is fenced', () => {
  const tier = adoptedGroup();
  tier.lagAtHold(B1);
  const asked = tier.tier.request(tier.leader, switchover(B1));
  tier.until(() => tier.servers.of(M).paused, 'paused', 500);
  tier.until(() => tier.tier.reply(asked) !== null, 'answered', 2_000);
  const reply = tier.tier.reply(asked);
  assert.ok(reply !== null && !reply.ok && reply.refusal.code === 'notCaughtUp');
  assert.match(reply.refusal.message, /writes go on.*b1 is 10 bytes behind after 1200 ms of held writes/);
  tier.tier.run(100);
  assert.deepEqual(tier.servers.writable(), [M]);
  assert.equal(tier.phase(), 'active 1');
});

test('refused: an unknown group or replica, the master itself, a second move', () => {
  const tier = adoptedGroup();
  const unknown = tier.ask({ ...switchover(B1), group: 'main/none' as typeof KEY });
  assert.equal(!unknown.ok && unknown.refusal.code, 'unknownGroup');
  const nobody = tier.ask(switchover('nobody' as typeof M));
  assert.equal(!nobody.ok && nobody.refusal.code, 'unknownReplica');
  const same = tier.ask(switchover(M));
  assert.equal(!same.ok && same.refusal.code, 'duplicateName');
  tier.lagAtHold(B1);
  const first = tier.tier.request(tier.leader, switchover(B1));
  const second = tier.ask(switchover(A2));
  assert.equal(!second.ok && second.refusal.code, 'busy');
  tier.until(() => tier.tier.reply(first) !== null, 'answered', 3_000);
});

test('a slave that is no member by its present process is not moved to', () => {
  const tier = adoptedGroup();
  tier.servers.kill(B1);
  tier.settled(1, [A2]);
  const reply = tier.ask(switchover(B1));
  assert.equal(!reply.ok && reply.refusal.code, 'unprovable');
});

test('a member that is still connecting is waited for, and writes go on meanwhile', () => {
  const tier = adoptedGroup();
  tier.servers.of(B1).syncing = true;
  tier.tier.run(600);
  const asked = tier.tier.request(tier.leader, switchover(B1));
  tier.tier.run(300);
  assert.equal(tier.tier.reply(asked), null);
  assert.equal(tier.servers.of(M).paused, false);
  tier.servers.of(B1).syncing = false;
  tier.settled(2, [A2, M]);
  assert.equal(tier.group.master, B1);
});

test('a master that dies while writes are held back is failed over, and whoever asked for the move is told', () => {
  const tier = adoptedGroup();
  tier.lagAtHold(B1);
  const asked = tier.tier.request(tier.leader, switchover(B1));
  tier.until(() => tier.servers.of(M).paused, 'paused', 500);
  tier.servers.kill(M);
  tier.until(() => tier.phase() === 'active 2', 'a new epoch', 3_000);
  const reply = tier.tier.reply(asked);
  assert.equal(reply !== null && !reply.ok && reply.refusal.code, 'busy');
});

test('a master that falls silent while writes are held back keeps nobody waiting', () => {
  const tier = adoptedGroup({ detectionMs: 60_000 });
  tier.tier.run(60_000);
  tier.lagAtHold(B1);
  const asked = tier.tier.request(tier.leader, switchover(B1));
  tier.until(() => tier.servers.of(M).paused, 'paused', 500);
  tier.servers.of(M).state = 'hung';
  tier.until(() => tier.tier.reply(asked) !== null, 'answered', 2_000);
});

test('a group that is removed during a move leaves nobody waiting', () => {
  const tier = adoptedGroup();
  tier.lagAtHold(B1);
  const asked = tier.tier.request(tier.leader, switchover(B1));
  tier.until(() => tier.servers.of(M).paused, 'paused', 500);
  assert.equal(tier.ask({ type: 'removeGroup', group: KEY, by: 'eve' }).ok, true);
  const reply = tier.tier.reply(asked);
  assert.match(reply !== null && !reply.ok ? reply.refusal.message : '', /was removed/);
});

test('a leader that loses its place during a move tells whoever asked, and the next one lets writes go on', () => {
  const tier = adoptedGroup();
  tier.lagAtHold(B1);
  const leader = tier.leader;
  const asked = tier.tier.request(leader, switchover(B1));
  tier.until(() => tier.servers.of(M).paused, 'paused', 500);
  tier.isolate(leader);
  tier.until(() => tier.tier.reply(asked) !== null, 'answered', 3_000);
  const reply = tier.tier.reply(asked);
  assert.ok(reply !== null && !reply.ok && ['notLeader', 'timedOut'].includes(reply.refusal.code));
  tier.tier.cut.clear();
  tier.until(
    () => tier.tier.leader() !== null && tier.servers.writable().join() === 'm',
    'writes go on',
    5_000,
  );
  assert.equal(tier.phase(), 'active 1');
});

describe('move target', () => {
  const followsMaster = { address: addressOf(M), linkUp: true, syncing: false, lastReceivedSecondsAgo: 0 };
  const follower = (id: ReplicaId, offset: bigint, change: Partial<ServerReport> = {}): ServerReport =>
    report(id, offset, { follows: followsMaster, ...change });

  /** m reigns at 100; who is not named is as far. */
  function ask(
    reports: Readonly<Record<string, ServerReport | null>>,
    question: Partial<MoveQuestion> = {},
    change: Partial<BrokerGroup> = {},
  ) {
    return moveTarget({
      group: group(change),
      to: null,
      into: null,
      avoided: new Set(),
      reportOf: (id) => {
        if (Object.hasOwn(reports, id)) return reports[id] ?? null;
        return id === M ? report(M, 100n, { role: 'master', follows: null }) : follower(id, 100n);
      },
      ...question,
    });
  }

  function chosen(...question: Parameters<typeof ask>) {
    const target = ask(...question);
    assert.ok(target.ok, target.ok ? '' : target.refusal.message);
    return target.value;
  }

  const prefer = (id: ReplicaId) => ({
    replicas: group().replicas.map((replica) => ({ ...replica, priority: replica.id === id ? 1 : 100 })),
  });

  test('out of an IDC: only into one that is active, whatever the priorities', () => {
    const { to, why } = chosen({}, { avoided: new Set([SITE_A]) }, prefer(A2));
    assert.equal(to.id, B1);
    assert.equal(why, 'as good as b2, first by name');
  });

  test('into an IDC: only there', () => {
    assert.equal(chosen({}, { into: SITE_A }).to.id, A2);
    const gone = ask({ [A2]: null }, { into: SITE_A });
    assert.ok(!gone.ok && gone.refusal.code === 'unprovable');
    assert.match(gone.refusal.message, /No slave of main\/orders in idc-a \(a2\) is a member/);
    const none = ask({}, { avoided: new Set([SITE_A, SITE_B]) });
    assert.match(none.ok ? '' : none.refusal.message, /has no slave in an active IDC/);
  });

  test('priority goes before lag, lag before the name', () => {
    const outOfA = { avoided: new Set([SITE_A]) };
    const policy = { policy: 'any-one', syncSets: [syncSet([A2, B1, B2], 1)] } as const;
    const byPriority = chosen({ [B2]: follower(B2, 40n) }, outOfA, { ...policy, ...prefer(B2) });
    assert.deepEqual(
      [byPriority.to.id, byPriority.lagBytes, byPriority.why],
      [B2, 60n, 'priority 1 goes before 100 of b1'],
    );
    const near = chosen({ [B1]: follower(B1, 90n) }, outOfA, policy);
    assert.deepEqual([near.to.id, near.lagBytes, near.why], [B1, 10n, 'as good as b2, first by name']);
    // A plan and the move that follows it look at other probes: who is ahead by little must not tell them apart.
    const far = CLOSE_BYTES + 1n;
    const byLag = chosen(
      {
        [M]: report(M, 100n + far, { role: 'master', follows: null }),
        [B1]: follower(B1, 99n),
        [B2]: follower(B2, 100n + far),
      },
      outOfA,
      policy,
    );
    assert.deepEqual([byLag.to.id, byLag.why], [B2, `0 bytes behind, b1 ${far + 1n} bytes`]);
  });

  test('a preview says what is left of the policy with the old IDC switched off', () => {
    const { after, withoutOldIdc } = chosen({}, { avoided: new Set([SITE_A]) });
    assert.deepEqual([after.state, withoutOldIdc?.state], ['met', 'blocked']);
    assert.equal(chosen({}, { into: SITE_A }).withoutOldIdc, null);
  });

  test('only a member that follows as the committed process takes over', () => {
    const outOfA = { avoided: new Set([SITE_A]) };
    const notFit: readonly ServerReport[] = [
      follower(B1, 100n, { incarnation: processOf(B1, 2) }),
      follower(B1, 100n, { follows: { ...followsMaster, linkUp: false } }),
      follower(B1, 100n, { follows: { ...followsMaster, syncing: true } }),
      follower(B1, 100n, { follows: { ...followsMaster, address: addressOf(A2) } }),
    ];
    for (const one of notFit) assert.equal(chosen({ [B1]: one }, outOfA).to.id, B2);
    assert.equal(chosen({}, outOfA, { syncSets: [syncSet([A2, B2], 2)] }).to.id, B2);
  });

  test('asked for by name it may stand anywhere, but it has to be fit', () => {
    const asked = chosen({}, { to: A2, avoided: new Set([SITE_A]) });
    assert.deepEqual([asked.to.id, asked.why], [A2, 'a2 was asked for']);
    const refusals: readonly [Partial<MoveQuestion>, Partial<BrokerGroup>, string][] = [
      [{ to: M }, {}, 'duplicateName'],
      [{ to: replicaId('nobody') }, {}, 'unknownReplica'],
      [{ to: B1 }, { syncSets: [syncSet([A2, B2], 2)] }, 'unprovable'],
      [{}, { phase: fencing() }, 'busy'],
    ];
    for (const [question, change, code] of refusals) {
      const refused = ask({}, question, change);
      assert.equal(!refused.ok && refused.refusal.code, code);
    }
    const busy = ask({}, {}, { phase: fencing() });
    assert.match(busy.ok ? '' : busy.refusal.message, /history list --group orders --cluster main\)/);
    const silent = ask({ [M]: null });
    assert.equal(!silent.ok && silent.refusal.code, 'brokerUnreachable');
  });
});

describe('policy outlook', () => {
  const places = group().replicas;
  const placed = (id: ReplicaId): Replica => places.find((one) => one.id === id) ?? assert.fail(id);
  const outlook = (master: ReplicaId, members: readonly ReplicaId[], change: Partial<BrokerGroup> = {}) =>
    policyOutlook(group(change), placed(master), members.map(placed));

  test('a policy that can be met says with how many acknowledgements', () => {
    assert.deepEqual(outlook(B1, [M, A2, B2]), {
      state: 'met',
      waitCount: 2,
      detail: 'cross-idc is met: 2 of m, a2, b2 acknowledge',
    });
  });

  test('a shortage blocks or degrades, as the group wants it', () => {
    const blocked = outlook(B1, [B2]);
    assert.deepEqual([blocked.state, blocked.waitCount], ['blocked', null]);
    assert.match(blocked.detail, /no write is acknowledged until enough slaves are back/);
    const degraded = outlook(B1, [B2], { onShortage: 'degrade' });
    assert.deepEqual([degraded.state, degraded.waitCount], ['degraded', 1]);
  });
});
