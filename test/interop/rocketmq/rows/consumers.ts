/** What the tier sees of real consumers, and does to them: lists, alerts, pauses, and other kinds of consumers. */
import { readFileSync } from 'node:fs';
import { sessionEndpoints } from '../../../../src/contract/sessions.ts';
import { eventually } from '../../../support/eventually.ts';
import { CLIENT_IDC, CLUSTER, type RocketmqGround } from '../ground.ts';
import { Fleet, type GroupPlan, isAcknowledged } from '../near/fleet.ts';
import { addTopic, pollux, polluxOf, popGround, quickGround } from '../near/ground.ts';
import { STEPS } from '../near/steps.ts';
import type { Findings, Row } from '../row.ts';
import { tell } from './near.ts';

const ALERT_WITHIN_MS = 120_000;
/** So many messages in a row show who reads, and who does not. */
const ENOUGH = 40;

const WITH_LIBRARY = [
  ['idc-a', 'library'],
  ['idc-b', 'library'],
] as const;
const STOCK = [
  ['idc-a', 'stock'],
  ['idc-b', 'stock'],
] as const;

async function withFleet(
  ground: RocketmqGround,
  [topic, rule]: readonly [string, string],
  groups: readonly GroupPlan[],
  use: (fleet: Fleet) => Promise<void>,
): Promise<void> {
  await addTopic(ground, topic, rule);
  const fleet = new Fleet(ground, topic, groups);
  await fleet.start();
  await use(fleet).finally(() => fleet.stop());
}

const statusText = async (ground: RocketmqGround): Promise<string> =>
  JSON.stringify((await polluxOf(ground).call('GET', '/v1/status')).body);

async function alerts(ground: RocketmqGround, findings: Findings): Promise<void> {
  const here = ground.agents['idc-a'];
  const there = ground.agents['idc-b'];
  await addTopic(ground, 'shared');
  await addTopic(ground, 'another');
  const stock = { style: 'together', allocation: 'stock' } as const;
  await here.join('differs-1', { ...stock, group: 'differs', topic: 'shared' });
  await there.join('differs-2', { ...stock, group: 'differs', topic: 'another' });
  await here.join('overlaps-1', { ...stock, group: 'overlaps', topic: 'shared' });
  await there.join('overlaps-2', { ...stock, group: 'overlaps', topic: 'shared', allocation: 'circle' });
  await withFleet(ground, ['holed', 'strict'], [{ name: 'holed', members: STOCK }], async () => {
    const madeMs = Date.now();
    for (const [name, group] of Object.entries({
      queueWithoutReader: 'holed',
      queueWithTwoReaders: 'overlaps',
      subscriptionsDiffer: 'differs',
    })) {
      const isRaised = async () =>
        new RegExp(`"name":"${name}"[^{}]*${group}|${group}[^{}]*"name":"${name}"`).test(
          await statusText(ground),
        );
      await eventually(`${name} is raised for ${group}`, isRaised, ALERT_WITHIN_MS);
      findings.figure(`${name} after`, Math.round((Date.now() - madeMs) / 1_000), 's');
    }
    await pollux(ground, 'topic', 'near', 'holed', 'prefer');
    await eventually(
      'the alert ends with the hole',
      async () => !(await statusText(ground)).includes('group holed'),
    );
  });
  await Promise.all(
    ['differs', 'overlaps'].flatMap((group) => [
      here.ask('close', `${group}-1`),
      there.ask('close', `${group}-2`),
    ]),
  );
}

/** Waits until `ENOUGH` new messages in a row are each read from these IDCs of the group, in this order of sets. */
function readFrom(fleet: Fleet, group: string, expected: (set: string) => string): Promise<true> {
  const sinceMs = Date.now();
  return eventually(`${group} reads as expected`, () => {
    const witnessed = fleet
      .messages(sinceMs)
      .filter(({ readers }) => readers.some((reader) => reader.group === 'witness'));
    const newest = witnessed.toSorted((one, other) => one.atMs - other.atMs).slice(-ENOUGH);
    const idcsOf = ({ readers }: (typeof newest)[number]) =>
      readers.flatMap((reader) => (reader.group === group ? reader.idc : [])).join();
    return (
      newest.length === ENOUGH &&
      newest.every((message) => new RegExp(`^${expected(message.set)}$`).test(idcsOf(message)))
    );
  });
}

