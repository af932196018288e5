/** `deploy/demo.sh --rocketmq`: real brokers in two IDCs, with Java producers and consumers, through an evacuation and the loss of an IDC. */
import { type Paint, table } from '../../src/cli/terminal.ts';
import { CLUSTER, type RocketmqGround, type SetPlan } from '../../test/interop/rocketmq/ground.ts';
import { VERSIONS } from '../../test/interop/rocketmq/jars.ts';
import { advisedGround, SET_OF_THREE } from '../../test/interop/rocketmq/lost-idc/ground.ts';
import { playScene, type SetOutcome } from '../../test/interop/rocketmq/lost-idc/scene.ts';
import { Fleet } from '../../test/interop/rocketmq/near/fleet.ts';
import { addTopic, pollux, polluxOf } from '../../test/interop/rocketmq/near/ground.ts';
import { STEPS } from '../../test/interop/rocketmq/near/steps.ts';
import { runStory, type StepResult } from '../../test/interop/rocketmq/near/story.ts';
import { startPolluxTier } from '../../test/interop/rocketmq/pollux-tier.ts';
import { prepareGround } from '../../test/interop/rocketmq/prepare.ts';
import { type Cleanups, consoleUrl, findBrokers, progress } from './stage.ts';

const TOPIC = 'orders';
const GROUP = {
  name: 'billing',
  members: [
    ['idc-a', 'library'],
    ['idc-b', 'library'],
  ],
} as const;
/** The layout of the manual: each IDC has the master and a slave of one set, and a slave of the other. */
const SETS: readonly SetPlan[] = [
  SET_OF_THREE,
  { ...SET_OF_THREE, name: 'set-b', idcs: ['idc-b', 'idc-b', 'idc-a'] },
];
const LOST_IDC = 'idc-a';
const { withoutRule, rule, stopConsumers, startConsumers, evacuate } = STEPS;

export type RocketmqReport = {
  readonly steps: readonly StepResult[];
  readonly lostIdc: readonly SetOutcome[];
  readonly lost: number;
  readonly unread: number;
};

export async function prepareBrokers(cleanups: Cleanups): Promise<RocketmqGround> {
  const jars = await findBrokers();
  if ('why' in jars) throw new Error(jars.why);
  progress(
    `starting three nodes, six brokers of RocketMQ ${VERSIONS.newest} with the store plug-in, and a Java client in each IDC`,
  );
  const ground = await prepareGround(jars, startPolluxTier, progress, {
    planner: advisedGround(...SETS),
  });
  cleanups.unshift(() => ground.close());
  process.stderr.write(`\nThe console:  ${consoleUrl(polluxOf(ground))}\n\n`);
  await addTopic(ground, TOPIC);
  return ground;
}

async function show(ground: RocketmqGround, ...line: readonly string[]): Promise<void> {
  process.stderr.write(`\n$ pollux ${line.join(' ')}\n${await pollux(ground, ...line)}\n`);
}

function runNear(ground: RocketmqGround): Promise<readonly StepResult[]> {
  // By then the group has all its offsets, so the tier has asked its members for their queues.
  const showAndEvacuate = {
    ...evacuate,
    act: async () => {
      await show(ground, 'topic', 'route', TOPIC, '--idc', 'idc-a');
      await show(ground, 'topic', 'clients', '--queues', '--cluster', CLUSTER);
      await show(ground, 'topic', 'retention', TOPIC);
      await evacuate.act(ground);
    },
  };
  const story = [withoutRule, rule, stopConsumers, startConsumers, showAndEvacuate, STEPS.return];
  return runStory(ground, new Fleet(ground, TOPIC, [GROUP]), story, progress);
}

export async function runRocketmq(ground: RocketmqGround): Promise<RocketmqReport> {
  process.stderr.write('Clients write and read in their own IDC\n');
  const steps = await runNear(ground);
  process.stderr.write('\nAn IDC is lost, with stock producers and consumers on both sides\n');
  const whileLost = () => show(ground, 'broker-set', 'list');
  const lostIdc = await playScene(
    ground,
    { name: 'shop', idc: LOST_IDC, loss: 'long-cut', whileLost },
    progress,
  );
  const sum = (figure: 'lost' | 'unread'): number =>
    [...steps, ...lostIdc].reduce((total, part) => total + part[figure], 0);
  return { steps, lostIdc, lost: sum('lost'), unread: sum('unread') };
}

const seconds = (ms: number | null): string => (ms === null ? '-' : `${(ms / 1_000).toFixed(1)} s`);

function describeNear(paint: Paint, steps: readonly StepResult[]): string {
  const rows = steps.map((one) => [
    one.step,
    seconds(one.settledMs),
    `${one.writtenNearPercent} %`,
    `${one.readNearPercent} %`,
    ...[one.sent, one.sendsFailed, one.unread, one.readTwice, one.lost].map(String),
  ]);
  return [
    '',
    table(
      paint,
      [
        'STEP',
        'SETTLED IN',
        'WRITTEN NEAR',
        'READ NEAR',
        'SENT',
        'SENDS FAILED',
        'UNREAD',
        'READ TWICE',
        'LOST',
      ],
      rows,
    ),
    '',
    'The shares are those of settled traffic; the counts cover the whole step. While both masters are in one IDC,',
    'the producer in the other IDC has no near broker set.',
  ].join('\n');
}

function describeLostIdc(paint: Paint, outcomes: readonly SetOutcome[]): string {
  const head = [
    'SET',
    'MASTER WAS IN',
    'WRITE GAP',
    'READ GAP',
    'REJOINED IN',
    'ACKNOWLEDGED',
    'UNREAD',
    'READ TWICE',
    'LOST',
  ];
  const rows = outcomes.map((one) => [
    one.set,
    one.masterIdc,
    ...[one.writeGapMs, one.readGapMs, one.rejoinMs].map(seconds),
    ...[one.acknowledged, one.unread, one.readTwice, one.lost].map(String),
  ]);
  return [
    table(paint, head, rows),
    '',
    `${LOST_IDC} was cut off until its replication connections had timed out. The gaps are those of the other IDC,`,
    'whose consumers had to take over the queues of the lost ones. Three consumer groups read each set.',
  ].join('\n');
}

export const describeRocketmq = (paint: Paint, { steps, lostIdc, lost, unread }: RocketmqReport): string =>
  [
    describeNear(paint, steps),
    describeLostIdc(paint, lostIdc),
    `Acknowledged messages: ${lost} lost, ${unread} unread.`,
  ].join('\n\n');
