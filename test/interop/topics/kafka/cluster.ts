/**
 * Stock Kafka brokers whose racks are their IDCs, with a controller at the witness site. Clients log in over TLS, and have only
 * the ACLs that the manual lists. The brokers' own listener is open, and stands for a cluster without security.
 */
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../../../support/eventually.ts';
import { repositoryRoot } from '../../../support/repository.ts';
import type { Host, Sites } from '../../../support/sites.ts';
import { propertiesOf } from '../../rocketmq/broker.ts';
import { findKafkaJars, KAFKA } from '../../rocketmq/jars.ts';
import { JavaProcess, javaLine } from '../../rocketmq/java-process.ts';
import { startWitness, WITHOUT_DNS } from './witness.ts';

const PORTS = { open: 9_091, secured: 9_092, controller: 9_093 } as const;
const CLUSTER_ID = 'cG9sbHV4LWludGVyb3AtMQ';
const CONTROLLER_ID = 100;
const START_MS = 240_000;
const SCRAM = 'SCRAM-SHA-512';
const PASSWORD = randomUUID();
const MODULES = 'org.apache.kafka.common.security';

export type ServerSettings = Parameters<typeof propertiesOf>[0];
export type Kafka = Awaited<ReturnType<typeof prepareKafka>>;

const commonSettings = (controller: Host) => ({
  'controller.quorum.voters': `${CONTROLLER_ID}@${controller.address}:${PORTS.controller}`,
  'controller.listener.names': 'CONTROLLER',
  'listener.security.protocol.map': 'CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS;User:stock',
});

const brokerSettings = ({ site, address }: Host, count: number, pemFile: string) => ({
  'process.roles': 'broker',
  'broker.rack': site,
  listeners: `PLAINTEXT://${address}:${PORTS.open},SASL_SSL://${address}:${PORTS.secured}`,
  'sasl.enabled.mechanisms': `${SCRAM},PLAIN`,
  'listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config': `${MODULES}.scram.ScramLoginModule required;`,
  'listener.name.sasl_ssl.plain.sasl.jaas.config': `${MODULES}.plain.PlainLoginModule required user_pollux="${PASSWORD}";`,
  'ssl.keystore.type': 'PEM',
  'ssl.keystore.location': pemFile,
  'auto.create.topics.enable': false,
  'offsets.topic.replication.factor': count,
  // These settings reduce the brokers' work and waiting times, for a small test machine.
  'offsets.topic.num.partitions': 3,
  'transaction.state.log.num.partitions': 1,
  'group.initial.rebalance.delay.ms': 0,
  'log.cleaner.dedupe.buffer.size': 4_194_304,
  'log.cleaner.backoff.ms': 1_000,
});

/** One self-signed certificate for all brokers, and the password of all users. */
function writeSecrets(directory: string, hosts: readonly Host[]) {
  const pemFile = join(directory, 'brokers.pem');
  const caFile = join(directory, 'ca.pem');
  const passwordFile = join(directory, 'password');
  const names = hosts.map(({ address }) => `IP:${address}`);
  const words = `req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=kafka -addext subjectAltName=${names} -keyout - -out`;
  const key = execFileSync('openssl', [...words.split(' '), caFile], { encoding: 'utf8', stdio: 'pipe' });
  const ca = readFileSync(caFile, 'utf8');
  writeFileSync(pemFile, key + ca);
  writeFileSync(passwordFile, PASSWORD, { mode: 0o600 });
  return { pemFile, caFile, passwordFile, ca };
}

/** The rows of the manual's table of ACLs, as `USER RESOURCE-TYPE OPERATION`. */
function documentedAcls(): string[][] {
  const page = readFileSync(join(repositoryRoot, 'docs/guides/kafka.md'), 'utf8');
  return [...page.matchAll(/^\| (nodes|applications) \| (`.*`) \| (topic|group|cluster)/gm)].flatMap(
    ([, who, operations = '', type = '']) =>
      (operations.match(/\w+/g) ?? []).map((operation) => [
        who === 'nodes' ? 'pollux' : 'app',
        type,
        operation,
      ]),
  );
}

