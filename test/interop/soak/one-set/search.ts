/** Plays a seed's episodes on one set under all kinds of clients, and waits until the consumers have finished. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type SeededRandom, seededRandom } from '../../../../src/core/primitives/seeded-random.ts';
import { eventually } from '../../../support/eventually.ts';
import type { Cut } from '../../../support/sites.ts';
import type { Progress } from '../../progress.ts';
import { insist } from '../actions.ts';
import type { Inject, Injected } from '../faults/targets.ts';
import { startObserver } from '../observer.ts';
import { playFault } from '../play.ts';
import { messageOf } from '../recorder.ts';
import { awaitTier } from '../scene.ts';
import { ACTIONS, moveMaster, restart, suspectSlave, updateTopic } from './actions.ts';
import { Clients } from './clients.ts';
import { FAULTS } from './faults.ts';
import type { OneSetGround } from './ground.ts';
import { beginningsOf, certainViolations, OVERDUE_MS, unhandled } from './judge.ts';
import { SET, STANDING_GROUPS, TOPIC_QUEUES } from './layout.ts';
import { closeRetiredGroups, expireFiles, readBack, readDeadLetters, recover } from './maintenance.ts';
import { nameOf, type OneSetEpisode, type OnShortage, oneSetEpisodesOf } from './plan.ts';
import { breachesOf, headlineOf } from './report.ts';
import { masterBroker, type OneSetScene, setDetail, slaveBrokers } from './scene.ts';

const STATUS_PAUSE_MS = 500;
const TARGET_WITHIN_MS = 5_000;
/** A slave then needs up to a second for a large message, so a fault can hit the middle of one. It still keeps up. */
const BULK_KILOBITS = { least: 10_000, most: 20_000 };
/** A new master repeats the delayed and timer messages of about the last ten seconds, which would end the quiet. */
const QUIET = { idleMs: 8_000, longestWaitMs: 30_000 };
/** A slave that has been slow several times stays out of the sync state set for 160 s. */
const STUCK_AFTER_MS = 200_000;
/** With its default periods, the old client can need 80 s for a new route, a heartbeat and a rebalance. */
const DRAIN = { pauseMs: 1_000, leastMs: 90_000 };

/** Waits until the master's log has stopped growing. A transaction or a retry that never ends can prevent that. */
async function awaitIdleLog(scene: OneSetScene): Promise<void> {
  const { recorder } = scene;
  const deadlineMs = recorder.now() + QUIET.longestWaitMs;
  let last = { logEnd: '', sinceMs: recorder.now() };
  while (recorder.now() < Math.min(deadlineMs, last.sinceMs + QUIET.idleMs)) {
    const { brokers } = await setDetail(scene);
    const logEnd = brokers.find(({ role }) => role === 'master')?.heartbeat?.maxOffset ?? '';
    if (logEnd !== last.logEnd) last = { logEnd, sinceMs: recorder.now() };
    await sleep(STATUS_PAUSE_MS);
  }
}

async function setOnShortage(scene: OneSetScene, onShortage: OnShortage): Promise<void> {
  if ((await setDetail(scene)).controlled?.onShortage === onShortage) return;
  await insist(scene, `broker-set set ${SET} --on-shortage ${onShortage}`, (admin) =>
    admin.call('brokerSetChange', { parameters: { brokerSet: SET }, body: { onShortage } }),
  );
}

async function startBulk(scene: OneSetScene, random: SeededRandom): Promise<Cut[]> {
  const kilobits = random.integer(BULK_KILOBITS.least, BULK_KILOBITS.most);
  scene.recorder.note(`bulk traffic, with lines of ${kilobits} kbit/s to the slaves`);
  await scene.clients.setTraffic('bulk');
  return Promise.all(slaveBrokers(scene).map(({ name }) => scene.ground.sites.narrow(name, kilobits)));
}

/** A second fault at the master finds no target until the first one has led to an election, and then hits the successor. */
async function injectSoon(
  scene: OneSetScene,
  inject: Inject<OneSetScene>,
  random: SeededRandom,
): Promise<Injected | null> {
  const deadlineMs = scene.recorder.now() + TARGET_WITHIN_MS;
  for (;;) {
    const injected = await inject(scene, random);
    if (injected !== null || scene.recorder.now() > deadlineMs) return injected;
    await sleep(STATUS_PAUSE_MS);
  }
}

/**
 * A burst follows each fault at once, so that a master has unconfirmed messages also in a quiet period. Bulk traffic ends with the
 * first fault, because a master without slaves would take more than they can copy in a minute.
 */
const withBurst =
  (inject: Inject<OneSetScene>): Inject<OneSetScene> =>
  async (scene, random) => {
    const injected = await injectSoon(scene, inject, random);
    if (injected === null) return null;
    if (scene.clients.traffic === 'bulk') await scene.clients.setTraffic('steady');
    const burst = scene.clients.burst();
    return { ...injected, repair: () => Promise.all([injected.repair(), burst]) };
  };

