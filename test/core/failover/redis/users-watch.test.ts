import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ReplicaId } from '../../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../../src/core/primitives/limits.ts';
import type { Command } from '../../../../src/core/state/command.ts';
import {
  NO_USER,
  progressOf,
  recordOf,
  type ServerUser,
  userNamed,
} from '../../../../src/core/state/groups/user-record.ts';
import { addRequest, GroupTier, KEY, NODES } from './adopted-group.ts';
import { A2, B1, M } from './fake-servers.ts';

const user = (password: string, name = 'default'): ServerUser => ({
  name,
  rules: 'on',
  rights: 'all',
  passwords: [password],
});
const PROFILE = {
  version: '7.0.15',
  settings: {},
  modules: [],
  dataBytes: 0,
  highestDatabase: 0,
  hasEvictedAlone: false,
  failedCommands: 0,
};
const change = (keepOldMs: number): Command => ({
  type: 'group.changePassword',
  key: KEY,
  user: 'default',
  password: { hash: 'new', text: '' },
  keepOldMs,
  by: 'tests',
  wallMs: 0,
});

/** Its servers begin with the password `old`, and take the record whenever they are behind it. */
function groupWithUsers({ isRecordedAtAdoption = true } = {}) {
  const tier = new GroupTier();
  const held = new Map<ReplicaId, readonly ServerUser[]>();
  const written: ReplicaId[] = [];
  tier.control = (request, node) => {
    const { action, target } = request;
    const outcome = tier.servers.control(request, node);
    const record = recordOf(target.accounts ?? {});
    if (outcome.kind === 'checked' && progressOf(record, target.replica).revision < record.revision)
      held.set(
        target.replica,
        record.users.map(({ name, passwords }) => ({ ...user('', name), passwords })),
      );
    const profile = { ...PROFILE, users: held.get(target.replica) ?? [user('old')] };
    if (outcome.kind === 'inspected' && isRecordedAtAdoption)
      return { ...outcome, inspection: { ...outcome.inspection, profile } };
    if (outcome.kind !== 'checked' || action.kind !== 'check') return outcome;
    if (action.writeFile) written.push(target.replica);
    return {
      ...outcome,
      check: { ...outcome.check, profile, usersRevision: record.revision, fileWritten: action.writeFile },
    };
  };
  const propose = (command: Command) => tier.ask({ type: 'propose', command });
  assert.ok(tier.ask(addRequest()).ok);
  tier.settled(1, [A2, B1]);
  tier.tier.run(3_000);
  const set = (ids: readonly ReplicaId[], ...users: ServerUser[]): void => {
    for (const id of ids) held.set(id, users);
  };
  const passwords = (): string => userNamed(recordOf(tier.group).users, 'default').passwords.join();
  return { tier, held, written, propose, set, passwords };
}

test('users that stay as the adoption found them cost no command and no file', () => {
  const { tier, written, passwords } = groupWithUsers();
  const { appliedIndex } = tier.state;
  tier.tier.run(22_000);
  assert.deepEqual(
    [passwords(), written, tier.alerts, tier.state.appliedIndex],
    ['old', [], [], appliedIndex],
  );
});

test('a change on some servers is an alert; once all have it, it is kept and each slave writes its file once', () => {
  const { tier, written, set, passwords } = groupWithUsers();
  set([M, A2], user('new'));
  tier.tier.run(12_000);
  assert.match(tier.alert('deviation'), /b1.*requirepass.*pollux group align/);
  assert.deepEqual([passwords(), written], ['old', []]);
  set([B1], user('new'));
  tier.tier.run(25_000);
  assert.deepEqual([passwords(), written, tier.alerts], ['new', [A2, B1], []]);
});

test('a slave that restarts before anybody has seen a change gets it back', () => {
  const { tier, held, set } = groupWithUsers();
  set([M, B1], user('new'));
  tier.servers.restart(A2);
  tier.until(() => held.get(A2)?.[0]?.passwords.join() === 'new', 'it has the new password');
});

test('a deleted user is remembered as deleted', () => {
  const { tier, set } = groupWithUsers();
  const rights = () => tier.group.users?.users.find(({ name }) => name === 'shop')?.rights;
  set([M, A2, B1], user('old'), user('made', 'shop'));
  tier.until(() => rights() === 'all', 'it is learnt');
  set([M, A2, B1], user('old'));
  tier.until(() => rights() === NO_USER, 'its end is learnt');
});

test('former passwords end in time, whoever leads and whatever the wall clock says', () => {
  const { tier, held, propose, passwords } = groupWithUsers();
  assert.ok(propose(change(32_000)).ok);
  tier.tier.wallMsAt = (monotonicMs) => 1_800_000_000_000 + monotonicMs;
  tier.tier.run(20_000);
  const { leader } = tier;
  tier.isolate(leader);
  tier.tier.run(11_000);
  assert.notEqual(tier.leader, leader);
  assert.equal(passwords(), 'new,old');
  tier.until(() => [...held.values()].every(([one]) => one?.passwords.join() === 'new'), 'they end', 8_000);
});

test('a group that was declared without a record of its users, as by an early release, gets one', () => {
  const { tier, written, passwords } = groupWithUsers({ isRecordedAtAdoption: false });
  tier.until(() => passwords() === 'old' && written.includes(B1), 'its users are read');
});

test('users that no command can carry raise an alert, and the leader goes on', () => {
  const { tier, set } = groupWithUsers();
  set([M, A2, B1], user('x'.repeat(LIMITS.commandBytes)));
  tier.tier.run(20_000);
  assert.match(tier.alert('deviation'), /cannot keep the ACL users/);
});

/** Only the master has the user `shop` when it dies, and it comes back without it. */
function groupWithLostUser(losesLeader: boolean) {
  const made = groupWithUsers();
  const { tier, set } = made;
  set([M], user('old'), user('made', 'shop'));
  tier.tier.run(12_000);
  const { leader } = tier;
  if (losesLeader) tier.tier.crash(leader);
  tier.servers.kill(M);
  tier.tier.run(8_000);
  if (losesLeader) tier.tier.start(leader);
  set([M], user('old'));
  tier.servers.restart(M);
  tier.tier.run(15_000);
  const message = () =>
    tier.tier
      .loop(tier.leader)
      .alerts()
      .find(({ name }) => name === 'usersLost')?.message ?? '';
  return { ...made, message };
}

test('a lost user stays an alert through a restart of all nodes, until the master has it again', () => {
  const { tier, set, message } = groupWithLostUser(false);
  for (const node of NODES) tier.tier.crash(node);
  for (const node of NODES) tier.tier.start(node);
  tier.tier.run(10_000);
  assert.match(message(), /cannot log in: shop\. /);
  set([M, A2, B1], user('old'), user('again', 'shop'));
  tier.until(() => message() === '', 'the alert clears');
});

test('a user that was lost together with the leader is an alert until an operator gives it up', () => {
  const { tier, propose, message } = groupWithLostUser(true);
  assert.match(message(), /shop.*pollux group acknowledge orders/);
  assert.ok(propose({ type: 'group.acknowledge', key: KEY, by: 'eve', note: '', wallMs: 1 }).ok);
  tier.tier.run(12_000);
  assert.equal(message(), '');
  assert.equal(tier.state.changes.at(-1)?.detail, 'the lost users shop are given up');
});
