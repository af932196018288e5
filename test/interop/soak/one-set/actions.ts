/** What operators and applications do before a fault, and the restarts and moves that follow a recovery. */
import type { SeededRandom } from '../../../../src/core/primitives/seeded-random.ts';
import { eventually } from '../../../support/eventually.ts';
import { IDCS } from '../../../support/ground.ts';
import type { Broker } from '../../rocketmq/broker.ts';
import { CLUSTER } from '../../rocketmq/ground.ts';
import { type Action, attempt, ACTIONS as SOAK_ACTIONS } from '../actions.ts';
import { pick } from '../scene.ts';
import { unhandled } from './judge.ts';
import {
  MAIN_TOPIC,
  OLD_CLIENT_GROUP,
  SCRATCH_GROUP,
  SCRATCH_TOPIC,
  SET,
  STANDING_GROUPS,
  TOPIC_QUEUES,
} from './layout.ts';
import { isAcknowledged } from './ledger.ts';
import {
  insistOnMqadmin,
  masterBroker,
  mqadmin,
  type OneSetScene,
  setDetail,
  slaveBrokers,
} from './scene.ts';

const MOST_NEW_GROUPS = 2;
const REWIND = { leastMs: 2_000, mostMs: 8_000, longestMs: 60_000 };

export const updateTopic = (scene: OneSetScene, topic: string, read: number, write = read): Promise<void> =>
  insistOnMqadmin(scene, 'updateTopic', '-c', CLUSTER, '-t', topic, '-r', String(read), '-w', String(write));

/** Sends until every queue of the scratch topic has a message that was sent after this call. */
async function fillScratchQueues({ clients, ledger }: OneSetScene): Promise<void> {
  const earlier = ledger.sends.length;
  await eventually(`each queue of ${SCRATCH_TOPIC} has a new message`, async () => {
    await clients.burst();
    await clients.collect();
    const sends = ledger.sends
      .slice(earlier)
      .filter((send) => send.topic === SCRATCH_TOPIC && isAcknowledged(send));
    return new Set(sends.map(({ position }) => position?.queue)).size === TOPIC_QUEUES[SCRATCH_TOPIC];
  });
}

/** The operator waits for the slaves, because a failover may undo a change of topics that they have not copied. */
async function deleteScratch(scene: OneSetScene): Promise<void> {
  const { clients, ledger, recorder } = scene;
  const hasTopic = async ({ address }: Broker) => SCRATCH_TOPIC in (await clients.topicsAt(address));
  await insistOnMqadmin(scene, 'deleteTopic', '-c', CLUSTER, '-t', SCRATCH_TOPIC);
  ledger.deletions.push({ topic: SCRATCH_TOPIC, atMs: recorder.now() });
  await eventually(`every broker drops ${SCRATCH_TOPIC}`, async () => {
    const brokers = [masterBroker(scene), ...slaveBrokers(scene)];
    return !(await Promise.all(brokers.map(hasTopic))).includes(true);
  });
}

/** The application stops meanwhile, because a running consumer would keep its position in the deleted queues. */
const topicRecreated: Action<OneSetScene> = async (scene) => {
  const { clients } = scene;
  await clients.setScratch('closed');
  await clients.leave(SCRATCH_GROUP);
  await clients.collect();
  await deleteScratch(scene);
  await updateTopic(scene, SCRATCH_TOPIC, TOPIC_QUEUES[SCRATCH_TOPIC]);
  await clients.setScratch('open');
  await fillScratchQueues(scene);
  // The group returns only after the fault, so that it reads from the next master.
  return () => clients.join(SCRATCH_GROUP);
};

/** The read queues return after the episode, so a resize excuses no message. */
const topicResized: Action<OneSetScene> = async (scene, random) => {
  const most = TOPIC_QUEUES[MAIN_TOPIC];
  const count = random.integer(1, most + 1);
  await updateTopic(scene, MAIN_TOPIC, count);
  return () => updateTopic(scene, MAIN_TOPIC, most, count);
};

