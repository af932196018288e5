import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { epoch } from '../../../src/core/primitives/identifiers.ts';
import { asFirstRecorded, NO_USER, type RecordedUser } from '../../../src/core/state/groups/user-record.ts';
import { sealPassword, serverUser } from '../../../src/redis/users/server-users.ts';
import {
  control,
  controlDone,
  createTestDriver,
  GROUP,
  STEERING_SECRET,
  serverFor,
  targetOf,
} from '../../support/redis-group.ts';
import { acceptedPasswords, callAs } from '../../support/redis-logins.ts';

const ADMIN = { username: 'admin', password: 'admin' };
const SEALING = { settings: { steeringSecret: STEERING_SECRET }, target: { group: GROUP } };
const hashes = (...passwords: string[]) => passwords.map((one) => sealPassword(SEALING, one).hash).sort();
const recorded = (name: string, rules: string) =>
  asFirstRecorded(serverUser(SEALING, { name, rules: rules.split(' ') }));

const LEARNT: RecordedUser = {
  ...recorded('default', 'on ~* &* +@all'),
  passwords: hashes('new'),
  passwordsRevision: 1,
  formerPasswords: [hashes('old')],
};
const CHANGE = { password: sealPassword(SEALING, 'new'), overlap: null };
const ORDERED: RecordedUser = { ...LEARNT, change: CHANGE };
const OVERLAPPING: RecordedUser = {
  ...LEARNT,
  passwords: hashes('old', 'new'),
  change: { ...CHANGE, overlap: { totalMs: 1, leftMs: 1, notedWallMs: 0 } },
};

/** `away` missed revision 1, `restarted` had it in the memory of an earlier process, and `running` has had it. */
type History = 'away' | 'restarted' | 'running';

async function prepared(t: TestContext, users: readonly RecordedUser[], history: History, password = 'old') {
  const server = await serverFor(t, {
    config: [`requirepass ${password}`, 'user admin on >admin ~* &* +@all', 'user gone on >old'],
  });
  const driver = createTestDriver(t, { admin: ADMIN, applicationPassword: 'old' });
  const plain = targetOf(server, 'm');
  const { incarnation } = await controlDone(driver, plain, {
    kind: 'revoke',
    killClients: false,
    prepare: true,
  });
  const progress = {
    replica: plain.replica,
    incarnation: history === 'running' ? incarnation : null,
    revision: 1,
    fileRevision: 0,
  };
  const record = { revision: 1, users, servers: history === 'away' ? [] : [progress] };
  const target = {
    ...plain,
    accounts: { version: 1, fileVersion: 1, requestedUntilWallMs: null, upstreams: [], users: record },
  } as const;
  const expected = { expectedIncarnation: incarnation };
  const producer = { syncSetVersion: 1, timeFence: null };
  return {
    server,
    valid: (user = 'default') => acceptedPasswords(server, user, ['old', 'new', 'other']),
    attach: () => controlDone(driver, target, { kind: 'attach', ...expected, masterAddress: server.address }),
    promote: () =>
      controlDone(driver, target, {
        kind: 'promote',
        ...expected,
        epoch: epoch(1),
        minimumOffset: 0n,
        members: [],
        producer,
      }),
    check: async () => {
      const outcome = await control(driver, target, {
        kind: 'check',
        ...expected,
        master: null,
        writeFile: false,
      });
      return outcome.kind === 'checked' ? outcome.check : assert.fail(outcome.kind);
    },
  };
}

const CHECKS: readonly (readonly [what: string, RecordedUser, History, has: string, gets: string])[] = [
  ['an outdated file is made up for', LEARNT, 'restarted', 'old', 'new'],
  ['an edited file is respected', LEARNT, 'restarted', 'other', 'other'],
  ['a change by hand may be taken back by hand', LEARNT, 'running', 'old', 'old'],
  ['a password that was ended does not return', ORDERED, 'running', 'old', 'new'],
  ['an order outlives a file of any age', ORDERED, 'restarted', 'other', 'new'],
  ['a later change by hand stays', ORDERED, 'running', 'other', 'other'],
  [
    'a password that the record has not learnt yet stays valid meanwhile',
    OVERLAPPING,
    'away',
    'other',
    'old,new,other',
  ],
];
for (const [what, user, history, has, gets] of CHECKS) {
  test(what, async (t) => {
    const { check, valid } = await prepared(t, [user], history, has);
    assert.equal((await check()).usersRevision, 1);
    assert.equal((await valid()).join(), gets);
  });
}

for (const action of ['attach', 'promote'] as const) {
  test(`${action} gives a server what it missed, and a rule that it refuses holds nothing up`, async (t) => {
    const made = (name: string, rules: string) => ({
      ...recorded(name, rules),
      rightsRevision: 1,
      passwords: hashes('new'),
      passwordsRevision: 1,
    });
    const users = [
      made('odd', 'on +of-a-later-version'),
      made('shop', 'on ~* +@all'),
      { ...made('gone', ''), rights: NO_USER },
      ORDERED,
    ];
    const { valid, server, check, [action]: act } = await prepared(t, users, 'away');
    await act();
    assert.deepEqual([await valid(), await valid('shop'), await valid('gone')], [['new'], ['new'], []]);
    assert.notEqual(await callAs(server, ADMIN, 'ACL DRYRUN shop SYNC'), 'OK');
    if (action === 'promote') assert.deepEqual(await valid('w-1'), ['new']);
    else assert.match(JSON.stringify((await check()).findings), /user odd.*of-a-later-version/);
  });
}

test('a public default does not open the account of producers', async (t) => {
  const { promote, valid } = await prepared(t, [recorded('default', 'on nopass ~public:* +get')], 'running');
  await promote();
  assert.deepEqual(await valid('w-1'), ['old']);
});

test('a password that was sealed under another secret locks nobody out', async (t) => {
  const password = sealPassword({ ...SEALING, settings: { steeringSecret: 'another' } }, 'new');
  const { check, valid } = await prepared(
    t,
    [{ ...LEARNT, passwords: [password.hash], change: { password, overlap: null } }],
    'away',
  );
  const { usersRevision, findings } = await check();
  assert.equal(usersRevision, undefined);
  assert.match(JSON.stringify(findings), /another redis.steeringSecret/);
  assert.deepEqual(await valid(), ['old']);
});