async function pauses(ground: RocketmqGround, findings: Findings): Promise<void> {
  const groups = [
    { name: 'billing', members: WITH_LIBRARY },
    { name: 'audit', members: STOCK },
    { name: 'witness', members: [[CLIENT_IDC, 'stock']] },
  ] as const;
  const near = (set: string): string => set.replace('set', 'idc');
  for (const name of ['billing', 'audit'])
    await pollux(ground, 'consumer-group', 'add', name, '--cluster', CLUSTER);
  const change = (...line: string[]) => pollux(ground, 'consumer-group', ...line, '--cluster', CLUSTER);
  await withFleet(ground, ['paused', 'prefer'], groups, async (fleet) => {
    await readFrom(fleet, 'billing', near);
    // The shared sample may be some seconds old.
    await eventually('the tier knows who holds which queue', async () => {
      const listed = sessionEndpoints.clientList.answer.parse(
        JSON.parse(await pollux(ground, 'topic', 'clients', '--consumer-group', 'billing', '--json')),
      );
      const shown = listed.clients.map(
        ({ idc, consumer }) =>
          `${idc} ${consumer?.held.flatMap(({ topic, group, queues }) => (topic === 'paused' ? `${group} ${queues}` : []))}`,
      );
      return shown.sort().join('; ') === 'idc-a set-a 0,1,2,3; idc-b set-b 0,1,2,3';
    });
    await change('pause', 'billing', '--idc', 'idc-a');
    await readFrom(fleet, 'billing', () => 'idc-b');
    await change('resume', 'billing', '--idc', 'idc-a');
    await readFrom(fleet, 'billing', near);
    const refusal = await change('pause', 'audit', '--idc', 'idc-a').catch(String);
    findings.expect(
      /ends with.*library/s.test(refusal),
      `a pause of one IDC without the library says: ${refusal}`,
    );
    await change('pause', 'audit');
    await readFrom(fleet, 'audit', () => '');
    await STEPS.killMaster.act(ground);
    await readFrom(fleet, 'audit', () => '');
    await change('resume', 'audit');
    await fleet.stopProducers();
    await eventually('the group catches up', () =>
      fleet
        .messages()
        .filter(isAcknowledged)
        .every(({ readers }) => readers.some(({ group }) => group === 'audit')),
    );
  }).finally(() => STEPS.restartMaster.act(ground));
}

/** POP consumers get their queues from a broker, so they read near only by chance. */
async function pop(ground: RocketmqGround, findings: Findings): Promise<void> {
  const mode = [
    '-n',
    ground.nameServers,
    '-c',
    CLUSTER,
    '-t',
    'popped',
    '-g',
    'pops',
    '-m',
    'POP',
    '-q',
    '0',
  ];
  await addTopic(ground, 'popped', 'prefer');
  await ground.agents[CLIENT_IDC].mqadmin('setConsumeMode', ...mode);
  const fleet = new Fleet(ground, 'popped', [{ name: 'pops', style: 'pop', members: STOCK }]);
  await fleet.start();
  await eventually('enough is sent', () => fleet.messages().length > 2 * ENOUGH);
  await fleet.stopProducers();
  await eventually('all is read', () => fleet.messages().every(({ readers }) => readers.length > 0));
  findings.expect(
    fleet.messages().every(({ from, set }) => from === set.replace('set', 'idc')),
    'a message was written far',
  );
  findings.figure('written near and read', fleet.messages().length);
  findings.progress(await pollux(ground, 'topic', 'clients', '--consumer-group', 'pops', '--queues'));
  await fleet.stop();
}

async function killedWorker(ground: RocketmqGround, findings: Findings): Promise<void> {
  const tier = polluxOf(ground);
  const count = (event: string): number =>
    tier.nodes
      .map(({ logFile }) => readFileSync(logFile, 'utf8'))
      .join('')
      .split(`"${event}"`).length - 1;
  await ground.whole();
  await eventually('workers run', () => count('governance.started') > 0);
  const endWorkers = (): void => {
    for (const node of tier.nodes) process.kill(node.pid(), 'SIGUSR2');
  };
  const killedMs = Date.now();
  const ending = setInterval(endWorkers, 100);
  endWorkers();
  await STEPS.killMaster.act(ground).finally(() => clearInterval(ending));
  findings.figure('another master after', Date.now() - killedMs, 'ms');
  await eventually('a worker has ended', () => count('governance.ended') > 0);
  await eventually('backlogs are sampled again', async () => {
    const { status, body } = await tier.call('GET', `/v1/backlogs?cluster=${CLUSTER}`);
    return status === 200 && JSON.stringify(body).includes('"problems":[]');
  });
  findings.figure('workers ended', count('governance.ended'));
  findings.expect(
    tier.nodes.every((node) => node.isRunning()),
    'a node has ended',
  );
  await STEPS.restartMaster.act(ground);
}

const onQuickGround = { at: 'pollux', ground: quickGround, alone: true } as const;

export const CONSUMER_ROWS: readonly Row[] = [
  {
    ...onQuickGround,
    name: 'near-alerts',
    sideBySide: true,
    what: 'a hole, two readers and differing subscriptions of unmodified consumers raise alerts',
    run: alerts,
  },
  {
    ...onQuickGround,
    name: 'near-orderly',
    sideBySide: true,
    what: 'orderly consumers with the library read near, and take over the queues of stopped ones',
    run: (ground, findings) =>
      tell(ground, findings, {
        topic: 'orderly',
        steps: [STEPS.rule, STEPS.stopConsumers],
        groups: [{ name: 'in-order', style: 'orderly', members: WITH_LIBRARY }],
      }),
  },
  {
    ...onQuickGround,
    name: 'near-pauses',
    what: 'one IDC is paused through the library; a whole group stays paused through a failover',
    run: pauses,
  },
  {
    ...onQuickGround,
    name: 'near-worker-killed',
    what: 'the governance workers are terminated again and again during a failover',
    run: killedWorker,
  },
  {
    name: 'near-pop',
    at: 'pollux',
    ground: popGround,
    what: 'POP consumers read all that is written near',
    run: pop,
  },
];
