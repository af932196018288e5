/** What the comparison of a set's brokers records, and when it forgets a record. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { AclUser } from '../../../src/core/broker-config/acl.ts';
import { clusterName, groupName } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { type RecordedGaps, recordedGapsSchema } from '../../../src/core/state/rocketmq/broker-set-state.ts';
import {
  type BrokerContent,
  type BrokerReading,
  READINESS_LIMITS,
  SetComparison,
} from '../../../src/governance/readiness/compare-brokers.ts';

const user = (password = 'secret', allowed = ['Pub']): AclUser => ({
  passwordDigest: password,
  isEnabled: true,
  isSuper: false,
  rights: { allowed: new Set(allowed), denied: new Set() },
});

const read = (users: Record<string, AclUser>, content: Partial<BrokerContent> = {}): BrokerReading => ({
  kind: 'read',
  acl: { kind: 'read', users: new Map(Object.entries(users)) },
  topics: new Map([['orders', 4]]),
  groups: new Set(['billing']),
  diskShare: 0.5,
  unprotected: { settings: [], topics: [] },
  refusal: null,
  ...content,
});

const NODES_ONLY = { nodes: user() };
const ALL_USERS = { ...NODES_ONLY, shop: user() };
const DOWN: BrokerReading = { kind: 'unanswered' };
const NEW_DISK: BrokerReading = { kind: 'lacksAccount' };
const LACKS_SHOP = { lockouts: [{ user: 'shop', cause: 'missing' }] };

/** Keeps the gaps between comparisons, as the replicated state does. */
class RecordedSet {
  master = 1;
  outsiders: readonly number[] = [];
  comparison = new SetComparison();
  readonly gaps = new Map<number, RecordedGaps>();
  #nowMs = 0;

  /** Takes the readings of the brokers 1, 2 and so on, and returns the gaps of broker 2. */
  compare(readings: readonly BrokerReading[], afterMs = 10_000): RecordedGaps | undefined {
    this.#nowMs += afterMs;
    const brokers = readings.map((_, index) => {
      const id = index + 1;
      const gaps = this.gaps.get(id);
      return {
        id,
        address: `host-${id}`,
        isMember: !this.outsiders.includes(id),
        isRegistered: true,
        ...(gaps && { gaps }),
      };
    });
    const set = {
      cluster: clusterName('shop'),
      name: groupName('set-a'),
      master: this.master,
      revision: '',
      brokers,
    };
    const found = this.comparison.next(
      set,
      new Map(readings.map((one, index) => [index + 1, one])),
      this.#nowMs,
    );
    for (const [id, gaps] of found) this.gaps.set(id, recordedGapsSchema.parse(gaps));
    return this.gaps.get(2);
  }
}

/** Broker 2 had these users when it replaced a master that had all. */
function afterFailover(users: Record<string, AclUser>): RecordedSet {
  const set = new RecordedSet();
  set.compare([read(ALL_USERS), read(users)]);
  set.master = 2;
  return set;
}

test('a missing user is recorded until it is copied, or deleted at the master', () => {
  for (const repaired of [ALL_USERS, NODES_ONLY]) {
    const set = new RecordedSet();
    assert.deepEqual(set.compare([read(ALL_USERS), read(NODES_ONLY)]), LACKS_SHOP);
    assert.deepEqual(set.compare([read(repaired), read(repaired)]), {});
  }
});

test('a user who can do nothing at the master is not missed', () => {
  const ofMaster = { ...NODES_ONLY, former: user('secret', []), off: { ...user(), isEnabled: false } };
  assert.deepEqual(new RecordedSet().compare([read(ofMaster), read(NODES_ONLY)]), {});
});

test('the record outlives the old master and the leader, and ends once the user has been created with rights', () => {
  const set = afterFailover(NODES_ONLY);
  set.comparison = new SetComparison();
  assert.deepEqual(set.compare([DOWN, read(NODES_ONLY)]), LACKS_SHOP);
  assert.equal(
    set.compare([DOWN, read({ ...NODES_ONLY, shop: user('secret', []) })])?.lockouts?.[0]?.cause,
    'fewerRights',
  );
  assert.deepEqual(set.compare([DOWN, read(ALL_USERS)]), {});
});

