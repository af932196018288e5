/** What the run does between two faults: it waits for the set, reads the master back, and lets old files expire. */
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../../../support/eventually.ts';
import { taken } from '../../../support/ground.ts';
import { CLUSTER } from '../../rocketmq/ground.ts';
import { adminOf } from '../actions.ts';
import { awaitRecovery } from '../play.ts';
import { updateTopic } from './actions.ts';
import { WITNESSES } from './clients.ts';
import { missingIn, OVERDUE_MS, unhandled } from './judge.ts';
import { LOG_FILE_BYTES, SET, TOPIC_QUEUES } from './layout.ts';
import { isAcknowledged, type ReadBack } from './ledger.ts';
import { insistOnMqadmin, masterBroker, type OneSetScene, setDetail } from './scene.ts';

/** The brokers' own records of a message, such as a POP checkpoint or a retry, follow it in the log. */
const RETENTION = { leastMs: 60_000, marginMs: 15_000 };
/** The files of an unhandled message stay this long, because several episodes in a row can keep the old client from reading. */
const KEPT_UNHANDLED_MS = 3 * OVERDUE_MS;
/** A new master has this long to add the end of its log to its consume queues. */
const SECOND_READING_AFTER_MS = 3_000;
const LATEST_ELECTIONS = 50;

/** A broker that has returned without its identity leaves its former id behind. The alert `brokerDown` names this command. */
async function removeFormerIds(scene: OneSetScene): Promise<void> {
  const { rocketmq } = scene.ground;
  const { brokers } = await eventually('every broker has registered', async () => {
    const detail = await setDetail(scene);
    const isHeard = (address: string): boolean =>
      detail.brokers.some(
        (broker) => broker.address === address && broker.heard.some(({ closed }) => !closed),
      );
    return rocketmq.brokers.every(({ address }) => isHeard(address)) && detail;
  });
  for (const { id } of brokers.filter(({ address }) => address === '')) {
    const { controller } = await rocketmq.leading();
    await insistOnMqadmin(
      scene,
      'cleanBrokerMetadata',
      '-a',
      controller,
      '-c',
      CLUSTER,
      '-bn',
      SET,
      '-b',
      String(id),
    );
  }
}

/** Waits until all brokers are in sync, and the producers get `SEND_OK` unless they are quiet. */
export async function recover(scene: OneSetScene): Promise<void> {
  await removeFormerIds(scene);
  await awaitRecovery(scene, scene.clients.traffic === 'quiet' ? [] : WITNESSES);
}

/** A failover may undo a resize that the slaves have not copied. The operator then repeats it. */
export async function restoreTopics(scene: OneSetScene): Promise<void> {
  const counts = await eventually('the master lists its topics', () =>
    scene.clients.topicsAt(masterBroker(scene).address),
  );
  for (const [topic, queues] of Object.entries(TOPIC_QUEUES))
    if (counts[topic] !== queues) await updateTopic(scene, topic, queues);
}

/** Adds the master's dead letters to the ledger. */
export async function readDeadLetters(scene: OneSetScene): Promise<void> {
  const { clients, ledger } = scene;
  const { address, place } = masterBroker(scene);
  const topics = await clients.topicsAt(address);
  for (const { name } of clients.running) {
    const topic = `%DLQ%${name}`;
    const ids = await clients.read(place.idc, address, topic, topics[topic] ?? 0);
    ledger.deadLetters[name] = [...new Set([...(ledger.deadLetters[name] ?? []), ...ids])];
  }
}

/** Null if the set has had an election meanwhile. */
async function readMaster(scene: OneSetScene): Promise<ReadBack | null> {
  const before = await setDetail(scene);
  const { name, address, place } = masterBroker(scene);
  if (before.master?.address !== address) return null;
  const fromMs = scene.recorder.now();
  const ofTopics = Object.entries(TOPIC_QUEUES).map(([topic, queues]) =>
    scene.clients.read(place.idc, address, topic, queues),
  );
  const ids = (await Promise.all(ofTopics)).flat();
  await readDeadLetters(scene);
  const after = await setDetail(scene);
  return after.controlled?.masterEpoch === before.controlled?.masterEpoch
    ? { fromMs, broker: name, ids }
    : null;
}

async function readHistory(scene: OneSetScene): Promise<void> {
  const { elections } = scene.ledger;
  const query = { brokerSet: SET, limit: String(LATEST_ELECTIONS) };
  const { records } = await eventually('the leader shows the history', async () =>
    taken(await adminOf(scene).call('brokerSetHistory', { query }), 'the history'),
  );
  const latest = records
    .filter(({ to }) => to !== null)
    .map(({ wallMs, masterEpoch, reason, loss, predictedLossBytes }) => ({
      atMs: scene.recorder.timeOf(wallMs),
      masterEpoch,
      reason,
      saysNothingLost: loss === 'none' || predictedLossBytes === '0',
    }));
  // The tier may correct a record later.
  const older = elections.filter((known) =>
    latest.every(({ masterEpoch }) => masterEpoch !== known.masterEpoch),
  );
  elections.splice(0, elections.length, ...older, ...latest.toReversed());
}

/** The running groups are ahead of most faults in a broker's store. This reading shows what a group with a backlog would get. */
export async function readBack(scene: OneSetScene): Promise<void> {
  const { ledger } = scene;
  const read = (): Promise<ReadBack> =>
    eventually('the master can be read', async () => {
      await restoreTopics(scene);
      return readMaster(scene);
    });
  let reading = await read();
  if (missingIn(ledger)(reading).length > 0) {
    await sleep(SECOND_READING_AFTER_MS);
    reading = await read();
  }
  ledger.readBacks.push(reading);
  await readHistory(scene);
}

/** Files expire only well before the oldest message that a group still waits for, so an expiry excuses no handler. */
export function expireFiles({ ground, ledger, recorder }: OneSetScene): void {
  const nowMs = recorder.now();
  const horizonMs = unhandled(ledger)
    .filter(({ atMs }) => atMs > nowMs - KEPT_UNHANDLED_MS)
    .reduce(
      (least, { send }) => Math.min(least, send.fromMs - RETENTION.marginMs),
      nowMs - RETENTION.leastMs,
    );
  const firstKept = ledger.sends
    .filter((send) => isAcknowledged(send) && send.atMs >= horizonMs)
    .reduce((least, { position }) => Math.min(least, position?.logOffset ?? least), Number.POSITIVE_INFINITY);
  if (!Number.isFinite(firstKept) || firstKept < LOG_FILE_BYTES) return;
  const belowLogOffset = firstKept - (firstKept % LOG_FILE_BYTES);
  ledger.expiries.push({ atMs: nowMs, belowLogOffset });
  for (const broker of ground.rocketmq.brokers) ground.disks.expire(broker, belowLogOffset);
}

/** Stops the consumers of each retired group that has got all that it is owed. */
export async function closeRetiredGroups({ clients, ledger }: OneSetScene): Promise<void> {
  const waiting = new Set(unhandled(ledger).map(({ where }) => where));
  for (const group of clients.running)
    if (group.name in ledger.retirements && !waiting.has(group.name)) await clients.leave(group);
}
