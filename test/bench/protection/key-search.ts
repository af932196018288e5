/** Finds a key among a topic's kept messages with the whole command, from its start to its exit. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { SEARCH_LIMITS } from '../../../src/core/primitives/message-life.ts';
import { streamKey } from '../../../src/core/streams/keys.ts';
import { Producer } from '../../../src/sdk/index.ts';
import { declareTopic, type Ground, QUEUES_PER_GROUP } from '../../support/ground.ts';
import { startPollux } from '../../support/pollux-process.ts';
import { environmentOf } from '../../support/tier.ts';
import type { Progress } from '../benchmark.ts';
import { median } from '../samples.ts';
import { GROUP, IDC, inLanes } from '../sdk/stage.ts';
import { withMasterTime } from './master-time.ts';

const TOPIC = 'kept';
const BODY_BYTES = 225;
const ENTRIES_PER_READ = 1_000;
const LOOK_EVERY_MS = 20;
/** After this pause, a search is no longer charged for the one before it. */
const REST_MS = (2 * SEARCH_LIMITS.burstMs) / SEARCH_LIMITS.brokerShare;

const keyOf = (nth: number): string => `order-${nth}`;

async function fill({ admin, tier }: Ground, messages: number): Promise<void> {
  await declareTopic(admin, TOPIC, [GROUP]);
  const producer = new Producer({ nodes: tier.urls, idc: IDC });
  await inLanes(messages, async (nth) => {
    const body = `{"order":${nth}}`.padEnd(BODY_BYTES);
    assert.equal((await producer.send(TOPIC, { key: keyOf(nth), body })).kind, 'acknowledged');
  });
  await producer.close();
}

/** Returns the time until the command has first printed the hit. */
async function byCommand({ tier }: Ground, key: string): Promise<number> {
  const startedMs = performance.now();
  const command = startPollux(['message', 'find', key, '--topic', TOPIC], environmentOf(tier));
  const hasEnded = command.ended.then(() => true);
  while (!command.printed().includes(key))
    if (await Promise.race([hasEnded, sleep(LOOK_EVERY_MS, false)])) break;
  const shownMs = performance.now() - startedMs;
  const { code, stdout } = await command.ended;
  assert.ok(code === 0 && stdout.includes(key), command.printed());
  return shownMs;
}

/** Reads all entries as fast as the master gives them, and compares their keys in this process. */
async function byRanges(master: Redis, key: string): Promise<void> {
  let found = 0;
  for (let queue = 0; queue < QUEUES_PER_GROUP; queue += 1) {
    const stream = streamKey('default', TOPIC, queue);
    for (let from: string | undefined = '-'; from !== undefined; ) {
      const entries: [string, string[]][] = await master.xrange(stream, from, '+', 'COUNT', ENTRIES_PER_READ);
      found += entries.filter(([, fields]) => fields.includes(key)).length;
      const lastId = entries.at(-1)?.[0];
      from = lastId && `(${lastId}`;
    }
  }
  assert.equal(found, 1);
}

function summaryOf(rounds: readonly { readonly tookMs: number; readonly masterShare: number }[]) {
  const durationsMs = rounds.map(({ tookMs }) => Math.round(tookMs));
  const shares = rounds.map(({ masterShare }) => masterShare);
  return {
    medianMs: median(durationsMs),
    slowestMs: Math.max(...durationsMs),
    masterShare: median(shares),
    highestMasterShare: Math.max(...shares),
  };
}

export async function measureKeySearch(
  ground: Ground,
  master: Redis,
  { messages, rounds }: { readonly messages: number; readonly rounds: number },
  progress: Progress,
) {
  await fill(ground, messages);
  const ours = [];
  const peers = [];
  for (let round = 0; round < rounds; round += 1) {
    const key = keyOf(Math.floor((messages * (round + 0.5)) / rounds));
    peers.push(await withMasterTime(master, () => byRanges(master, key)));
    await sleep(REST_MS);
    const search = await withMasterTime(master, () => byCommand(ground, key));
    ours.push(search);
    progress(`a key is found in ${Math.round(search.tookMs)} ms, with ${search.masterShare} of the master`);
  }
  const hitShownMs = Math.round(median(ours.map(({ value }) => value)));
  return { messages, rounds, hitShownMs, command: summaryOf(ours), ranges: summaryOf(peers) };
}
