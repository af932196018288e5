/** A master that cannot create the next file of its log refuses every write, although its disk has room. */
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../../../../support/eventually.ts';
import type { Broker } from '../../broker.ts';
import { holdRedelivery } from './redeliveries.ts';
import { extentOf, send } from './requests.ts';
import { LOG_FILE_BYTES, LONG_DELAY, SET, type Stage, type StagedRow } from './stage.ts';
import { blockNextLogFile } from './store-files.ts';

/** The row has to fill the log within this time. */
const TIMER_MS = LONG_DELAY.seconds * 1_000;
/** A revive service needs up to 8 s to give a message up: it pauses between its scans, and each scan waits 4 s for more records. */
const FAULT_MS = 12_000;
/** The fillers are so large that a few of them fill the current file, and the one that the broker has created ahead. */
const FILLER_BYTES = LOG_FILE_BYTES / 4;

async function fillLog(master: Broker): Promise<void> {
  const filler = { topic: SET, name: 'filler', count: 1, bodyBytes: FILLER_BYTES };
  await eventually(`${master.name} refuses a send`, () =>
    send(master, filler).then(
      () => false,
      (error) => String(error).includes('create mapped file failed'),
    ),
  );
}

async function refuseRedeliveries(stage: Stage): Promise<void> {
  const { first: master } = stage;
  // The redelivery of a delayed message is delayed again, so the store changes its topic before it refuses it.
  const fetched = { topic: 'refused-pop', name: 'fetched', count: 3, delayLevel: 1 };
  await stage.createTopic(fetched.topic);
  await stage.createTopic('refused-timers');
  const releaseRedelivery = await holdRedelivery(master, fetched);

  const timers = { topic: 'refused-timers', name: 'timers', count: 3, dueMs: Date.now() + TIMER_MS };
  const delayed = { topic: timers.topic, name: 'delayed', count: 3, delayLevel: LONG_DELAY.level };
  await send(master, timers);
  await send(master, delayed);
  const endFault = blockNextLogFile(master, LOG_FILE_BYTES);
  try {
    await fillLog(master);
    const { maxOffset: delivered } = await extentOf(master, timers.topic);
    stage.findings.expect(
      delivered === 0,
      'messages fell due before the fault began, so the row has shown nothing',
    );
    await releaseRedelivery();
    await sleep(FAULT_MS);
  } finally {
    endFault();
  }

  const popping = await stage.startHandler({ topic: fetched.topic, style: 'pop' });
  const pushed = await stage.startHandler({ topic: timers.topic });
  await Promise.all([popping.awaitAll(fetched), pushed.awaitEach([timers, delayed])]);
  popping.expectAll(fetched, 'messages whose redelivery to a POP consumer the store had refused');
  pushed.expectAll(timers, 'timer messages that the store had refused');
  pushed.expectAll(delayed, 'delayed messages that the store had refused');
}

export const refusedRedeliveries = (release: 'oldest' | 'newest'): StagedRow => ({
  name: `refused-redeliveries-on-${release}`,
  what: 'POP redeliveries, timers and delayed messages wait while their master cannot create a file of its log',
  run: refuseRedeliveries,
});
