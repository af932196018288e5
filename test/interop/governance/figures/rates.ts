/** Compares every message rate that the tier shows with the clients' own counts over the same period. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { sum } from '../../../../src/core/primitives/lists.ts';
import { pushTo } from '../../../../src/core/routing/allocate.ts';
import { eventually } from '../../../support/eventually.ts';
import { IDCS, type Idc, taken } from '../../../support/ground.ts';
import type { Brokers, Member } from '../brokers.ts';
import type { Ground } from '../ground.ts';
import { stockClientsOf } from './stock.ts';
import { teamOf } from './team.ts';

const SEND_EVERY_MS = 400;
/** The bursting member rests for this long, and then works for as long. */
const BURST_MS = 7_500;
/** The batching consumer's commit interval. It is longer than the window over which the tier computes a rate. */
const COMMIT_EVERY_MS = 30_000;
const LOOK_EVERY_MS = 2_500;
/**
 * The number of times that the rates are read, which covers three commits. It is a count and not a duration, so that a
 * slow machine measures for longer: the mean of a few readings of bursty traffic would be meaningless.
 */
const LOOKS = (3 * COMMIT_EVERY_MS) / LOOK_EVERY_MS;
/**
 * The allowed relative error of a rate. The tier's figures trail the counts by a sample or two, and a burst may fall on
 * either side of the measured time.
 */
const TOLERANCE = 0.25;

const READERS = ['bursting', 'batching'] as const;
type Count = 'written' | 'consumed' | (typeof READERS)[number];
/** A rate that the tier shows, and the name of the clients' counter that it is compared with. */
type Shown = { readonly where: string; readonly count: Count; readonly perSecond: number | null | undefined };
type Scene = { readonly ground: Ground; readonly brokers: Brokers; readonly team: ReturnType<typeof teamOf> };

const metricsOfLeader = async ({ tier }: Ground): Promise<string> =>
  String((await tier.call('GET', '/metrics', undefined, await tier.leader())).body);

/** The value of the series that has a label with this value, or NaN. */
const gaugeIn = (metrics: string, name: string, labelValue: string): number =>
  Number(new RegExp(`^${name}\\{.*"${labelValue}".* (\\S+)$`, 'm').exec(metrics)?.[1]);

/** Waits until the leader exports the figure from which the forecasts tell when each master is full. */
async function usageIsExported({ ground, brokers }: Scene, tell: (line: string) => void): Promise<void> {
  const name =
    brokers.kind === 'streams' ? 'pollux_master_memory_used_bytes' : 'pollux_master_disk_used_ratio';
  for (const group of brokers.groups) {
    const usage = await eventually(`${group} has ${name}`, async () => {
      const value = gaugeIn(await metricsOfLeader(ground), name, `${brokers.cluster}/${group}`);
      return value > 0 ? value : null;
    });
    tell(`${name} of ${group}: ${usage}`);
  }
}

async function figuresOfFlow(
  { team }: Scene,
  reader: (typeof READERS)[number],
  metrics: string,
): Promise<Shown[]> {
  const consumerGroup = `${team.name}-${reader}`;
  const flow = await team.flow(team.name, consumerGroup);
  const metric = (name: string): number => gaugeIn(metrics, `pollux_flow_${name}_per_second`, consumerGroup);
  const views = {
    total: [flow],
    queues: flow.queues,
    IDCs: flow.idcs,
    history: flow.history.slice(-1),
    metric: [{ writtenPerSecond: metric('written'), consumedPerSecond: metric('consumed') }],
  };
  return Object.entries(views).flatMap(([view, rows]): Shown[] => [
    {
      where: `${reader} flow, ${view}, written`,
      count: 'written',
      perSecond: sum(rows.map((row) => row.writtenPerSecond ?? 0)),
    },
    {
      where: `${reader} flow, ${view}, consumed`,
      count: reader,
      perSecond: sum(rows.map((row) => row.consumedPerSecond ?? 0)),
    },
  ]);
}

/** Only the SDK's clients report a rate of their own. */
async function figuresOfSessions({ ground, brokers: { kind, cluster }, team }: Scene): Promise<Shown[]> {
  if (kind !== 'streams') return [];
  const { clients } = taken(await ground.admin.call('clientList', { query: { cluster } }), 'the clients');
  const rateOf = (consumerGroup: string | undefined): number =>
    sum(
      clients.map(({ consumer, perSecond }) =>
        consumer?.consumerGroup === consumerGroup ? (perSecond ?? 0) : 0,
      ),
    );
  return [
    { where: 'clients, producers', count: 'written', perSecond: rateOf(undefined) },
    { where: 'clients, consumer', count: 'bursting', perSecond: rateOf(`${team.name}-bursting`) },
  ];
}