async function playFaults(
  scene: OneSetScene,
  { traffic, faults }: OneSetEpisode,
  random: SeededRandom,
): Promise<void> {
  const lines = traffic === 'bulk' ? await startBulk(scene, random) : [];
  await Promise.all(faults.map((fault) => playFault(scene, withBurst(FAULTS[fault.name]), fault)));
  for (const line of lines) await line.heal();
}

async function playEpisode(scene: OneSetScene, episode: OneSetEpisode): Promise<void> {
  const { clients } = scene;
  const random = seededRandom(episode.seed);
  if (episode.traffic === 'quiet') await clients.setTraffic('quiet');
  await setOnShortage(scene, episode.onShortage);
  const followUp = episode.action === 'none' ? null : await ACTIONS[episode.action](scene, random);
  if (episode.traffic === 'quiet') await awaitIdleLog(scene);
  const firstMaster = masterBroker(scene);
  await playFaults(scene, episode, random);
  await recover(scene);
  await followUp?.();
  const suspect = suspectSlave(scene, firstMaster, random);
  scene.faultyHosts.clear();
  if (episode.restart !== 'none') await restart(scene, episode.restart, suspect);
  await clients.setTraffic('steady');
  await recover(scene);
  if (episode.move !== 'none') {
    await moveMaster(scene, episode.move, suspect);
    await recover(scene);
  }
  await readBack(scene);
  expireFiles(scene);
  await closeRetiredGroups(scene);
}

async function startClients(scene: OneSetScene, seed: number): Promise<void> {
  const { clients, ground } = scene;
  await awaitTier(scene, () => null);
  for (const [topic, queues] of Object.entries(TOPIC_QUEUES)) await updateTopic(scene, topic, queues);
  await clients.startProducers(seed);
  for (const group of STANDING_GROUPS) await clients.join(group);
  await clients.startOldClient('idc-b', seed);
  for (const { name, address } of ground.rocketmq.brokers)
    await eventually(`${name} has the topics`, async () => {
      const topics = await clients.topicsAt(address);
      return Object.keys(TOPIC_QUEUES).every((topic) => topic in topics);
    });
  await recover(scene);
}

/** Stops the producers, and waits until each message has been handled or is overdue. */
async function drain(scene: OneSetScene): Promise<void> {
  const { clients, ledger, recorder } = scene;
  // A new group is owed nothing before its first message, so one that never begins would pass unnoticed.
  for (const group of clients.running)
    await eventually(`${group.name} gets a message`, () => beginningsOf(ledger, group).size > 0);
  await clients.setTraffic('quiet');
  recorder.note('the producers stop, and the consumers finish');
  const leastUntilMs = recorder.now() + DRAIN.leastMs;
  const isAwaited = (lastTraceMs: number): boolean =>
    recorder.now() < Math.max(leastUntilMs, lastTraceMs + OVERDUE_MS);
  const deadlineMs = recorder.now() + 2 * OVERDUE_MS;
  do {
    await sleep(DRAIN.pauseMs);
    await eventually('the dead letters can be read', () => readDeadLetters(scene).then(() => true));
  } while (unhandled(ledger).some(({ atMs }) => isAwaited(atMs)) && recorder.now() < deadlineMs);
}

/** Returns a function that prints each new breach, so that nobody waits an hour for a run that has already failed. */
function breachAnnouncer({ ledger, recorder }: OneSetScene, progress: Progress): () => void {
  const announced = new Set<string>();
  return () => {
    const overdue = unhandled(ledger).filter(({ atMs }) => atMs < recorder.now() - OVERDUE_MS);
    for (const breach of breachesOf(ledger, [...overdue, ...certainViolations(ledger)])) {
      if (!announced.has(breach.name)) progress(`breach: ${headlineOf(breach)}`);
      announced.add(breach.name);
    }
  };
}

/** Fills the ledger and the recorder's timeline. */
export async function search(
  ground: OneSetGround,
  { seed, minutes }: { readonly seed: number; readonly minutes: number },
  { recorder, ledger }: Pick<OneSetScene, 'recorder' | 'ledger'>,
  progress: Progress,
): Promise<void> {
  const scene: OneSetScene = {
    ground,
    recorder,
    ledger,
    observer: await startObserver(ground.tier, recorder, STATUS_PAUSE_MS),
    clients: new Clients(ground.rocketmq, recorder, ledger),
    longLivedNode: null,
    faultyHosts: new Set(),
    stuckAfterMs: STUCK_AFTER_MS,
  };
  const episodes = oneSetEpisodesOf(seed);
  const announceBreaches = breachAnnouncer(scene, progress);
  try {
    await startClients(scene, seed);
    while (recorder.now() < minutes * 60_000) {
      const episode = episodes.next().value;
      const name = `episode ${ledger.episodes.length + 1} (${nameOf(episode)})`;
      ledger.episodes.push({ fromMs: recorder.now(), name });
      recorder.note(name);
      await playEpisode(scene, episode);
      announceBreaches();
    }
    await drain(scene);
  } catch (error) {
    recorder.timeline.stuck.push({ atMs: recorder.now(), text: messageOf(error) });
  }
  recorder.timeline.endMs = recorder.now();
  await recorder.close();
  await scene.clients.old.end();
}
