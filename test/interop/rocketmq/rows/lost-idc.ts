/** Sets with the store plug-in lose an IDC or the leading node. Every message with SEND_OK has to reach every consumer group. */
import { setTimeout as pause } from 'node:timers/promises';
import { must } from '../../../../src/core/primitives/assert.ts';
import { eventually } from '../../../support/eventually.ts';
import { IDCS } from '../../../support/ground.ts';
import type { TierNode } from '../../../support/tier.ts';
import { ADVISED_BROKER } from '../broker.ts';
import { type GroundPlanner, type RocketmqGround, SITES } from '../ground.ts';
import type { Count, SetClients } from '../lost-idc/clients.ts';
import { advisedGround, SET_OF_FOUR, SET_OF_THREE } from '../lost-idc/ground.ts';
import { LOSSES, playScene, type Scene, type SetOutcome, startClients } from '../lost-idc/scene.ts';
import { pollux, polluxOf } from '../near/ground.ts';
import { replicationOf } from '../replication.ts';
import type { Findings, Row } from '../row.ts';
import { longestGapMs } from '../traffic.ts';

const SET = SET_OF_THREE.name;
/** A fault of this length meets a periodic registration of every broker, and its timeout. */
const FAULT_LASTS_MS = 14_000;

const threeBrokers = advisedGround(SET_OF_THREE);
const sevenBrokers = advisedGround(SET_OF_THREE, SET_OF_FOUR);
/** The control has the other advised settings, so that it can play the same scene. */
const withoutPlugIn = advisedGround({
  ...SET_OF_THREE,
  hasPlugIn: false,
  settings: ADVISED_BROKER,
});

function noteTimes({ set, writeGapMs, readGapMs, rejoinMs }: SetOutcome, findings: Findings): void {
  findings.figure(`${set} stalled`, writeGapMs, 'ms');
  if (readGapMs !== null) findings.figure('was read again after', readGapMs, 'ms');
  findings.figure('was whole after', rejoinMs, 'ms');
}

function expectAllHandled(
  set: string,
  { acknowledged, lost, unread, readTwice }: Count,
  findings: Findings,
): void {
  findings.figure('SEND_OK', acknowledged);
  findings.figure('read twice', readTwice);
  findings.expect(lost === 0, `${set} has lost ${lost} messages with SEND_OK`);
  findings.expect(unread === 0, `the consumer groups of ${set} have missed ${unread} messages with SEND_OK`);
}

const sceneRow = (planner: GroundPlanner, what: string, scene: Scene): Row => ({
  name: scene.name,
  what,
  ground: planner,
  run: async (ground, findings) => {
    for (const outcome of await playScene(ground, scene, findings.progress)) {
      noteTimes(outcome, findings);
      expectAllHandled(outcome.set, outcome, findings);
    }
  },
});

async function losesWithoutPlugIn(ground: RocketmqGround, findings: Findings): Promise<void> {
  const scene = { name: 'control', idc: 'idc-a', loss: 'long-cut' } as const;
  for (const outcome of await playScene(ground, scene, findings.progress)) {
    noteTimes(outcome, findings);
    findings.figure('SEND_OK', outcome.acknowledged);
    findings.figure('of them gone', outcome.lost);
    findings.expect(
      outcome.lost > 0,
      'nothing was lost, so the row lost-idc does not prove that the plug-in works',
    );
  }
}

type Act = (ground: RocketmqGround, clients: SetClients, findings: Findings) => Promise<void>;

/** Runs `act` under the clients of three brokers, repairs the ground, and counts the messages. */
const trafficRow = (name: string, what: string, act: Act): Row => ({
  name,
  what,
  ground: threeBrokers,
  run: async (ground, findings) => {
    const clients = must((await startClients(ground, name))[0], 'the ground has a set');
    await act(ground, clients, findings).finally(ground.repair);
    await ground.whole();
    await clients.awaitWrites(IDCS);
    expectAllHandled(SET, await clients.finish(), findings);
  },
});

