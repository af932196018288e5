import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  readerCommands,
  withReaders,
} from '../../../../../src/core/failover/redis/maintenance/reader-plan.ts';
import type { GroupPlan } from '../../../../../src/core/leader/requests.ts';
import { A2, addressOf, group, M, report } from '../../../promotion/group-fixture.ts';
import { Ledger } from '../../../state/ledger.ts';

const declaration = { ...group(), replicas: group().replicas.slice(0, 2) };

/** A master with these replicas. Its declared slave has a name, and connects from 10.0.0.2. */
function planned(followers: readonly string[]) {
  const follows = { address: addressOf(M), linkUp: true, syncing: false, lastReceivedSecondsAgo: 0 };
  const servers = declaration.replicas.map(({ id, site }): GroupPlan['servers'][number] => ({
    replica: id,
    site,
    address: addressOf(id),
    error: null,
    inspection: {
      version: '7.0.0',
      configFile: null,
      prepared: false,
      keys: 0n,
      watchedBySentinel: false,
      persistence: 'none',
      problems: [],
      changes: [],
      report: report(id, 0n, { follows: id === A2 ? follows : null }),
      audience: {
        announcedAs: id === A2 ? '10.0.0.2:6379' : null,
        followers: id === M ? followers : [],
        isBackedUp: false,
        isMonitored: false,
      },
    },
  }));
  const plan = { fit: true, master: M, servers, problems: [], warnings: [], survives: [], waitCount: 1 };
  const state = new Ledger().store;
  const { fit, warnings } = withReaders(state, declaration, plan);
  const readers = readerCommands(state, declaration, plan, 1).flatMap((command) =>
    command.type === 'reader.set' ? [`${command.reader.role} ${command.reader.name}`] : [],
  );
  return { fit, readers, text: warnings.map(({ message }) => message).join('\n') };
}

test('a declared slave is no reader, whether it is known by a name or stands behind NAT', () => {
  assert.deepEqual(planned(['10.0.0.9:6379', '10.0.0.2:6379']).readers, ['replica 10.0.0.9-6379']);
  assert.deepEqual(planned(['192.0.2.1:6379']), { fit: true, readers: [], text: '' });
});

test('a program that listens nowhere is remembered, and the plan names its command', () => {
  const { readers, text } = planned(['10.0.0.2:6379', '10.0.0.7:0']);
  assert.deepEqual(readers, ['stream 10.0.0.7-0']);
  assert.match(text, /cut off, with an alert.*reader add orders 10.0.0.7-0 --stream/);
});

test('more readers than a group can keep refuse the plan', () => {
  assert.equal(planned(Array.from({ length: 33 }, (_, host) => `10.0.1.${host}:7000`)).fit, false);
});