/** The time lies before the group's oldest unhandled message, so a rewind skips nothing and excuses nothing. */
const groupRewound: Action<OneSetScene> = async (scene, random) => {
  const { recorder, ledger } = scene;
  const { name, topic } = pick(random, STANDING_GROUPS);
  const waiting = unhandled(ledger).filter(({ where }) => where === name);
  const oldestMs = waiting.reduce((least, { send }) => Math.min(least, send.fromMs), recorder.now());
  const backMs = recorder.now() - oldestMs + random.integer(REWIND.leastMs, REWIND.mostMs);
  if (backMs > REWIND.longestMs) return null;
  await mqadmin(scene, 'resetOffsetByTime', '-g', name, '-t', topic, '-s', String(Date.now() - backMs));
  return null;
};

/** The group collects a backlog during the fault, and then resumes at the offsets that the master has. */
const groupStopped: Action<OneSetScene> = async ({ clients, recorder }, random) => {
  const group = pick(random, STANDING_GROUPS);
  recorder.note(`the consumers of ${group.name} stop`);
  await clients.leave(group);
  return () => clients.join(group);
};

/** The oldest of these groups retires, to save processor time. */
const groupBegins: Action<OneSetScene> = async ({ clients, ledger, recorder }, random) => {
  const newGroups = ledger.groups.filter((group) => group.start === 'last' && group !== OLD_CLIENT_GROUP);
  const retiring = newGroups.at(-MOST_NEW_GROUPS);
  if (retiring !== undefined) ledger.retirements[retiring.name] = recorder.now();
  const style = pick(random, ['push', 'push', 'pop', 'pull'] as const);
  const idcs = pick(random, [IDCS, IDCS, ['idc-a'], ['idc-b']] as const);
  const name = `new-${newGroups.length + 1}-${style}`;
  recorder.note(`the group ${name} begins in ${idcs.join(' and ')}`);
  await clients.join({ name, topic: MAIN_TOPIC, style, start: 'last', idcs });
  return null;
};

export const ACTIONS = {
  topicRecreated,
  topicResized,
  groupRewound,
  groupStopped,
  groupBegins,
  election: SOAK_ACTIONS.election,
  evacuation: SOAK_ACTIONS.evacuation,
  nodeRestart: SOAK_ACTIONS.nodeRestart,
} satisfies Record<string, Action<OneSetScene>>;
export type ActionName = keyof typeof ACTIONS;

/** `suspectSlave` chooses the slave. */
export type Restart = 'slave' | 'master' | 'all';
export type Move = 'elect' | 'mqadmin';

/** The slave that the episode has most likely left with a fault: the former master, or else one that a fault has hit. */
export function suspectSlave(scene: OneSetScene, formerMaster: Broker, random: SeededRandom): Broker {
  const slaves = slaveBrokers(scene);
  if (slaves.includes(formerMaster)) return formerMaster;
  const hit = slaves.filter(({ name }) => scene.faultyHosts.has(name));
  return pick(random, hit.length > 0 ? hit : slaves);
}

/** Stops brokers in good order. Each stop leaves a copy of the store, which a later fault can put back. */
export async function restart(scene: OneSetScene, which: Restart, slave: Broker): Promise<void> {
  const { ground, recorder } = scene;
  const brokers = { slave: [slave], master: [masterBroker(scene)], all: ground.rocketmq.brokers }[which];
  recorder.note(`operator: restart ${brokers.map(({ name }) => name).join(', ')}`);
  await Promise.all(brokers.map((broker) => broker.stop()));
  for (const broker of brokers) await ground.disks.copy(broker, recorder.now());
  await Promise.all(brokers.map((broker) => broker.start()));
}

/** `pollux broker-set elect` first waits until the slave has the master's topics and offsets, and `mqadmin` does not. */
export async function moveMaster(scene: OneSetScene, how: Move, broker: Broker): Promise<void> {
  const to = (await setDetail(scene)).brokers.find(({ address }) => address === broker.address)?.id;
  if (to === undefined || to === null) throw new Error(`${broker.name} has no id`);
  if (how === 'elect') {
    await attempt(scene, `broker-set elect ${SET} --to ${to} (${broker.name})`, (admin) =>
      admin.call('brokerSetElect', { parameters: { brokerSet: SET }, body: { to } }),
    );
    return;
  }
  const { controller } = await scene.ground.rocketmq.leading();
  await mqadmin(scene, 'electMaster', '-a', controller, '-c', CLUSTER, '-bn', SET, '-b', String(to));
}