const blockThenDegrade: Act = async (ground, clients, findings) => {
  const survivor = must(
    ground.brokers.find(({ place }) => place.idc === 'idc-b'),
    'the set has a broker in idc-b',
  );
  await pollux(ground, 'broker-set', 'set', SET, '--on-shortage', 'block');
  await ground.sites.cut('idc-a', ['idc-b', 'witness']);
  const cutMs = Date.now();
  await eventually(`${survivor.name} is the master`, async () => (await replicationOf(survivor)).master);
  await pause(FAULT_LASTS_MS);
  const taken = IDCS.flatMap((idc) => clients.sentSince(idc, cutMs)).filter(
    ({ status }) => status === 'SEND_OK',
  );
  findings.expect(taken.length === 0, `${taken.length} messages got SEND_OK under block`);
  await pollux(ground, 'broker-set', 'set', SET, '--on-shortage', 'degrade');
  const freedMs = Date.now();
  await clients.awaitWrites(['idc-b']);
  findings.figure(
    'wrote after degrade in',
    longestGapMs(clients.producers['idc-b'], freedMs, Date.now()),
    'ms',
  );
};

/** Each fault returns its repair. */
const NODE_FAULTS = {
  frozen: async (_: RocketmqGround, node: TierNode) => {
    process.kill(node.pid(), 'SIGSTOP');
    return async () => void process.kill(node.pid(), 'SIGCONT');
  },
  lost: async ({ sites }: RocketmqGround, node: TierNode) => (await sites.cut(node.name, SITES)).heal,
};
type NodeFault = (typeof NODE_FAULTS)[keyof typeof NODE_FAULTS];

const failedSince = (clients: SetClients, fromMs: number): number =>
  IDCS.flatMap((idc) => clients.sentSince(idc, fromMs)).filter(({ status }) => status !== 'SEND_OK').length;

/** Lets a fault last. Both producers have to write before it is repaired. */
async function writeThrough(clients: SetClients, fromMs: number, findings: Findings): Promise<void> {
  await pause(FAULT_LASTS_MS);
  await clients.awaitWrites(IDCS);
  for (const idc of IDCS)
    findings.figure(`${idc} stalled`, longestGapMs(clients.producers[idc], fromMs, Date.now()), 'ms');
}

const leaderFails =
  (fault: NodeFault): Act =>
  async (ground, clients, findings) => {
    const fromMs = Date.now();
    const repair = await fault(ground, await polluxOf(ground).leader());
    await writeThrough(clients, fromMs, findings).finally(repair);
    const failed = failedSince(clients, fromMs);
    findings.expect(failed === 0, `${failed} sends failed`);
  };

/** The leader fails at the worst moment, when its move has just stopped the writes. */
const leaderFailsInDrill =
  (fault: NodeFault): Act =>
  async (ground, clients, findings) => {
    const leader = await polluxOf(ground).leader();
    const fromMs = Date.now();
    const terms = ['--hold', '1s', '--healthy', '1s', '--resume-after', '1s', '--no-wait'];
    await pollux(ground, 'drill', 'rotation', 'idc-a', ...terms);
    await eventually('the move refuses a send', () => failedSince(clients, fromMs) > 0);
    const repair = await fault(ground, leader);
    await writeThrough(clients, fromMs, findings).finally(repair);
    // This command ends with the rotation's exit code.
    findings.progress(await pollux(ground, 'drill', 'show', '--follow'));
  };

const rows: readonly Row[] = [
  sceneRow(threeBrokers, "a set of three loses its master's IDC for longer than the kernel's timeout", {
    name: 'lost-idc',
    idc: 'idc-a',
    loss: 'long-cut',
  }),
  trafficRow(
    'lone-survivor',
    'a lone survivor takes no writes under block, and degrade frees it',
    blockThenDegrade,
  ),
  ...Object.entries(NODE_FAULTS).flatMap(([how, fault]) => [
    trafficRow(`leader-${how}`, `no send fails while the leader is ${how}`, leaderFails(fault)),
    trafficRow(
      `drill-leader-${how}`,
      `writes go on if the leader is ${how} in a move`,
      leaderFailsInDrill(fault),
    ),
  ]),
  ...LOSSES.flatMap((loss) =>
    IDCS.map((idc) =>
      sceneRow(sevenBrokers, `sets of three and of four with masters in idc-a lose ${idc}`, {
        name: `${loss}-${idc}`,
        idc,
        loss,
      }),
    ),
  ),
  {
    name: 'without-plug-in',
    what: 'the long cut loses acknowledged messages of a set without the plug-in',
    ground: withoutPlugIn,
    run: losesWithoutPlugIn,
  },
];

export const LOST_IDC_ROWS = rows.map((row): Row => ({ ...row, at: 'pollux', alone: true }));