test('without a witness, a wrong password counts until somebody changes it', () => {
  const wrong = { ...NODES_ONLY, shop: user('typo') };
  const set = afterFailover(wrong);
  assert.equal(set.compare([DOWN, read(wrong)])?.lockouts?.[0]?.cause, 'otherPassword');
  assert.deepEqual(set.compare([DOWN, read(ALL_USERS)]), {});
});

test("the returning master is not blamed for its successor's wrong password", () => {
  const wrong = { ...NODES_ONLY, shop: user('typo') };
  const set = afterFailover(wrong);
  assert.equal(set.compare([read(ALL_USERS), read(wrong)])?.lockouts?.[0]?.cause, 'otherPassword');
  assert.deepEqual(set.gaps.get(1), {});
});

test('a broker that lacks the same user, or returns with a new disk, does not clear the record', () => {
  const set = new RecordedSet();
  set.compare([read(ALL_USERS), read(NODES_ONLY), read(NODES_ONLY)]);
  set.master = 2;
  for (const oldMaster of [DOWN, NEW_DISK, read(NODES_ONLY)])
    assert.deepEqual(set.compare([oldMaster, read(NODES_ONLY), read(NODES_ONLY)]), LACKS_SHOP);
});

test("a slave that refuses the nodes is still checked for all users after only the nodes' account was created", () => {
  const set = new RecordedSet();
  assert.deepEqual(set.compare([read(ALL_USERS), NEW_DISK])?.lockouts, [
    { user: 'nodes', cause: 'unchecked' },
    { user: 'shop', cause: 'unchecked' },
  ]);
  set.master = 2;
  assert.deepEqual(set.compare([DOWN, read(NODES_ONLY)]), LACKS_SHOP);
});

test('a topic, a queue or a group counts only once a member has lacked it for longer than a copy takes', () => {
  const { copiedWithinMs } = READINESS_LIMITS;
  const readings = [
    read(ALL_USERS),
    read(ALL_USERS, { topics: new Map([['orders', 2]]), groups: new Set() }),
  ];
  const lacking = { topics: { count: 1, named: ['orders'] }, groups: { count: 1, named: ['billing'] } };
  const set = new RecordedSet();
  set.outsiders = [2];
  for (const afterMs of [0, copiedWithinMs]) assert.deepEqual(set.compare(readings, afterMs), {});
  set.outsiders = [];
  for (const afterMs of [0, copiedWithinMs - 1]) assert.deepEqual(set.compare(readings, afterMs), {});
  assert.deepEqual(set.compare(readings, 1), lacking);
  set.comparison = new SetComparison();
  assert.deepEqual(set.compare(readings), lacking, 'a new leader does not wait again');
  assert.deepEqual(set.compare([DOWN, readings[1] ?? DOWN]), lacking);
});

test('a nearly full disk, ACL at the slave alone, and a refusal that the master does not share are recorded', () => {
  const gapsOf = (master: Partial<BrokerContent>, slave: Partial<BrokerContent>) =>
    new RecordedSet().compare([read(ALL_USERS, master), read(ALL_USERS, slave)]);
  assert.deepEqual(gapsOf({}, { diskShare: 0.849 }), {});
  assert.deepEqual(gapsOf({}, { diskShare: 0.87 }), { diskPercent: 87 });
  assert.deepEqual(gapsOf({ acl: { kind: 'off' } }, {}), { hasAclAlone: true });
  const refusing = { groups: null, refusal: 'It needs List.' };
  assert.deepEqual(gapsOf({}, refusing), { unread: 'It needs List.' });
  assert.deepEqual(gapsOf(refusing, refusing), {});
});

test('the record stays within its limits, whatever the brokers answer', () => {
  const names = Array.from({ length: 1_000 }, (_, index) => `user-${index}`.padEnd(index, 'x'));
  const ofMaster = read(Object.fromEntries(names.map((name) => [name, user()])), { groups: new Set(names) });
  const readings = [ofMaster, read({}, { refusal: 'x'.repeat(10_000) })];
  const set = new RecordedSet();
  set.compare(readings);
  const gaps = set.compare(readings, READINESS_LIMITS.copiedWithinMs);
  assert.deepEqual([gaps?.lockouts?.length, gaps?.groups?.count], [LIMITS.lockoutsPerBroker, names.length]);
});
