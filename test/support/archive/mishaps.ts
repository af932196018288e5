/**
 * Draws the mishaps that can cost an archive messages, under traffic. In the end, every acknowledged message of the period
 * that the archive calls complete has to be found, or to lie in a gap that the answer reports.
 */
import assert from 'node:assert/strict';
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ARCHIVE_LIMITS } from '../../../src/archive/limits.ts';
import { sortedBy } from '../../../src/core/primitives/lists.ts';
import { Consumer, type ProducerOptions } from '../../../src/sdk/index.ts';
import type { Dice } from '../../simulation/profiles/dice.ts';
import { eventually } from '../eventually.ts';
import type { PolluxProcess } from '../pollux-process.ts';
import { ArchiveUser, says, stop } from './archive-user.ts';
import type { ArchiveTraffic } from './traffic.ts';

export type MishapStage = {
  readonly user: ArchiveUser;
  readonly traffic: ArchiveTraffic;
  readonly client: ProducerOptions;
  /** Moves the archive's consumer group to the end of its topics. */
  skip(): Promise<unknown>;
  /** Removes the topics' messages at the brokers. */
  removeMessages(): Promise<unknown>;
  progress(text: string): void;
};

/** A gap reaches back by `lossReportMs`, so only a pause of that length keeps one gap from excusing the next mishap. */
const APART_MS = ARCHIVE_LIMITS.lossReportMs + 2 * ARCHIVE_LIMITS.checkMs;
const PROOF_MS = 2 * ARCHIVE_LIMITS.proof.patienceMs.rocketmq;

const shuffled = <Item>(items: readonly Item[], { random }: Dice): Item[] =>
  sortedBy(
    items.map((item) => ({ item, rank: random.next() })),
    ({ rank }) => rank,
  ).map(({ item }) => item);

type Mishap = (stage: MishapStage, archiver: PolluxProcess, dice: Dice) => Promise<unknown>;

async function takeAsForeignMember({ user, traffic, client }: MishapStage): Promise<void> {
  const { topics } = traffic;
  const taken = new Set<string>();
  const { consumerGroup } = user.setUp;
  const consumer = new Consumer({
    ...client,
    topics,
    consumerGroup,
    handler: ({ topic }) => void taken.add(topic),
  });
  consumer.start();
  await eventually('the foreign member takes messages', () => taken.size === topics.length).finally(() =>
    consumer.close(),
  );
}

const whileStopped =
  (work: (stage: MishapStage, dice: Dice) => Promise<unknown>): Mishap =>
  async (stage, archiver, dice) => {
    await (dice.chance(0.5) ? archiver.kill() : stop(archiver));
    await stage.traffic.flows();
    await work(stage, dice);
  };

/** Each of them ends the archiver, and the next one is started afterwards. */
const MISHAPS: Readonly<Record<string, Mishap>> = {
  restart: whileStopped(async () => undefined),
  'wrong folder': whileStopped(async ({ user }) => {
    const mistyped = new ArchiveUser({ ...user.setUp, location: `${user.setUp.location}-mistyped` });
    assert.match((await mistyped.start().ended).stderr, /has already read .* These folders beside it/);
  }),
  'moved offsets': whileStopped(({ skip }) => skip()),
  'foreign member': whileStopped(takeAsForeignMember),
  retention: whileStopped(({ removeMessages }) => removeMessages()),
  'deleted file': whileStopped(async ({ user: { setUp } }, dice) => {
    const paths = readdirSync(setUp.location, { recursive: true, encoding: 'utf8' });
    const [file = assert.fail('no file')] = shuffled(
      paths.filter((path) => /\.(parquet|jsonl)$/.test(path)).sort(),
      dice,
    );
    rmSync(join(setUp.location, file));
  }),
};

async function startArchiver({ user }: MishapStage): Promise<PolluxProcess> {
  const archiver = user.start();
  await says(archiver, /archiving /);
  return archiver;
}

/** Returns the number of messages that are missing, all of which lie in gaps. */
async function judge({ user, traffic }: MishapStage): Promise<number> {
  const sent = [...traffic.acknowledged];
  const nowWallMs = Date.now();
  const { messages, topics, problems } = await user.answerWhen(
    'the proof reaches the present',
    (answer) => answer.topics.every(({ complete }) => (complete?.untilWallMs ?? 0) >= nowWallMs),
    PROOF_MS,
  );
  const found = new Set(messages.map(({ bodyBase64 }) => bodyBase64));
  const missing = sent.filter(({ bodyBase64 }) => !found.has(bodyBase64));
  const unexcused = missing.filter(({ topic, id = '' }) => {
    const { complete = null, gaps = [] } = topics.find((one) => one.topic === topic) ?? {};
    const [beganWallMs = 0, endedWallMs = 0] = traffic.times.get(id) ?? [];
    const isInGap = gaps.some((gap) => gap.fromWallMs <= endedWallMs && beganWallMs <= gap.untilWallMs);
    return beganWallMs >= (complete?.fromWallMs ?? 0) && !isInGap;
  });
  assert.deepEqual([unexcused, problems], [[], []], JSON.stringify(topics));
  return missing.length;
}

/** Each mishap happens once, in a random order. */
export async function reportsEveryHole(stage: MishapStage, dice: Dice): Promise<void> {
  let archiver = await startArchiver(stage);
  let missing = await judge(stage);
  assert.equal(missing, 0);
  const left = shuffled(Object.entries(MISHAPS), dice);
  for (const [name, mishap] of [...left]) {
    left.shift();
    const beganMs = performance.now();
    await mishap(stage, archiver, dice);
    archiver = await startArchiver(stage);
    const before: number = missing;
    missing = await judge(stage);
    stage.progress(`${name}: ${missing - before} more messages are missing, and lie in gaps`);
    if (name === 'restart' || name === 'wrong folder') assert.equal(missing, before);
    else if (left.length > 0) await sleep(Math.max(0, beganMs + APART_MS - performance.now()));
  }
  assert.ok(missing > 0, 'the mishaps have cost messages');
}