async function prepareServer(
  host: Host,
  id: number,
  directory: string,
  settings: ServerSettings,
): Promise<JavaProcess> {
  const file = join(directory, `${id}.properties`);
  const data = join(directory, `${id}-data`);
  writeFileSync(file, propertiesOf({ ...settings, 'node.id': id, 'log.dirs': data }));
  const program = {
    jars: await findKafkaJars(),
    version: KAFKA.artifact,
    home: join(directory, `${id}-home`),
    says: '',
    properties: WITHOUT_DNS,
  };
  if (id === CONTROLLER_ID) {
    const users = ['pollux', 'app', 'stock'].flatMap((user) => [
      '--add-scram',
      `${SCRAM}=[name=${user},password=${PASSWORD}]`,
    ]);
    const format = javaLine({
      ...program,
      main: 'kafka.tools.StorageTool',
      parameters: ['format', '-t', CLUSTER_ID, '-c', file, ...users],
    });
    const [code] = await once(host.spawn(format, { stdio: ['ignore', 'ignore', 'ignore'] }), 'exit');
    if (code !== 0) throw new Error(`formatting Kafka's storage ended with ${code}`);
  } else {
    // Write `meta.properties` directly. A broker needs nothing else from Kafka's formatting tool, which takes seconds
    // to start.
    mkdirSync(data);
    writeFileSync(
      join(data, 'meta.properties'),
      propertiesOf({ version: 1, 'cluster.id': CLUSTER_ID, 'node.id': id }),
    );
  }
  return new JavaProcess(host, { ...program, main: 'kafka.Kafka', parameters: [file] });
}

export async function prepareKafka(
  sites: Sites,
  parent: string,
  name: string,
  idcs: readonly string[],
  settings: ServerSettings = {},
) {
  const directory = join(parent, name);
  mkdirSync(directory);
  const third = await sites.host('witness', `${name}-c`);
  const hosts: Host[] = [];
  for (const [id, idc] of idcs.entries()) hosts.push(await sites.host(idc, `${name}-${id}`));
  const { pemFile, caFile, passwordFile, ca } = writeSecrets(directory, hosts);
  const common = { ...commonSettings(third), ...settings };
  const controller = await prepareServer(third, CONTROLLER_ID, directory, {
    ...common,
    'process.roles': 'controller',
    listeners: `CONTROLLER://${third.address}:${PORTS.controller}`,
  });
  const brokers = await Promise.all(
    hosts.map(async (host, id) => ({
      idc: host.site,
      address: `${host.address}:${PORTS.secured}`,
      openAddress: `${host.address}:${PORTS.open}`,
      process: await prepareServer(host, id, directory, {
        ...common,
        ...brokerSettings(host, hosts.length, pemFile),
      }),
    })),
  );
  const servers = [controller, ...brokers.map(({ process }) => process)];
  const parameters = [brokers.map(({ address }) => address).join(), caFile, PASSWORD];
  const witness = await startWitness('KafkaWitness', third, join(directory, 'witness'), parameters);
  const loginOf = (username: string) => ({
    tls: { ca },
    sasl: { mechanism: SCRAM, username, password: PASSWORD } as const,
  });
  const brokersFile = join(directory, 'brokers.json');
  writeFileSync(brokersFile, JSON.stringify({ kafka: loginOf('app') }));
  const brokersAreUp = (count: number) =>
    eventually(
      `${count} Kafka brokers serve`,
      async () => (await witness.java('brokers', '-').catch(String)) === String(count) || sleep(500, false),
      START_MS,
    );
  return {
    brokers,
    java: witness.java,
    startOlderClients: () => startWitness('OlderClients', third, join(directory, 'older'), parameters),
    startNewerGroups: () =>
      startWitness('NewerGroups', third, join(directory, 'newer'), [
        brokers.map(({ openAddress }) => openAddress).join(),
        join(directory, 'streams-state'),
      ]),
    brokersAreUp,
    /** The value for the SDK's option `kafka`. `brokersFile` has the same login for the gateway. */
    login: loginOf('app'),
    brokersFile,
    /** The options for clients of `@platformatic/kafka` that tests use directly, as a super user. */
    stock: {
      clientId: 'stock',
      bootstrapBrokers: brokers.map(({ address }) => address),
      ...loginOf('stock'),
    },
    /** An entry of the nodes' `kafka.clusters`, without its name. */
    nodeLogin: {
      tls: { caFile },
      sasl: { mechanism: SCRAM, username: 'pollux', password: { file: passwordFile } },
    },
    /** Starts the controller and the brokers that are not running, and waits until all brokers serve requests. */
    async start(): Promise<void> {
      await Promise.all(servers.map((server) => server.isRunning() || server.start()));
      await brokersAreUp(brokers.length);
      await Promise.all(documentedAcls().map((words) => witness.java('allow', '*', ...words)));
    },
    kill: () => Promise.all(servers.map((server) => server.kill())),
    close: () => Promise.all([witness, ...servers].map((one) => one.kill())),
  };
}
