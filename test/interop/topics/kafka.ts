/** Stock Kafka brokers. Only the last is a KRaft controller too, so that the cluster works with all others down. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Admin } from '@platformatic/kafka';
import { eventually } from '../../support/eventually.ts';
import type { Host, Sites } from '../../support/sites.ts';
import { propertiesOf } from '../rocketmq/broker.ts';
import { findKafkaJars, KAFKA } from '../rocketmq/jars.ts';
import { JavaProcess, javaLine } from '../rocketmq/java-process.ts';

const [PORT, CONTROLLER_PORT] = [9_092, 9_093];
const CLUSTER_ID = 'cG9sbHV4LWludGVyb3AtMQ';
const START_MS = 180_000;

export type Kafka = {
  readonly brokers: readonly {
    readonly idc: string;
    readonly address: string;
    readonly process: JavaProcess;
  }[];
  /** Starts those that do not run, and waits until all serve. */
  start(): Promise<void>;
  kill(): Promise<unknown>;
};

const settingsOf = (hosts: readonly Host[], id: number, data: string) => ({
  ...{ 'node.id': id, 'broker.rack': hosts[id]?.site ?? '' },
  'process.roles': id === hosts.length - 1 ? 'broker,controller' : 'broker',
  'controller.quorum.voters': `${hosts.length - 1}@${hosts.at(-1)?.address}:${CONTROLLER_PORT}`,
  'controller.listener.names': 'CONTROLLER',
  listeners: `PLAINTEXT://${hosts[id]?.address}:${PORT}${id === hosts.length - 1 ? `,CONTROLLER://${hosts[id]?.address}:${CONTROLLER_PORT}` : ''}`,
  'log.dirs': data,
  'auto.create.topics.enable': false,
  ...(hosts.length === 1 && {
    'offsets.topic.replication.factor': 1,
    'transaction.state.log.replication.factor': 1,
    'transaction.state.log.min.isr': 1,
    'transaction.state.log.num.partitions': 1,
  }),
  // Less work for a small machine.
  ...{
    'offsets.topic.num.partitions': 3,
    'group.initial.rebalance.delay.ms': 0,
    'log.cleaner.dedupe.buffer.size': 4_194_304,
  },
});

export async function prepareKafka(
  sites: Sites,
  directory: string,
  name: string,
  idcs: readonly string[],
): Promise<Kafka> {
  const jars = await findKafkaJars();
  const hosts: Host[] = [];
  for (const [id, idc] of idcs.entries()) hosts.push(await sites.host(idc, `${name}-${id}`));
  const prepare = async (host: Host, id: number) => {
    const file = join(directory, `${host.name}.properties`);
    writeFileSync(file, propertiesOf(settingsOf(hosts, id, join(directory, host.name))));
    const program = { jars, version: KAFKA.artifact, home: join(directory, `${host.name}-home`), says: '' };
    const format = javaLine({
      ...program,
      main: 'kafka.tools.StorageTool',
      parameters: ['format', '-t', CLUSTER_ID, '-c', file],
    });
    const [code] = await once(host.spawn(format, { stdio: ['ignore', 'ignore', 'ignore'] }), 'exit');
    if (code !== 0) throw new Error(`formatting Kafka's storage ended with ${code}`);
    return {
      idc: host.site,
      address: `${host.address}:${PORT}`,
      process: new JavaProcess(host, { ...program, main: 'kafka.Kafka', parameters: [file] }),
    };
  };
  const brokers = await Promise.all(hosts.map(prepare));
  const areAllUp = async (): Promise<boolean> => {
    const admin = new Admin({
      clientId: 'test',
      bootstrapBrokers: brokers.map(({ address }) => address),
      retries: 0,
    });
    return admin
      .metadata({ topics: [] })
      .then(({ brokers: up }) => up.size === brokers.length)
      .finally(() => admin.close());
  };
  return {
    brokers,
    start: async () => {
      await Promise.all(brokers.map(({ process }) => process.isRunning() || process.start()));
      await eventually(
        'all Kafka brokers serve',
        async () =>
          (await areAllUp().catch(() => false)) || new Promise<false>((done) => setTimeout(done, 500, false)),
        START_MS,
      );
    },
    kill: () => Promise.all(brokers.map(({ process }) => process.kill())),
  };
}
