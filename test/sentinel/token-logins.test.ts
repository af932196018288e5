/** What a node that cannot confirm tokens with a leader answers to an operator's token. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { nodeName } from '../../src/core/primitives/identifiers.ts';
import { refused } from '../../src/core/primitives/refusal.ts';
import { type FakeNode, keyOf, TOKEN } from '../http/fake-node.ts';
import { NAME, third } from './events/group-life.ts';
import { openListener } from './open-listener.ts';

const SITUATIONS: Readonly<Record<string, (node: FakeNode) => void>> = {
  'without a majority': (node) => {
    node.current = false;
    node.standings.set(keyOf(NAME), { kind: 'proven', master: third });
  },
  'whose leader has just gone': (node) => {
    const status = node.status();
    node.status = () => ({ ...status, role: 'follower', leader: nodeName('node-b') });
    node.answer = () => refused('noLeader', 'an election is under way');
  },
};

const LOOK_UPS = [
  'CLIENT SETNAME shop',
  'CLIENT SETINFO LIB-NAME ioredis',
  'PING',
  'ROLE',
  `SENTINEL get-master-addr-by-name ${NAME}`,
  'SUBSCRIBE +switch-master',
  'PSUBSCRIBE *',
  'UNSUBSCRIBE',
];

const FOR_OPERATORS = [
  `SENTINEL FAILOVER ${NAME}`,
  'CLIENT PAUSE 1',
  'CLIENT LIST',
  'CLIENT KILL ID 1',
  'ACL LIST',
];

for (const [situation, enter] of Object.entries(SITUATIONS)) {
  /** No subscriber is disconnected while the test runs. */
  const open = async (t: TestContext) => {
    const listener = await openListener(t, [], undefined, undefined, { subscriberTimeoutMs: Infinity });
    enter(listener.node);
    return listener;
  };

  test(`a node ${situation} serves look-ups and subscriptions to an operator as to a client`, async (t) => {
    const { client } = await open(t);
    const application = await client();
    const operator = await client();
    assert.equal(await operator.ask('AUTH', TOKEN), '+OK\r\n');
    for (const line of LOOK_UPS) {
      const reply = await operator.ask(...line.split(' '));
      assert.match(reply, /^[+*]/, line);
      assert.equal(reply, await application.ask(...line.split(' ')), line);
    }
  });

  test(`a node ${situation} refuses each command that uses the operator's role`, async (t) => {
    const { client } = await open(t);
    for (const line of FOR_OPERATORS) {
      const operator = await client();
      await operator.ask('AUTH', TOKEN);
      assert.match(await operator.ask(...line.split(' ')), /^-LOADING/, line);
    }
  });
}
