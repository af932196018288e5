/** A group of three processes of the example broker, which register by heartbeat, and a topic on that group. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { AdminClient } from '../../src/sdk/admin-client.ts';
import { ANSWER_TIMEOUT_MS, eventually } from './eventually.ts';
import { declareTopic, type Idc, TOPIC, takenByLeader } from './ground.ts';
import { LOOPBACK, type Machine } from './machine.ts';
import { freePort } from './ports.ts';
import { repositoryRoot } from './repository.ts';
import { environmentOf, type Tier } from './tier.ts';

export const LOG_GROUP = 'logs';
export const EXAMPLE_BROKER = join(repositoryRoot, 'deploy/examples/broker/broker.py');
/** The variable names another broker with the example's arguments and endpoints, to try its adapter. */
export const OTHER_BROKER = process.env['POLLUX_TEST_BROKER']?.split(' ');
const SITES: readonly Idc[] = ['idc-a', 'idc-a', 'idc-b'];

export type ExampleBroker = {
  readonly id: string;
  readonly site: Idc;
  readonly address: string;
  readonly logFile: string;
  isRunning(): boolean;
  start(command?: readonly string[]): void;
  kill(): Promise<void>;
  signal(name: 'SIGSTOP' | 'SIGCONT'): void;
  lines(): Promise<readonly string[]>;
};

async function exampleBroker(tier: Tier, id: string, site: Idc, machine: Machine): Promise<ExampleBroker> {
  const address = `${machine.address}:${await freePort()}`;
  const directory = join(tier.directory, id);
  const env = { PATH: process.env['PATH'], ...environmentOf(tier) };
  let child: ChildProcess | undefined;
  process.once('exit', () => child?.kill('SIGKILL'));
  return {
    id,
    site,
    address,
    logFile: join(directory, 'log'),
    isRunning: () => child?.exitCode === null && child.signalCode === null,
    start: (command = OTHER_BROKER ?? ['python3', EXAMPLE_BROKER]) => {
      const [program = '', ...parameters] = machine.command([...command, LOG_GROUP, id, address, directory]);
      child = spawn(program, parameters, { env, stdio: 'ignore' });
      // A broker must not keep a test alive whose setup has failed.
      child.unref();
    },
    kill: async () => {
      if (child?.kill('SIGKILL') === true) await once(child, 'exit');
    },
    signal: (name) => void child?.kill(name),
    lines: async () => (await (await fetch(`http://${address}/log`)).text()).split('\n').slice(0, -1),
  };
}

export async function startExampleBrokers(
  tier: Tier,
  machineFor: (site: Idc, name: string) => Promise<Machine> = async () => LOOPBACK,
): Promise<readonly ExampleBroker[]> {
  const brokers: ExampleBroker[] = [];
  for (const [position, site] of SITES.entries()) {
    const id = `${LOG_GROUP}-${position + 1}`;
    brokers.push(await exampleBroker(tier, id, site, await machineFor(site, id)));
  }
  for (const broker of brokers) broker.start();
  const admin = new AdminClient({ nodes: tier.urls, token: tier.token, timeoutMs: ANSWER_TIMEOUT_MS });
  const replicas = brokers.map(({ id, site, address }) => ({ id, site, endpoints: { client: address } }));
  const rules = { policy: 'cross-idc', onShortage: 'degrade', detectionMs: 2_000, cooldownMs: 0 } as const;
  await takenByLeader(
    () => admin.call('groupAdd', { body: { name: LOG_GROUP, kind: 'http', replicas, ...rules } }),
    'the group',
  );
  await declareTopic(admin, TOPIC, [LOG_GROUP]);
  await eventually(
    'the topic has a route',
    async () => (await tier.call('GET', `/v1/routes/${TOPIC}`)).status === 200,
  );
  return brokers;
}
