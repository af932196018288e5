/** Real brokers in a rotation: what producers felt beside what was predicted, and every SEND_OK read back. */
import assert from 'node:assert/strict';
import { drillReportSchema } from '../../../../src/contract/drill-reports.ts';
import { rotationEndpoints } from '../../../../src/contract/rotations.ts';
import { runMoveStep } from '../../../../src/governance/brokers/rocketmq/move-steps.ts';
import { eventually, WAIT_LIMIT_MS } from '../../../support/eventually.ts';
import { type Condition, ELECTION, repeatOn } from '../../../support/repeat-on.ts';
import { connectToBroker } from '../broker.ts';
import { CLIENT_IDC, type RocketmqGround, type SetPlan } from '../ground.ts';
import { VERSIONS } from '../jars.ts';
import { pollux } from '../near/ground.ts';
import type { Findings, Row } from '../row.ts';
import { copiedTopics, topicOf } from '../topics.ts';
import { acknowledged, allSend, type Flow, longestGapMs, SEND_INTERVAL_MS } from '../traffic.ts';

/** A producer in either IDC for each broker set, on a topic that only this set has. */
export class SetLoad {
  readonly #ground: RocketmqGround;
  readonly #flows: readonly (Flow & { readonly set: SetPlan; readonly idc: string })[];
  #sinceMs = 0;