async function allFigures(scene: Scene): Promise<Shown[]> {
  const { admin } = scene.ground;
  const { cluster } = scene.brokers;
  const metrics = await metricsOfLeader(scene.ground);
  const query = { cluster, topic: scene.team.name };
  const [topic] = taken(await admin.call('topicRateList', { query }), 'the rates').topics;
  // The whole cluster's rate can be compared with this topic's counts, because the other cases write only a few
  // messages.
  const [health] = taken(
    await admin.call('inspectionGet', { query: { cluster } }),
    'the inspection',
  ).clusters;
  return [
    ...(await Promise.all(READERS.map((reader) => figuresOfFlow(scene, reader, metrics)))).flat(),
    ...(await figuresOfSessions(scene)),
    { where: 'topic', count: 'written', perSecond: topic?.writtenPerSecond },
    {
      where: 'topic, metric',
      count: 'written',
      perSecond: gaugeIn(metrics, 'pollux_topic_written_per_second', scene.team.name),
    },
    {
      where: 'cluster, metric',
      count: 'written',
      perSecond: gaugeIn(metrics, 'pollux_cluster_written_per_second', cluster),
    },
    { where: 'inspection, written', count: 'written', perSecond: health?.written.perSecond },
    { where: 'inspection, consumed', count: 'consumed', perSecond: health?.consumed.perSecond },
  ];
}

async function compare(
  scene: Scene,
  counts: () => Record<Count, number>,
  tell: (line: string) => void,
): Promise<void> {
  const { team, brokers } = scene;
  const series = new Map<string, Shown[]>();
  const wrong: string[] = [];
  const before = counts();
  const beganMs = performance.now();
  for (let look = 0; look < LOOKS; look += 1) {
    const [figures] = await Promise.all([allFigures(scene), sleep(LOOK_EVERY_MS)]);
    for (const one of figures) pushTo(series, one.where, one);
    // Skip the check between commits on Streams. There a rate counts acknowledgements as they arrive, so only its mean
    // is checked.
    if (brokers.kind === 'streams') continue;
    const { consumedPerSecond, cause, causeText } = await team.flow(team.name, `${team.name}-batching`);
    if (!consumedPerSecond || cause === 'stuck')
      wrong.push(`between commits: ${consumedPerSecond}/s, ${causeText}`);
  }
  const after = counts();
  const seconds = (performance.now() - beganMs) / 1_000;
  for (const [where, looks] of series) {
    const { count } = looks[0] ?? assert.fail(where);
    const counted = (after[count] - before[count]) / seconds;
    const rates = looks.map(({ perSecond }) => perSecond ?? Number.NaN);
    const mean = sum(rates) / rates.length;
    const range = `${Math.min(...rates).toFixed(1)} to ${Math.max(...rates).toFixed(1)}`;
    const line = `${where}: shown ${mean.toFixed(1)}/s (${range}), counted ${counted.toFixed(1)}/s`;
    tell(line);
    if (!(Math.abs(mean / counted - 1) <= TOLERANCE)) wrong.push(line);
  }
  assert.deepEqual(wrong, []);
}

async function workInBursts(member: Member, signal: AbortSignal): Promise<void> {
  while (!signal.aborted)
    for (const handling of ['hangs', 0] as const)
      await Promise.all([member.handle(handling), sleep(BURST_MS)]);
}

export async function ratesAreTrue(
  ground: Ground,
  brokers: Brokers,
  tell: (line: string) => void,
): Promise<void> {
  const team = teamOf(ground, brokers, 'rates');
  const topic = team.name;
  await team.apply({
    topics: { [topic]: { queues: team.queues, grants: { read: 'all', write: 'all' } } },
    consumerGroups: Object.fromEntries(READERS.map((reader) => [`${topic}-${reader}`, { topics: [topic] }])),
  });
  for (const idc of IDCS) await eventually('the topic takes writes', () => brokers.send(idc, topic, {}));
  const stock = await stockClientsOf(ground, brokers);
  const bursting = await brokers.join('idc-a', topic, `${topic}-bursting`);
  const batching = await stock.pull(topic, `${topic}-batching`, COMMIT_EVERY_MS);
  let written = 0;
  const send = async (idc: Idc): Promise<void> => {
    if (await brokers.send(idc, topic, {})) written += 1;
  };
  // A late timer catches up, so that the rate stays steady on a busy machine.
  let dueMs = performance.now();
  const timer = setInterval(() => {
    for (; dueMs <= performance.now(); dueMs += SEND_EVERY_MS) for (const idc of IDCS) void send(idc);
  }, SEND_EVERY_MS);
  const end = new AbortController();
  const bursts = workInBursts(bursting, end.signal);
  const counts = () => ({
    written,
    bursting: bursting.handled(),
    batching: batching.handled(),
    consumed: bursting.handled() + batching.handled(),
  });
  try {
    await eventually('both consumers read', () => bursting.handled() > 0 && batching.handled() > 0);
    // Keep the traffic running for two commit intervals, because the tier needs two commits to compute a rate.
    await sleep(2 * COMMIT_EVERY_MS);
    await eventually('the tier has seen them in every queue', async () => {
      const { queues } = await team.flow(topic, `${topic}-batching`);
      return queues.every(({ consumedPerSecond }) => (consumedPerSecond ?? 0) > 0);
    });
    await compare({ ground, brokers, team }, counts, tell);
    await usageIsExported({ ground, brokers, team }, tell);
  } finally {
    clearInterval(timer);
    end.abort();
    await bursts;
    await Promise.all([bursting.leave(), batching.leave()]);
  }
}
