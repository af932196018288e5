/** Each broker builds a timer wheel of its own, and takes over only its master's positions. These rows make the wheels differ. */
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../../../../support/eventually.ts';
import { BROKER_PORT, type Broker } from '../../broker.ts';
import type { Settings } from '../../ground.ts';
import type { Handler } from './handler.ts';
import { type Batch, changeSetting, send, timerProgressMs, timerQueueOffset } from './requests.ts';
import type { Stage, StagedRow } from './stage.ts';

/** RocketMQ's default is 48 h. Half of this window has to outlast a slave's delay and a planned move. */
const ROLL_WINDOW_MS = 54_000;
/** A broker rolls a timer after the whole window if at least this time is left, and after half the window otherwise. */
const WHOLE_WINDOW_FROM_MS = (ROLL_WINDOW_MS * 4) / 3;
/** A broker rounds both a timer's time and its own clock down to a slot of one second. */
const TWO_SLOTS_MS = 2_000;
/** A slave that files a timer this much later than its master finds less than `WHOLE_WINDOW_FROM_MS` left. */
const SLAVE_DELAY_MS = 3_500;
/** The time for two failovers. It is shorter than the window, so that no such timer is rolled. */
const TWO_FAILOVERS_MS = 36_000;
/** The master updates its positions once a second, and the offset feed has two rounds a second. */
const PROGRESS_WITHIN_MS = 8_000;
const DELIVERY_WITHIN_MS = 20_000;
/** RocketMQ's slaves fetch the timers' positions from this port. */
const VIP_PORT = BROKER_PORT - 2;

export const TIMER_SETTINGS: Settings = {
  timerWheelEnable: true,
  timerFlushIntervalMs: 1_000,
  timerRollWindowSlot: ROLL_WINDOW_MS / 1_000,
};

async function awaitFiled(broker: Broker, offset: number): Promise<void> {
  await eventually(
    `${broker.name} has filed the timers before ${offset}`,
    async () => (await timerQueueOffset(broker)) >= offset,
  );
}

/** Without this check, a row that was too slow would pass although the former master has done the work. */
function checkBefore(deadlineMs: number, what: string): void {
  const lateMs = Date.now() + TWO_SLOTS_MS - deadlineMs;
  if (lateMs > 0) throw new Error(`the row shows nothing, because ${what} came ${lateMs} ms too late`);
}

/** Starts a handler, and returns it once it has a timer that is due after `dueMs`. Any earlier timer that it lacks then is lost. */
async function readPast(stage: Stage, master: Broker, topic: string, dueMs: number): Promise<Handler> {
  const later = { topic, name: 'later', count: 1, dueMs: Math.max(dueMs, Date.now()) + TWO_SLOTS_MS };
  await stage.awaitWrites(master);
  await send(master, later);
  const handler = await stage.startHandler({ topic });
  await handler.awaitAll(later, later.dueMs - Date.now() + DELIVERY_WITHIN_MS);
  await handler.readToEnd(master);
  handler.expectAll(later, 'timers that the last master has taken itself');
  return handler;
}

const timersOf = (topic: string, name: string, dueMs: number): Batch => ({
  topic,
  name,
  count: 10,
  dueMs,
  hasIds: true,
});

