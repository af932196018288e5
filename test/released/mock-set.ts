/** A RocketMQ broker set of one master, for `fill-topics.ts`. It takes the node's admin requests, and registers its topics. */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { REQUEST } from '../../src/rocketmq/wire/codes.ts';
import { bodyChecksum } from '../../src/rocketmq/wire/messages/registration.ts';
import { AdminBroker } from '../governance/brokers/rocketmq/admin-broker.ts';
import { haAddressOf, registrationBody } from '../support/broker-caller.ts';
import { remotingClient } from '../support/remoting-client.ts';
import type { OneNode } from './one-node.ts';

const REGISTER_EVERY_MS = 250;

export type MockSet = { readonly broker: AdminBroker; stop(): Promise<void> };

export async function startMockSet(
  node: Pick<OneNode, 'rocketmqPort'>,
  name: string,
  address: string,
  zone: string,
): Promise<MockSet> {
  const broker = await AdminBroker.start({ after: () => undefined }, name);
  broker.topics.clear();
  broker.showsAllQueues = true;
  // The mock listens on a free port, and a fixture may only name addresses that its tests hold.
  const front = createServer((socket) =>
    pipeline(
      socket,
      connect(Number(broker.server.address.split(':')[1]), '127.0.0.1'),
      socket,
      () => undefined,
    ),
  );
  const [host, port] = address.split(':');
  await once(front.listen(Number(port), host), 'listening');

  const client = await remotingClient({ port: node.rocketmqPort });
  let registered = '';
  let counter = 0;
  const register = async (): Promise<void> => {
    const topics = [...broker.topics].map(([topicName, config]) => [
      topicName,
      { topicName, topicFilterType: 'SINGLE_TAG', topicSysFlag: 0, order: false, ...config },
    ]);
    if (JSON.stringify(topics) === registered) return;
    [registered, counter] = [JSON.stringify(topics), counter + 1];
    const registration = JSON.parse(registrationBody({ counter }).toString());
    // A registration with a single topic is not a whole one, so the broker's two own topics are always there.
    const own = JSON.parse(registrationBody({ topics: [name, 'DefaultCluster'] }).toString());
    registration.topicConfigSerializeWrapper.topicConfigTable = {
      ...own.topicConfigSerializeWrapper.topicConfigTable,
      ...Object.fromEntries(topics),
    };
    const body = Buffer.from(JSON.stringify(registration));
    const fields = {
      clusterName: 'DefaultCluster',
      brokerName: name,
      brokerId: 0,
      __ZONE_NAME: zone,
      brokerAddr: address,
      haServerAddr: haAddressOf(address),
      bodyCrc32: bodyChecksum({ body }),
    };
    const { code, remark } = await client.ask(REQUEST.registerBroker, { fields, body });
    if (code !== 0) throw new Error(`${name} is not registered: ${code} ${remark}`);
  };
  await register();
  const timer = setInterval(register, REGISTER_EVERY_MS);
  return {
    broker,
    stop: async () => {
      clearInterval(timer);
      client.close();
      front.close();
      await broker.server.kill();
    },
  };
}
