import { test } from 'node:test';
import type { NodeName } from '../../../src/core/primitives/identifiers.ts';
import { addRequest, GroupTier } from '../failover/redis/adopted-group.ts';
import { A2, B1, FakeServers } from '../failover/redis/fake-servers.ts';

test('a leader that hears servers, and is let in by none, gives way to a node that is', () => {
  const servers = new FakeServers();
  const { probe } = servers;
  let lockedOut: NodeName | null = null;
  const refusing: typeof probe = (address, node) =>
    node === lockedOut ? { kind: 'answeredError', answerMs: 1, error: 'DENIED' } : probe(address, node);
  const tier = new GroupTier(Object.assign(servers, { probe: refusing }));
  tier.tier.ask(tier.leader, addRequest());
  tier.until(() => tier.isSettled(1, [A2, B1]), 'the group is adopted', 6_000);
  lockedOut = tier.leader;
  tier.until(() => (tier.tier.leader() ?? lockedOut) !== lockedOut, 'another leader', 6_000);
});
