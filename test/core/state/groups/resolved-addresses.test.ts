import assert from 'node:assert/strict';
import { test } from 'node:test';
import { incarnation } from '../../../../src/core/primitives/identifiers.ts';
import { currentIpOf } from '../../../../src/core/state/groups/resolved-addresses.ts';
import { adoptedGroup, KEY } from '../../failover/redis/adopted-group.ts';

test('an address belongs to one process of one server', () => {
  const tier = adoptedGroup();
  const ip = '10.0.0.1';
  for (const server of tier.group.replicas) {
    const servers = [{ replica: server.id, resolved: { ip, incarnation: server.incarnation } }];
    assert.ok(tier.ask({ type: 'propose', command: { type: 'group.noteAddresses', key: KEY, servers } }).ok);
    const [holder = assert.fail(), ...others] = tier.group.replicas.filter(
      ({ resolved }) => resolved?.ip === ip,
    );
    assert.deepEqual([holder.id, currentIpOf(holder), others], [server.id, ip, []]);
    assert.equal(currentIpOf({ ...holder, incarnation: incarnation('restarted') }), null);
  }
});
