/** Short faults that look like a lost host at first, and a host that is really lost. */
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../../../../support/eventually.ts';
import { type GroundPlanner, type RocketmqGround, SITES } from '../../ground.ts';
import { SET_OF_THREE } from '../../lost-idc/ground.ts';
import { polluxOf } from '../../near/ground.ts';
import type { Findings, Row } from '../../row.ts';

const ROUNDS = 5;
/** The kernel repeats what a loss has dropped within this time. */
const BETWEEN_FAULTS_MS = 2_500;
const DETECTION_MS = 3_000;

async function pauseProcess(pid: number, forMs: number): Promise<void> {
  process.kill(pid, 'SIGSTOP');
  await sleep(forMs);
  process.kill(pid, 'SIGCONT');
}

async function disturb(ground: RocketmqGround, findings: Findings): Promise<void> {
  const master = await ground.master('set-a');
  const { masterEpoch } = await ground.state('set-a');
  const faults: Readonly<Record<string, () => Promise<unknown>>> = {
    'a loss of 400 ms': async () => {
      const cut = await ground.sites.cut(master.host.name, SITES);
      const sinceMs = Date.now();
      // The command that ends the loss takes some time too.
      await sleep(380);
      await cut.heal();
      findings.progress(`the loss has lasted about ${Date.now() - sinceMs} ms`);
    },
    'a pause of the master for 2 s': () => pauseProcess(master.pid(), 2_000),
    'nodes that get a tenth of their time': () =>
      Promise.all(
        polluxOf(ground).nodes.map(async (node) => {
          for (let nth = 0; nth < 6; nth += 1) await pauseProcess(node.pid(), 450).then(() => sleep(50));
        }),
      ),
  };
  for (const [name, strike] of Object.entries(faults)) {
    for (let round = 0; round < ROUNDS; round += 1) await strike().then(() => sleep(BETWEEN_FAULTS_MS));
    const state = await eventually('a node answers', () => ground.state('set-a'));
    if (state.masterEpoch !== masterEpoch) throw new Error(`${name} has caused an election`);
  }
  // This shows that the quick detection was on.
  await sleep(2 * DETECTION_MS);
  await ground.sites.cut(master.host.name, SITES);
  const cutMs = Date.now();
  await eventually('the set has another master', async () => (await ground.master('set-a')) !== master);
  const tookMs = Date.now() - cutMs;
  findings.figure('a lost host was replaced after', tookMs, 'ms');
  findings.expect(tookMs < DETECTION_MS - 1_000, `a lost host was replaced only after ${tookMs} ms`);
}

const oneSet: GroundPlanner = () => ({ sets: [SET_OF_THREE] });

export const FALSE_ALARMS: Row = {
  name: 'false-alarms',
  what: 'a short loss, a paused master and stalling nodes cause no election, and a lost host does',
  at: 'pollux',
  alone: true,
  ground: oneSet,
  run: disturb,
};
