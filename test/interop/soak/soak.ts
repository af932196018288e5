/** Plays a seed's episodes under the witnesses' traffic, reads everything back, and returns the timeline. */
import { setTimeout as sleep } from 'node:timers/promises';
import { seededRandom } from '../../../src/core/primitives/seeded-random.ts';
import { WAIT_LIMIT_MS } from '../../support/eventually.ts';
import type { Progress } from '../progress.ts';
import { ACTIONS } from './actions.ts';
import { FAULTS } from './faults/catalogue.ts';
import type { SoakGround } from './ground.ts';
import { brokenRules, lostWrites } from './judge/judge.ts';
import { startObserver } from './observer.ts';
import { type Episode, episodesOf, type PlannedFault } from './plan.ts';
import { messageOf, Recorder } from './recorder.ts';
import { awaitTier, pick, runningProcedure, type Scene } from './scene.ts';
import { seconds, type Timeline } from './timeline.ts';
import { startGatewayWitness } from './witnesses/gateway.ts';
import { startRedisWitnesses } from './witnesses/redis.ts';
import { startRocketmqWitnesses } from './witnesses/rocketmq.ts';
import type { Witnesses } from './witnesses/witnesses.ts';

/** The time for which an action runs before the operator's next step, if no fault takes longer. */
const ACTION_RUNS_MS = 3_000;
const READ_BACK_PAUSE_MS = 3_000;

async function playFault(scene: Scene, { name, afterMs, forMs, seed }: PlannedFault): Promise<void> {
  const { recorder } = scene;
  await sleep(afterMs);
  const fromMs = recorder.now();
  const injected = await FAULTS[name](scene, seededRandom(seed));
  if (injected === null) return recorder.note(`no server is left for the fault ${name}`);
  const { repair, ...fault } = injected;
  recorder.note(`fault: ${fault.what}`);
  await sleep(forMs);
  const repairMs = recorder.now();
  await repair();
  recorder.note(`repaired: ${fault.what}`);
  recorder.timeline.faults.push({ ...fault, fromMs, repairMs, untilMs: recorder.now() });
}

async function playEpisode(scene: Scene, { action, faults }: Episode): Promise<void> {
  const followUp = action === null ? null : await ACTIONS[action.name](scene, seededRandom(action.seed));
  await Promise.all([sleep(ACTION_RUNS_MS), ...faults.map((fault) => playFault(scene, fault))]);
  scene.faultyHosts.clear();
  await followUp?.();
}

function unhealthyPart({ observer, ground }: Scene): string | null {
  const { status, sets } = observer.view();
  const dead = ground.tier.nodes.find((node) => !node.isRunning());
  if (dead !== undefined) throw new Error(`${dead.name} has ended by itself`);
  const node = status.nodes.find(({ health }) => health?.state !== 'up');
  if (node !== undefined) return `${node.name} stays ${node.health?.state}`;
  const server = status.servers?.find(({ state, role }) => state !== 'up' || role === 'outside');
  if (server !== undefined) return `${server.id} of ${server.group} stays ${server.state}, ${server.role}`;
  const set = sets.find(({ controlled, brokers }) => controlled?.syncStateSet.length !== brokers);
  if (set !== undefined) return `a broker of ${set.name} stays out of sync`;
  return status.health?.level === 'critical'
    ? `the status stays critical: ${status.health.reasons.join('; ')}`
    : null;
}

/** Waits until no procedure runs, everything is up and in sync, and every witness writes again. */
function awaitRecovery(scene: Scene, witnesses: readonly Witnesses[]): Promise<void> {
  const { recorder } = scene;
  const sinceMs = recorder.now();
  const failingWitness = (): string | null => {
    for (const name of witnesses.flatMap(({ names }) => names)) {
      const last = recorder.timeline.writes.findLast(({ witness }) => witness === name);
      if (last === undefined || last.atMs < sinceMs) return `${name} gets no answer`;
      if (last.outcome !== 'acknowledged') return `${name} gets no acknowledgement: ${last.error}`;
    }
    return null;
  };
  return awaitTier(scene, () => runningProcedure(scene) ?? unhealthyPart(scene) ?? failingWitness());
}

/** A committed transaction or a leased message becomes visible only later, so the reading is repeated while one is missing. */
async function readBack(timeline: Timeline, witnesses: readonly Witnesses[]): Promise<void> {
  const deadlineMs = performance.now() + WAIT_LIMIT_MS;
  do {
    await sleep(READ_BACK_PAUSE_MS);
    const found = await Promise.all(witnesses.map((kind) => kind.readBack()));
    timeline.readBack = Object.fromEntries(found.flatMap((numbers) => Object.entries(numbers)));
  } while (lostWrites(timeline).length > 0 && performance.now() < deadlineMs);
}

/** Returns a function that prints each new breach, so that nobody waits an hour for a run that has already failed. */
function breachAnnouncer(recorder: Recorder, progress: Progress): () => void {
  const announced = new Set<string>();
  return () => {
    for (const { rule, fromMs, text } of brokenRules({ ...recorder.timeline, endMs: recorder.now() })) {
      const line = `breach of ${rule} at ${seconds(fromMs)}: ${text}`;
      if (!announced.has(line)) progress(line);
      announced.add(line);
    }
  };
}

export async function soak(
  ground: SoakGround,
  { seed, minutes }: { readonly seed: number; readonly minutes: number },
  progress: Progress,
): Promise<Timeline> {
  const recorder = new Recorder(progress);
  ground.pager.onCall = (call) => recorder.timeline.calls.push({ ...call, atMs: recorder.now() });
  try {
    const observer = await startObserver(ground.tier, ground.heaps, recorder);
    const witnesses = [
      startRedisWitnesses(ground, recorder, observer),
      startGatewayWitness(ground, recorder),
      await startRocketmqWitnesses(ground, recorder),
    ];
    const longLivedNode = pick(seededRandom(seed), ground.tier.nodes).name;
    const scene = { ground, recorder, observer, longLivedNode, faultyHosts: new Set<string>() };
    const episodes = episodesOf(seed);
    const announceBreaches = breachAnnouncer(recorder, progress);
    try {
      await awaitRecovery(scene, witnesses);
      while (recorder.now() < minutes * 60_000) {
        await playEpisode(scene, episodes.next().value);
        await awaitRecovery(scene, witnesses);
        recorder.note('recovered');
        announceBreaches();
      }
    } catch (error) {
      recorder.timeline.stuck.push({ atMs: recorder.now(), text: messageOf(error) });
    }
    // The witnesses write on, but only what is recorded by now is judged.
    const timeline = structuredClone(recorder.timeline);
    timeline.endMs = recorder.now();
    await readBack(timeline, witnesses).catch((error: unknown) =>
      progress(`the read-back failed: ${messageOf(error)}`),
    );
    return timeline;
  } finally {
    recorder.close();
  }
}
