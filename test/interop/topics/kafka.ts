/** Three stock Kafka brokers, each a KRaft controller too: two in idc-a and one in idc-b. */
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

const settingsOf = (hosts: readonly Host[], id: number, directory: string) => ({
  ...{ 'node.id': id, 'process.roles': 'broker,controller', 'broker.rack': hosts[id]?.site ?? '' },
  'controller.quorum.voters': hosts.map(({ address }, at) => `${at}@${address}:${CONTROLLER_PORT}`).join(),
  'controller.listener.names': 'CONTROLLER',
  listeners: `PLAINTEXT://${hosts[id]?.address}:${PORT},CONTROLLER://${hosts[id]?.address}:${CONTROLLER_PORT}`,
  'log.dirs': join(directory, `kafka-${id}`),
  'auto.create.topics.enable': false,
  // Less work for a small machine.
  ...{
    'offsets.topic.num.partitions': 3,
    'group.initial.rebalance.delay.ms': 0,
    'log.cleaner.dedupe.buffer.size': 4_194_304,
  },
});

export async function prepareKafka(sites: Sites, directory: string): Promise<Kafka> {
  const jars = await findKafkaJars();
  const hosts: Host[] = [];
  for (const [id, idc] of ['idc-a', 'idc-a', 'idc-b'].entries())
    hosts.push(await sites.host(idc, `kafka-${id}`));
  const prepare = async (host: Host, id: number) => {
    const file = join(directory, `kafka-${id}.properties`);
    writeFileSync(file, propertiesOf(settingsOf(hosts, id, directory)));
    const program = { jars, version: KAFKA.artifact, home: join(directory, `kafka-${id}-home`), says: '' };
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
