/** A RocketMQ listener on a free port before a node of one, and scripted clients of it. */

import type { TestContext } from 'node:test';
import { nodeName, siteName } from '../../../src/core/primitives/identifiers.ts';
import { accepted } from '../../../src/core/primitives/refusal.ts';
import { checkCommand } from '../../../src/core/state/command-codec.ts';
import { systemTimers } from '../../../src/platform/clock.ts';
import { createRocketmqListener } from '../../../src/rocketmq/listener/listener.ts';
import type {
  RocketmqListenerOptions,
  RocketmqListenerPorts,
  TurnedAway,
} from '../../../src/rocketmq/listener/ports.ts';
import { type FakeNode, fakeNode } from '../../http/fake-node.ts';
import { roomyGuard } from '../../net/inbound/roomy-guard.ts';
import { systemClock } from '../../support/redis-group.ts';
import { type RemotingClient, remotingClient } from '../../support/remoting-client.ts';

export type OpenListener = {
  readonly node: FakeNode;
  readonly port: number;
  readonly bugs: Error[];
  readonly turnedAway: TurnedAway[];
  /** How many bodies were passed over. */
  passedOver(): number;
  client(): Promise<RemotingClient>;
};

const idcOfAddress = (host: string) =>
  host.startsWith('10.1.') ? siteName('idc-a') : host.startsWith('10.2.') ? siteName('idc-b') : null;

/** As the leader, it looks at a command before it takes it into its log. */
export function checkingNode(): FakeNode {
  const node = fakeNode();
  const submit = node.submit.bind(node);
  node.submit = async (request) => {
    const checked = request.type === 'propose' ? checkCommand(request.command) : accepted(null);
    if (!checked.ok) return checked;
    if (request.type !== 'readBarrier') return submit(request);
    return accepted({ kind: 'current', index: node.state().appliedIndex });
  };
  return node;
}

export async function openListener(
  t: TestContext,
  options: Partial<RocketmqListenerOptions> = {},
  guard = roomyGuard(),
  ports: Partial<RocketmqListenerPorts> = {},
): Promise<OpenListener> {
  const node = checkingNode();
  const bugs: Error[] = [];
  const turnedAway: TurnedAway[] = [];
  let passedOver = 0;
  const listener = createRocketmqListener(
    {
      self: nodeName('node-a'),
      advertised: null,
      peers: ['a', 'b', 'w'].map((letter, at) => ({
        node: nodeName(`node-${letter}`),
        address: `10.${at + 1}.0.5:9876`,
      })),
      version: '0.0.0',
      ...options,
    },
    {
      nodeApi: node,
      clock: systemClock,
      timers: systemTimers,
      idcOfAddress,
      guard,
      isOperator: () => true,
      mayJoin: () => true,
      onRefusedHost: () => undefined,
      onBug: (error) => bugs.push(error),
      onTurnedAway: (_address, reason) => turnedAway.push(reason),
      onLongRequest: () => undefined,
      onPassedOver: () => {
        passedOver += 1;
      },
      ...ports,
    },
  );
  const port = await listener.listen({ host: '127.0.0.1', port: 0 });
  t.after(() => listener.close());
  const client = async (): Promise<RemotingClient> => {
    const opened = await remotingClient({ port });
    t.after(() => opened.close());
    return opened;
  };
  return { node, port, bugs, turnedAway, passedOver: () => passedOver, client };
}