  constructor(ground: RocketmqGround) {
    this.#ground = ground;
    this.#flows = ground.sets.flatMap((set) =>
      Object.entries(ground.agents).map(([idc, agent]) => ({
        set,
        idc,
        agent,
        name: `rotation-${set.name}-${idc}`,
        topic: topicOf(set.name),
      })),
    );
  }

  async start(pauseMs = SEND_INTERVAL_MS): Promise<void> {
    await copiedTopics(this.#ground);
    await Promise.all(
      this.#flows.map(({ agent, name, topic }) => agent.ask('produce', name, topic, pauseMs)),
    );
    await allSend(this.#flows);
    this.#sinceMs = Date.now();
  }

  /** Ends the producers once all of them send again, and reads their topics from the beginning. */
  async finish() {
    await allSend(this.#flows);
    const untilMs = Date.now();
    await Promise.all(this.#flows.map(({ agent, name }) => agent.ask('halt', name)));
    const results = [];
    for (const flow of this.#flows) {
      const held = (await this.#ground.agents[CLIENT_IDC].read(flow.topic)).get(flow.name);
      results.push({
        set: flow.set,
        idc: flow.idc,
        acknowledged: acknowledged(flow).length,
        lost: acknowledged(flow).filter(({ n }) => held?.has(n) !== true).length,
        longestMs: longestGapMs(flow, this.#sinceMs, untilMs),
      });
    }
    return results;
  }
}

/** A rotation has four moves, and waits after each until the set is whole. */
const ROTATION_LIMIT_MS = 3 * WAIT_LIMIT_MS;
const TERMS = { holdMs: 1_000, healthyMs: 1_000, guards: { stallMs: 60_000, resumeAfterMs: 1_000 } };

const SILENT_NODE: Condition = {
  because: 'a node was briefly silent when a drill was to begin',
  pattern: /majorityAtRisk/,
};

export async function runRotation(ground: RocketmqGround, findings: Findings) {
  const { operator } = ground.tier;
  if (operator === null) throw new Error('only our nodes rotate');
  const { rotationId } = await repeatOn([ELECTION, SILENT_NODE], async () => {
    const { status, body } = await operator('POST', '/v1/rotations', TERMS);
    if (status !== 202) throw new Error(JSON.stringify(body));
    return rotationEndpoints.rotationBegin.answer.parse(body);
  });
  const report = await eventually(
    'the rotation ends',
    async () => {
      const shown = drillReportSchema.parse((await operator('GET', `/v1/rotations/${rotationId}`)).body);
      if (shown.endedWallMs === null) throw new Error(shown.headline);
      return shown;
    },
    ROTATION_LIMIT_MS,
  ).catch(async (error: unknown) => {
    // The logs are removed with the set-up, so the failure itself has to say what the rotation waited for.
    const ended = ground.brokers.filter((broker) => !broker.isRunning()).map(({ name }) => name);
    const alerts = JSON.stringify((await operator('GET', '/v1/alerts')).body);
    throw new Error(`${String(error)}; brokers that have ended: ${ended.join(', ') || 'none'}; ${alerts}`);
  });
  findings.expect(report.state === 'completed', report.headline);
  // This command ends with the rotation's exit code.
  findings.progress(await pollux(ground, 'drill', 'show', '--follow'));
  findings.figure('took', `${report.totals.tookMs} ms (predicted ${report.totals.predictedMs})`);
  return report;
}

async function rotate(ground: RocketmqGround, findings: Findings): Promise<void> {
  await ground.begin();
  const load = new SetLoad(ground);
  // With hardly a pause, a send is in flight whenever a master steps down.
  await load.start(1);
  const report = await runRotation(ground, findings);
  await ground.settle();
  const flows = await load.finish();
  for (const { name, version, idcs } of ground.sets) {
    const own = flows.filter(({ set }) => set.name === name);
    const sum = (figure: 'acknowledged' | 'lost'): number =>
      own.reduce((total, flow) => total + flow[figure], 0);
    const told = report.groups.find(({ group }) => group === name);
    const gapMs = Math.max(...own.map(({ longestMs }) => longestMs));
    const tierMs = Math.max(...(told?.gaps ?? []).map(({ longestMs }) => longestMs ?? 0));
    findings.figure(
      `${name} (${VERSIONS[version]}) stalled`,
      `${gapMs} ms (predicted ${told?.predictedGapMs}; reported ${tierMs})`,
    );
    findings.figure('SEND_OK', sum('acknowledged'));
    findings.figure('of them gone', sum('lost'));
    findings.expect(
      told?.moves.filter(({ state }) => state === 'moved').length === 2,
      `${name} was not moved twice`,
    );
    findings.expect((await ground.master(name)).place.idc === idcs[0], `the master of ${name} is not back`);
    findings.expect(tierMs > 0, `the report has no gap of ${name}`);
    findings.expect(
      sum('lost') === 0 && told?.lostBytes === '0',
      `${sum('lost')} with SEND_OK of ${name} are gone, and the report says ${told?.lostBytes}`,
    );
  }
}

/** Closes a master and never reopens it, as a leader does that dies during a move. */
async function opensByItself(ground: RocketmqGround, findings: Findings): Promise<void> {
  const master = await ground.master('set-a');
  const slave = ground.brokers.find((one) => one.place.set === 'set-a' && one !== master);
  const takesSend = async (): Promise<boolean> =>
    (await ground.agents[CLIENT_IDC].send('closure', topicOf('set-a'), { count: 1 })).taken === 1;
  await eventually('the open master takes a send', takesSend);
  const closedMs = Date.now();
  const { kind } = await runMoveStep(connectToBroker, master.address, {
    kind: 'closeMaster',
    slaveAddress: slave?.address ?? '',
  });
  findings.expect(kind === 'acknowledged', `the closure ended as ${kind}`);
  await assert.rejects(takesSend, /Send \[3\] times, still failed/);
  await eventually('the master opens by itself', takesSend);
  findings.figure('opened by itself after', Date.now() - closedMs, 'ms');
}

/** A broker rewrites its file when it is closed, with the id and the role of a master. One that dies then must not return as a master. */
async function restartsAsSlave(ground: RocketmqGround, findings: Findings): Promise<void> {
  const master = await ground.master('set-a');
  await master.kill();
  await eventually('set-a has a new master', async () => (await ground.master('set-a')) !== master);
  await ground.repair();
  await ground.whole();
  findings.expect((await ground.master('set-a')) !== master, 'the old master has taken over again');
}

export const ROTATION_ROWS: readonly Row[] = [
  {
    name: 'rotation',
    what: 'a rotation moves each master out of its IDC and back, under producers in both',
    at: 'pollux',
    run: rotate,
  },
  {
    name: 'closed-master',
    what: 'a master that a move has left closed opens by itself, and restarts as a slave',
    at: 'pollux',
    run: async (ground, findings) => {
      await copiedTopics(ground);
      await opensByItself(ground, findings);
      await restartsAsSlave(ground, findings);
    },
  },
];