async function lateSlave(stage: Stage): Promise<void> {
  const { first, second } = stage;
  const topic = 'long-timers';
  await stage.createTopic(topic);
  const offsetBefore = await timerQueueOffset(first);
  // Both brokers file these timers half a window ahead, and the first master rolls them.
  const rolled = timersOf(topic, 'rolled', Date.now() + WHOLE_WINDOW_FROM_MS - 2 * TWO_SLOTS_MS);
  await send(first, rolled);
  await awaitFiled(second, offsetBefore + rolled.count);

  // This stands for an outage. It delays the slave's filing in the same way, but by a known time.
  await changeSetting(second, 'timerStopEnqueue', true);
  const sentMs = Date.now();
  const dueMs = sentMs + WHOLE_WINDOW_FROM_MS + TWO_SLOTS_MS;
  const late = timersOf(topic, 'late', dueMs);
  await send(first, late);
  await sleep(sentMs + SLAVE_DELAY_MS - Date.now());
  await changeSetting(second, 'timerStopEnqueue', false);
  await awaitFiled(second, offsetBefore + rolled.count + late.count);
  const slotOfSlaveMs = Date.now() + ROLL_WINDOW_MS / 2;
  await eventually(
    'the slave has passed its slot',
    async () => (await timerProgressMs(second)) > slotOfSlaveMs,
  );
  await awaitFiled(second, offsetBefore + 2 * rolled.count + late.count);

  await stage.elect(second);
  checkBefore(sentMs + ROLL_WINDOW_MS, 'the promotion');
  const handler = await readPast(stage, second, topic, dueMs);
  handler.expectAll(late, 'long timers that the new master had filed late');
  handler.expectOnce(late, 'long timers that the new master had filed late');
  handler.expectAll(rolled, 'long timers that the first master had rolled');
  handler.expectOnce(rolled, 'long timers that the first master had rolled');
}

async function blockedVipPort(stage: Stage): Promise<void> {
  const { first, second, ground } = stage;
  const topic = 'timers-behind-firewall';
  await stage.createTopic(topic);
  await ground.sites.cut(first.name, second.name, { port: VIP_PORT });
  const dueMs = Date.now() + TWO_SLOTS_MS;
  const delivered = timersOf(topic, 'delivered', dueMs);
  await send(first, delivered);
  await eventually('the master has passed the timers', async () => (await timerProgressMs(first)) > dueMs);
  const isKnown = async (): Promise<boolean> => (await timerProgressMs(second)) > dueMs;
  // The handler judges a slave that does not learn this.
  await eventually('the slave knows that', isKnown, PROGRESS_WITHIN_MS).catch(() => false);
  await stage.elect(second);
  const handler = await readPast(stage, second, topic, dueMs);
  handler.expectAll(delivered, 'timers that fell due before the move');
  handler.expectOnce(delivered, 'timers that fell due before the move');
}

async function truncatedTimers(stage: Stage): Promise<void> {
  const { first, second, ground } = stage;
  const topic = 'truncated-timers';
  await stage.createTopic(topic);
  const offsetBefore = await timerQueueOffset(first);
  const dueMs = Date.now() + TWO_FAILOVERS_MS;
  // With other sizes, the records of these timers cannot lead to the successor's timers by chance.
  const unreplicated = { ...timersOf(topic, 'unreplicated', dueMs), bodyBytes: 500 };
  const fresh = timersOf(topic, 'fresh', dueMs);
  await ground.sites.cut(first.name, second.name);
  // The logs part at a timer, whose place a plain message takes later. The master stores it, whether or not it confirms it in time.
  await send(first, { ...unreplicated, count: 1 }).catch(() => undefined);
  await stage.awaitMembers(1);
  await send(first, unreplicated);
  await awaitFiled(first, offsetBefore + 1 + unreplicated.count);

  await stage.isolateFirst();
  await eventually('the set has no master', async () => (await stage.detail()).master === null);
  await stage.elect(second, '--unsafe');
  await stage.awaitWrites(second);
  await send(second, fresh);
  await stage.repair();
  await awaitFiled(first, offsetBefore + fresh.count);
  await stage.elect(first);
  checkBefore(dueMs, "the first master's return");
  const handler = await readPast(stage, first, topic, dueMs);
  handler.expectAll(fresh, 'timers of the successor, at a master that has truncated its own');
}

export const timerRows = (release: 'newest' | 'oldest'): readonly StagedRow[] => [
  {
    name: `long-timers-${release}`,
    what: 'a promoted slave rolls the long timers that it had filed under an earlier slot than its master, and no others',
    run: lateSlave,
  },
  {
    name: `timers-behind-firewall-${release}`,
    what: "a promoted slave repeats no timer, although it could not reach its master's port 10909",
    run: blockedVipPort,
  },
  {
    name: `truncated-timers-${release}`,
    what: "a running master that an unsafe election has replaced delivers its successor's first timers when it returns",
    run: truncatedTimers,
  },
];
