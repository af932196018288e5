import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Acl, AclUser } from '../../../src/core/broker-config/acl.ts';
import { advisedLines, type SetUp } from '../../../src/core/broker-config/advised.ts';
import {
  type BrokerWithConfig,
  judgeMoves,
  judgeSets,
  summariseMoves,
  summariseSets,
} from '../../../src/core/broker-config/running-brokers.ts';
import { accepted, refused } from '../../../src/core/primitives/refusal.ts';

const SET_UP: SetUp = {
  release: 550,
  hasPlugIn: true,
  brokersByIdc: [2, 2],
  onShortage: 'degrade',
  nodes: 3,
};
const OFF: Acl = { kind: 'off' };

function broker(
  id: number,
  changes: Record<string, string> = {},
  acl: Acl = OFF,
  setUp: SetUp | null = SET_UP,
): BrokerWithConfig {
  const advised = [...advisedLines(SET_UP)].map(([name, value]): [string, string] => [
    name,
    value ?? 'a:1;b:1;c:1',
  ]);
  const settings = new Map([...advised, ...Object.entries(changes)]);
  return { label: `broker ${id}`, address: `host-${id}:10911`, setUp, config: accepted({ settings, acl }) };
}

const SILENT: BrokerWithConfig = { ...broker(3), config: refused('brokerUnreachable', 'No broker answers.') };

const findingsOf = (...brokers: BrokerWithConfig[]): string =>
  judgeSets([{ name: 'set-a', brokers }])
    .map(({ level, text }) => `${level}: ${text}`)
    .join('\n');

const warningsOf = (...brokers: BrokerWithConfig[]): string =>
  judgeMoves([{ name: 'set-a', brokers }]).join('\n');

const rights = (allowed: string[], denied: string[] = []) => ({
  allowed: new Set(allowed),
  denied: new Set(denied),
});

function withShop(changes: Partial<AclUser> = {}): Acl {
  const shop = { passwordDigest: 'x', isEnabled: true, isSuper: false, rights: rights(['pub']), ...changes };
  return { kind: 'read', users: new Map([['shop', shop]]) };
}

const NO_USERS: Acl = { kind: 'read', users: new Map() };

test('right values may differ, and so may the settings that only one release has', () => {
  assert.equal(
    findingsOf(broker(1), broker(2, { checkSyncStateSetPeriod: '500', newInThisRelease: '1' })),
    '',
  );
});

test('a wrong value is named once, with all brokers that have it, and problems come first', () => {
  const wrong = { syncBrokerMetadataPeriod: '5000', allAckInSyncStateSet: 'false' };
  assert.match(
    findingsOf(broker(1), broker(2, wrong), broker(3, wrong)),
    /^problem: allAckInSyncStateSet is false on broker 2, broker 3\..*Set it to true\.\nadvice: syncBrokerMetadataPeriod is 5000 .*$/,
  );
});

test('two right minimums in one set are a problem, and other differences show no values', () => {
  assert.match(
    findingsOf(broker(1, { minInSyncReplicas: '2', secret: 'one' }), broker(2, { secret: 'other' })),
    /^problem: minInSyncReplicas is 2 on broker 1, but 1 on broker 2\..*\nadvice: The brokers of set-a differ in secret\. 'pollux broker-set show set-a --details' shows the values\.$/,
  );
});

test('brokers with fixed roles are compared, but get no advice', () => {
  const fixed = { enableControllerMode: 'false' };
  assert.equal(findingsOf(broker(1, fixed, OFF, null), broker(2, fixed, OFF, null)), '');
  assert.match(
    findingsOf(broker(1, fixed, withShop(), null), broker(2, fixed, NO_USERS, null)),
    /Broker 2 lacks/,
  );
});

test('each way to lock a user out is named by the plan and by doctor', () => {
  const cases: [Acl, RegExp][] = [
    [NO_USERS, /roker 2 lacks the ACL user shop/],
    [withShop({ isEnabled: false }), /roker 2 has disabled the ACL user shop/],
    [withShop({ passwordDigest: 'y' }), /roker 2 has another password for the ACL user shop/],
    [withShop({ rights: rights([]) }), /roker 2 lacks rights of the ACL user shop/],
    [withShop({ rights: rights(['pub'], ['sub']) }), /roker 2 lacks rights/],
  ];
  for (const [acl, expected] of cases) {
    const pair = [broker(1, {}, withShop()), broker(2, {}, acl)];
    assert.match(warningsOf(...pair), expected);
    assert.match(findingsOf(...pair), expected);
    assert.doesNotMatch(findingsOf(...pair), /Broker 1/);
  }
  assert.match(warningsOf(broker(1), broker(2, {}, NO_USERS)), /locks out clients without an account/);
});

test('a move to a broker that accepts more locks nobody out', () => {
  for (const acl of [
    OFF,
    withShop({ isSuper: true, rights: rights([]) }),
    withShop({ rights: rights(['pub', 'sub']) }),
  ])
    assert.equal(warningsOf(broker(1, {}, withShop()), broker(2, {}, acl)), '');
  assert.equal(warningsOf(broker(1, {}, NO_USERS), broker(2, {}, withShop())), '');
});

test('what could not be read is said, and never counts as equal', () => {
  const unread = broker(2, {}, { kind: 'unread', why: 'The broker refuses request 3005.' });
  assert.match(
    warningsOf(broker(1, {}, withShop()), unread),
    /could not compare those of set-a\. The broker refuses/,
  );
  assert.match(warningsOf(broker(1), SILENT), /could not compare .* No broker answers/);
  assert.match(
    findingsOf(broker(1, {}, withShop()), unread, SILENT),
    /^advice: Not checked on broker 3\..*\nadvice: ACL users were not compared on broker 2\./,
  );
});

test('a summary keeps the level of each finding, and names no user, setting or account', () => {
  const wrong = { syncBrokerMetadataPeriod: '5000', allAckInSyncStateSet: 'false' };
  const refusing: Acl = { kind: 'unread', why: 'The broker knows no account pollux-nodes.' };
  const sets = [
    { name: 'set-a', brokers: [broker(1, {}, withShop()), broker(2, wrong, NO_USERS)] },
    { name: 'set-b', brokers: [broker(3, {}, withShop()), broker(4, {}, refusing)] },
  ];
  const lines = [
    ...summariseSets(sets).map(({ level, text }) => `${level}: ${text}`),
    ...summariseMoves(sets),
  ];
  assert.deepEqual(
    lines.map((line) => line.replace(/ The details need an admin's token, [a-z ]+\.$/, '')),
    [
      "problem: The settings and ACL users of RocketMQ's brokers have 2 problems.",
      "advice: The settings and ACL users of RocketMQ's brokers have 1 minor fault.",
      'advice: ACL users were not compared on broker 4.',
      'The move locks clients out, because ACL users differ between the brokers of set-a.',
      'A new master may lack ACL users, because the nodes could not compare those of set-b.',
    ],
  );
  assert.deepEqual(summariseSets([{ name: 'set-a', brokers: [broker(1), broker(2)] }]), []);
});
