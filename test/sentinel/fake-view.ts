/** What commands see, without a connection: for tests that call them directly. */

import { TokenBarrier } from '../../src/core/node/token-barrier.ts';
import { clusterName, nodeName } from '../../src/core/primitives/identifiers.ts';
import { sharedJobs } from '../../src/platform/turns.ts';
import type { SentinelListenerView } from '../../src/sentinel/commands/command.ts';
import { GroupDirectory } from '../../src/sentinel/group-directory.ts';
import { HeldReplies } from '../../src/sentinel/held-replies.ts';
import { ServerSightings } from '../../src/sentinel/ports.ts';
import type { SentinelSession } from '../../src/sentinel/users.ts';
import { UserRegistry } from '../../src/sentinel/users.ts';
import { FakeSentinels } from '../core/adoption/fake-sentinels.ts';
import { type FakeNode, fakeNode } from '../http/fake-node.ts';
import { roomyGuard } from '../net/inbound/roomy-guard.ts';
import { systemClock } from '../support/redis-group.ts';

export function viewOf(node: FakeNode = fakeNode()): {
  readonly view: SentinelListenerView;
  readonly session: SentinelSession;
} {
  const self = nodeName('node-a');
  const users = new UserRegistry([]);
  const session: SentinelSession = {
    id: 1,
    address: '127.0.0.1:1',
    localAddress: '127.0.0.1:26379',
    sinceMs: 0,
    protocol: 2,
    user: users.anonymous,
    name: '',
    library: '',
    libraryVersion: '',
    lastCommand: '',
    lastCommandMs: 0,
    channels: new Set(),
    patterns: new Set(),
    hasQueried: false,
    isEnding: false,
  };
  const view: SentinelListenerView = {
    audit: () => undefined,
    onRefusedLogin: () => undefined,
    options: {
      self,
      peers: [],
      nodes: 3,
      isConnected: () => true,
      defaultCluster: clusterName('default'),
      users: [],
      subscriberTimeoutMs: 5_000,
      version: '0.0.0',
    },
    nodeApi: node,
    clock: systemClock,
    sentinels: new FakeSentinels(),
    idcOfAddress: () => null,
    users,
    rates: roomyGuard().rates,
    tokenBarrier: new TokenBarrier(node),
    directory: new GroupDirectory(clusterName('default')),
    sightings: new ServerSightings(node, self),
    share: sharedJobs(),
    held: new HeldReplies(systemClock),
    startedMs: 0,
    totals: { connections: 0, rejected: 0, commands: 0, errors: 0, bytesIn: 0, bytesOut: 0 },
    pause: { untilMs: 0 },
    mostConnections: () => 1,
    sessions: () => [session],
    end: () => undefined,
  };
  return { view, session };
}
