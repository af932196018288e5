/** Tiers whose key-values are at the limit of all of them together, or were above it before there was one. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { ClientReply, ClientRequest } from '../../../src/core/leader/requests.ts';
import { GroupSweep } from '../../../src/core/leader/rules.ts';
import { type GroupKey, parseGroupKey, term } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import type { Command } from '../../../src/core/state/command.ts';
import type { BrokerGroup } from '../../../src/core/state/state.ts';
import { foundedTier, PLACES } from '../node/loop-harness.ts';
import { group } from '../promotion/group-fixture.ts';
import { encodeSnapshot } from '../state/encoded-state.ts';
import { FILLED, filledKey, filledWith, pairBytes } from '../state/filled-key-values.ts';

describe('client commands', () => {
  const propose = (command: Command): ClientRequest => ({ type: 'propose', command });
  const put = (key: string, value: string, namespace = FILLED): ClientRequest =>
    propose({ type: 'naming.putKeyValue', namespace, key, value });
  const remove = (key: string): ClientRequest =>
    propose({ type: 'naming.deleteKeyValue', namespace: FILLED, key });

  const codeOf = (reply: ClientReply | null): string | undefined => (reply?.ok ? 'ok' : reply?.refusal.code);

  const tierWith = (bytes: number) => {
    const data = encodeSnapshot({ ...filledWith(bytes), appliedIndex: 1, appliedTerm: term(1) });
    return foundedTier({ snapshot: { index: 1, term: 1, data } });
  };

  test('a tier above the limit starts, serves its key-values, and takes no more until some are gone', () => {
    const { tier, leader } = tierWith(LIMITS.keyValueBytes + 60_000);
    const { namespaces } = filledWith(LIMITS.keyValueBytes + 60_000);
    for (const { node } of PLACES) assert.deepEqual(tier.loop(node).state().namespaces, namespaces);
    for (const node of [leader, tier.follower()]) {
      assert.equal(codeOf(tier.ask(node, put('new', ''))), 'limitReached');
      const own = propose({ type: 'keyValue.set', key: 'new', value: '' });
      assert.equal(codeOf(tier.ask(node, own)), 'limitReached');
    }
    assert.equal(codeOf(tier.ask(tier.follower(), put(filledKey(0), 'shorter'))), 'ok');
    assert.equal(codeOf(tier.ask(leader, put('new', ''))), 'limitReached');
    assert.equal(codeOf(tier.ask(tier.follower(), remove(filledKey(1)))), 'ok');
    assert.equal(codeOf(tier.ask(tier.follower(), put('new', ''))), 'ok');
  });

  test('of many that come at once only those are taken that fit, and the next leader goes on from there', () => {
    const bytes = pairBytes('0', 'x');
    const { tier, leader } = tierWith(LIMITS.keyValueBytes - 10 * bytes);
    const tickets = Array.from({ length: 15 }, (_, nth) => tier.hand(leader, put(nth.toString(16), 'x')));
    assert.ok(tier.runUntil(() => tickets.every((ticket) => tier.reply(ticket) !== null)));
    const codes = tickets.map((ticket) => codeOf(tier.reply(ticket)));
    assert.deepEqual(codes, [...Array(10).fill('ok'), ...Array(5).fill('limitReached')]);
    tier.crash(leader);
    assert.ok(tier.runUntil(() => tier.leader() !== null));
    const next = tier.leader() ?? assert.fail();
    assert.equal(tier.loop(next).stateBytes().keyValueBytes, LIMITS.keyValueBytes);
    assert.ok(tier.runUntil(() => codeOf(tier.ask(next, put('f', 'x'))) === 'limitReached'));
    assert.equal(codeOf(tier.ask(next, remove('0'))), 'ok');
    assert.equal(codeOf(tier.ask(next, put('f', 'x'))), 'ok');
  });
});

describe('group sweep', () => {
  const groupsOf = (count: number): Map<GroupKey, BrokerGroup> =>
    new Map(
      Array.from({ length: count }, (_, number) => {
        const key = parseGroupKey(`default/g${number}`);
        return [key, group({ key })] as const;
      }),
    );

  test('few groups are all looked at each time', () => {
    const sweep = new GroupSweep();
    const groups = groupsOf(3);
    for (let round = 0; round < 3; round += 1) assert.equal(sweep.next(groups).length + 0, 3);
  });

  test('of many groups a bounded number has its turn, and each has one before any has two', () => {
    const sweep = new GroupSweep();
    const count = LIMITS.groupsPerSweep * 2 + 5;
    const groups = groupsOf(count);
    const seen: string[] = [];
    for (let round = 0; round < 3; round += 1) {
      const turn = sweep.next(groups);
      assert.ok(turn.length <= LIMITS.groupsPerSweep);
      seen.push(...turn.map(({ key }) => key));
    }
    assert.equal(seen.length, count);
    assert.equal(new Set(seen).size, count);
  });

  test('no groups, groups that went, and a state that was replaced', () => {
    const sweep = new GroupSweep();
    const groups = groupsOf(2);
    assert.deepEqual(sweep.next(new Map()), []);
    sweep.next(groups);
    groups.delete(parseGroupKey('default/g0'));
    assert.deepEqual(
      [...sweep.next(groups), ...sweep.next(groups)].map(({ key }) => String(key)),
      ['default/g1', 'default/g1'],
    );
    assert.equal(sweep.next(groupsOf(3)).length, 3);
  });

  test('a turn may be smaller than it might be', () => {
    const sweep = new GroupSweep();
    const groups = groupsOf(5);
    const turns = [2, 2, 2, 2].map((atOnce) => sweep.next(groups, atOnce).map(({ key }) => key));
    assert.deepEqual(
      turns.map((turn) => turn.length),
      [2, 2, 1, 2],
    );
    assert.equal(new Set(turns.slice(0, 3).flat()).size, 5);
  });
});
