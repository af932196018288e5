import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Changes } from '../../../src/cli/groups/plan.ts';
import { writeStopProblems } from '../../../src/cli/groups/write-stop.ts';
import type { GroupDetail } from '../../../src/contract/groups.ts';
import { detail } from '../fixtures.ts';

/** A group with its master and a slave in idc-a, and one slave in idc-b that has this role. */
function groupWith(remoteRole: 'syncSetMember' | 'outside', settings: Partial<GroupDetail>): GroupDetail {
  const [server = assert.fail()] = detail.replicas;
  return {
    ...detail,
    policy: 'cross-idc',
    onShortage: 'degrade',
    timeFenceSeconds: 3,
    master: { replica: 'a-0', site: 'idc-a', address: server.endpoints.client },
    replicas: [
      { ...server, id: 'a-0', site: 'idc-a', role: 'master' },
      { ...server, id: 'a-1', site: 'idc-a', role: 'syncSetMember' },
      { ...server, id: 'b-0', site: 'idc-b', role: remoteRole },
    ],
    ...settings,
  };
}

const isRefused = (group: GroupDetail, changes: Changes): boolean =>
  writeStopProblems(group, changes).length > 0;
const BLOCK: Changes = { change: { onShortage: 'block' } };

test('block is refused only while the slaves that the policy needs are away', () => {
  assert.match(
    writeStopProblems(groupWith('outside', {}), BLOCK).join(),
    /pollux group set \S+ --policy cross-idc --on-shortage block --time-fence 3s$/,
  );
  assert.ok(!isRefused(groupWith('syncSetMember', {}), BLOCK));
  const add = [{ id: 'b-1', site: 'idc-b', endpoints: { client: '10.2.0.9:6379' } }];
  assert.ok(!isRefused(groupWith('outside', {}), { ...BLOCK, add }), 'the new server comes first');
});

test('a stricter policy and a new time fence stop writes too', () => {
  const anyOne = groupWith('outside', { policy: 'any-one', onShortage: 'block' });
  assert.ok(isRefused(anyOne, { change: { policy: 'all' } }));
  const unfenced = groupWith('outside', { onShortage: 'block', timeFenceSeconds: 0 });
  assert.ok(isRefused(unfenced, { change: { timeFenceSeconds: 3 } }));
});

test('a group whose writes have already stopped can be changed', () => {
  const blocked = groupWith('outside', { onShortage: 'block' });
  assert.ok(!isRefused(blocked, { change: { owner: 'team-shop' } }));
  assert.ok(!isRefused(blocked, { change: { onShortage: 'degrade' } }));
});
