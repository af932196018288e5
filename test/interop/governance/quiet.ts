/** Ordinary traffic under the default bounds of class S1, with everything that happens in an ordinary week. */
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../../support/eventually.ts';
import { taken } from '../../support/ground.ts';
import type { Progress } from '../progress.ts';
import { Application } from './application.ts';
import { nobodyElseHears, probesAreGreen, settles, startAll } from './checks.ts';
import type { Ground } from './ground.ts';
import type { Check } from './results.ts';

/** The shortest run in which the steps do not overlap. */
export const LEAST_QUIET_MINUTES = 4;
const ROLLOUT_DOWN_MS = 5_000;
const PARKED_FROM_EACH_IDC = 50;
/** A paused RocketMQ consumer still has its long polls open, and commits its offsets every 5 s. */
const PARKING_MS = 20_000;
const NEW_MASTER_SAMPLED_MS = 45_000;

/** Leaves a paused application with a known backlog, after its consumers have handled other messages. */
async function park(application: Application): Promise<void> {
  application.stopProducing();
  await application.pause();
  await sleep(PARKING_MS);
  await application.burst(PARKED_FROM_EACH_IDC);
}

/** Every answer from the kill until the new master is sampled has to show the parked backlog exactly. */
async function failOver({ admin }: Ground, parked: Application): Promise<Check> {
  const { kind, cluster, killMaster } = parked.brokers;
  const query = { cluster, topic: parked.name, consumerGroup: parked.name };
  const wrong = new Set<string>();
  const [restart, isSampled] = await Promise.all([
    killMaster(),
    eventually(
      'the new master is sampled',
      async () => {
        const answer = await admin.call('flowGet', { query });
        if (!answer.ok) wrong.add(JSON.stringify(answer.failure));
        const { backlog, cause, queues } = taken(answer, 'the flow');
        if (backlog !== parked.backlog() || cause !== 'paused')
          wrong.add(`the tier says ${backlog} (${cause}), and the clients count ${parked.backlog()}`);
        return queues.every(({ idc }) => idc === 'idc-b');
      },
      NEW_MASTER_SAMPLED_MS,
    ).catch(() => false),
  ]);
  if (!isSampled) wrong.add('the new master was not sampled');
  await restart();
  return {
    what: `${kind}: a backlog of ${parked.backlog()} is exact throughout a failover`,
    wrong: [...wrong],
  };
}

export async function tryQuiet(ground: Ground, minutes: number, progress: Progress): Promise<Check[]> {
  const applicationsOf = (title: string): readonly Application[] =>
    ground.brokers.map((brokers) => new Application(ground, brokers, title, { class: 'S1' }));
  const deployed = applicationsOf('deployed');
  const paused = applicationsOf('paused');
  const parked = applicationsOf('parked');
  const busy = [...applicationsOf('steady'), ...deployed, ...paused];
  const checks: Check[] = [];
  const rollOut = () => Promise.all(deployed.map((one) => one.rollOut(ROLLOUT_DOWN_MS)));
  const steps: readonly (readonly [share: number, what: string, run: () => Promise<unknown>])[] = [
    [0, 'parking a backlog', () => Promise.all(parked.map(park))],
    [0.1, 'a pause', () => Promise.all(paused.map((one) => one.pause()))],
    [0.15, 'a rollout', rollOut],
    [0.38, 'the end of the pause', () => Promise.all(paused.map((one) => one.resume()))],
    [
      0.45,
      'a failover of each kind',
      async () => checks.push(...(await Promise.all(parked.map((one) => failOver(ground, one))))),
    ],
    [0.65, 'an election', ground.elect],
    [0.7, 'a rollout', rollOut],
    [1, 'the end', async () => undefined],
  ];
  try {
    await startAll(ground, [...busy, ...parked], progress);
    const beganMs = performance.now();
    for (const [share, what, run] of steps) {
      await sleep(Math.max(0, beganMs + share * minutes * 60_000 - performance.now()));
      const handled = busy.reduce((sum, one) => sum + one.handled(), 0);
      const alerts = nobodyElseHears(ground, new Map()).wrong.length;
      progress(`${what} (so far ${handled} messages, ${alerts} false alerts)`);
      await run();
    }
    const keepsUp = await settles('all traffic flows at the end', async () => {
      const flows = await Promise.all(busy.map((one) => one.flow()));
      return flows
        .filter((flow) => flow?.cause !== 'none' || !flow.consumedPerSecond)
        .map((flow) => JSON.stringify(flow));
    });
    return [...checks, keepsUp, await probesAreGreen(ground), nobodyElseHears(ground, new Map())];
  } finally {
    for (const application of [...busy, ...parked]) application.stopProducing();
  }
}
