/** The proof of completeness, with the archiver's own parts and a tier whose samples the test makes up. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { ARCHIVE_LIMITS, DAY_MS } from '../../src/archive/limits.ts';
import { checkOnlyReader, topicsToArchive } from '../../src/archive/writing/preflight.ts';
import { type GroupView, observationOf } from '../../src/archive/writing/tier-view.ts';
import type { TopicWriter } from '../../src/archive/writing/topic-writer.ts';
import type { TopicPositions } from '../../src/contract/flows.ts';
import type { RouteAnswer } from '../../src/contract/routes.ts';
import { POSITION } from '../../src/sdk/consuming/positions.ts';
import { runLine } from '../cli/run-against.ts';
import { archiveFor, delivered, FOLDER, GROUP } from './fixture.ts';

const { checkMs, proof } = ARCHIVE_LIMITS;
const START_WALL_MS = Date.parse('2026-04-01T12:00Z');

type Queue = TopicPositions['queues'][number];

const positionsWith = (queue: Partial<Queue> & Pick<Queue, 'end'>): TopicPositions => ({
  sampledMsAgo: 0,
  hasRead: true,
  queues: [{ group: 'east', master: 'a', queue: 0, done: queue.end, backlog: 0, ...queue }],
});

/** An archive whose proof has begun at the empty queue. */
async function provenArchive(t: TestContext) {
  t.mock.timers.enable({ apis: ['Date'], now: START_WALL_MS });
  const archive = archiveFor(t);
  /** One periodic check of an archiver, `checkMs` after the last one. */
  const check = async (queue: Parameters<typeof positionsWith>[0], { coverage } = archive.writer) => {
    t.mock.timers.tick(checkMs);
    await coverage.mergeOthers();
    const patienceMs = proof.patienceMs.streams;
    await coverage.prove({ positions: positionsWith(queue), askedWallMs: Date.now(), patienceMs });
    await coverage.save();
  };
  const patientChecks = async (...parameters: Parameters<typeof check>) => {
    for (let waitedMs = -checkMs; waitedMs < proof.patienceMs.streams; waitedMs += checkMs)
      await check(...parameters);
  };
  const store = (offsets: readonly number[], writer: TopicWriter = archive.writer) => {
    t.mock.timers.tick(1_000);
    const position = (offset: number) => ({ [POSITION]: { group: 'east', queue: 0, offset } });
    return writer.segments.append(
      offsets.map((offset) => ({ ...delivered({ id: `at-${offset}` }), ...position(offset) })),
    );
  };
  /** What a search says of the moment `wallMs`. */
  const claimOf = async (wallMs: number): Promise<string> => {
    const [{ complete, gaps } = assert.fail('no topic')] = (await archive.find()).topics;
    const gap = gaps.find((one) => one.fromWallMs <= wallMs && wallMs <= one.untilWallMs);
    if (gap !== undefined) return `${gap.cause}: ${gap.detail}`;
    return complete !== null && complete.fromWallMs <= wallMs && wallMs <= complete.untilWallMs
      ? 'complete'
      : 'unknown';
  };
  await check({ end: 0 });
  t.mock.timers.tick(1_000);
  return { ...archive, check, patientChecks, stored: store, claimOf, sentWallMs: Date.now() };
}

test('a period is complete once the files fill its positions, and not while a message waits', async (t) => {
  const { check, patientChecks, stored, writer, claimOf, sentWallMs } = await provenArchive(t);
  await stored([0, 1]);
  await patientChecks({ end: 4, done: 2, backlog: 2 });
  assert.equal(await claimOf(sentWallMs), 'unknown');
  await stored([3]);
  writer.notePassed({ group: 'east', queue: 0, offset: 2 }, 1);
  await check({ end: 4 });
  assert.equal(await claimOf(sentWallMs), 'complete');
  assert.equal(await claimOf(START_WALL_MS), 'unknown');
});

test('positions that the group has passed, and that no file fills, are a gap', async (t) => {
  const { check, patientChecks, stored, claimOf, sentWallMs } = await provenArchive(t);
  await stored([0, 21]);
  await check({ end: 22 });
  assert.equal(await claimOf(sentWallMs), 'unknown');
  await patientChecks({ end: 22 });
  assert.match(await claimOf(sentWallMs), /^break: .*up to 20 messages in queue 0 of east/);
  const laterWallMs = Date.now() + 1;
  await stored([22]);
  await check({ end: 23 });
  assert.equal(await claimOf(laterWallMs), 'complete');
});

for (const isCompacted of [false, true])
  test(`the ${isCompacted ? 'Parquet file' : 'segments'} of a killed archiver count, although its coverage lacks them`, async (t) => {
    const { patientChecks, stored, writer, newWriter, claimOf, sentWallMs } = await provenArchive(t);
    await stored([0]);
    await stored([1]);
    if (isCompacted) await writer.compactor.compact();
    const successor = newWriter('successor');
    await stored([2], successor);
    await patientChecks({ end: 3 }, successor);
    assert.equal(await claimOf(sentWallMs), 'complete');
  });

test('a queue that starts over is a gap, unless a new master lacks only its last writes', async (t) => {
  const { check, stored, claimOf, sentWallMs } = await provenArchive(t);
  await stored([0, 1, 2]);
  await check({ end: 5, done: 3, backlog: 2 });
  await check({ end: 3, master: 'b' });
  assert.equal(await claimOf(sentWallMs), 'complete');
  const deletedWallMs = Date.now();
  await check({ end: 1, master: 'b' });
  assert.match(await claimOf(deletedWallMs), /^break: .*have started over/);
});

for (const isInCoverage of [true, false])
  test(`the positions of a deleted queue fill none of its successor's, if they are in ${isInCoverage ? 'the coverage' : 'a file only'}`, async (t) => {
    const { check, patientChecks, stored, writer, newWriter, claimOf } = await provenArchive(t);
    await stored([0, 1]);
    await check({ end: 2 });
    await stored([2, 3]);
    if (isInCoverage) await writer.coverage.save();
    const successor = newWriter('successor');
    await check({ end: 0 }, successor);
    await stored([0, 1], successor);
    const archivedWallMs = Date.now();
    await check({ end: 2 }, successor);
    assert.equal(await claimOf(archivedWallMs), 'complete');
    const skippedWallMs = Date.now() + 1;
    await patientChecks({ end: 4 }, successor);
    assert.match(await claimOf(skippedWallMs), /^break/);
  });

test('a new master that lacks a backlog leaves a gap', async (t) => {
  const { check, claimOf, sentWallMs } = await provenArchive(t);
  for (let checks = 0; checks < proof.undoneChecks; checks += 1)
    await check({ end: 500, done: 0, backlog: 500 });
  await check({ end: 0, master: 'b' });
  assert.match(await claimOf(sentWallMs), /^break/);
});

test('a topic that moves away and back continues its old queue', async (t) => {
  const { check, patientChecks, stored, claimOf } = await provenArchive(t);
  await stored([0, 1]);
  await check({ end: 2 });
  await check({ group: 'west', end: 0 });
  const sentWallMs = Date.now();
  await stored([2]);
  await patientChecks({ end: 3 });
  await check({ end: 3 });
  assert.equal(await claimOf(sentWallMs), 'complete');
});

for (const [redelivered, claim] of [
  ['at-1', /^complete/],
  ['at-0', /^break/],
] as const)
  test(`a redelivery without a position fills a hole only if it is new: ${redelivered}`, async (t) => {
    const { patientChecks, stored, writer, claimOf, sentWallMs } = await provenArchive(t);
    await stored([0, 2]);
    await writer.segments.append([delivered({ id: redelivered })]);
    await patientChecks({ end: 3 });
    assert.match(await claimOf(sentWallMs), claim);
  });

test('a deleted file is a gap, also after its neighbours were compacted, but an erasure and an expiry are none', async (t) => {
  const { store, check, stored, writer, files, claimOf, sentWallMs } = await provenArchive(t);
  for (const offset of [0, 1, 2]) await stored([offset]);
  await check({ end: 3 });
  assert.equal((await runLine(['archive', 'erase', '--id', 'at-0', '--archive', store.name], {})).exit, 0);
  assert.equal(await claimOf(sentWallMs), 'complete');
  const [second] = (await files())
    .filter(({ kind }) => kind === 'segment')
    .sort((a, b) => a.path.localeCompare(b.path));
  rmSync(join(store.name, second?.path ?? ''));
  await stored([3]);
  while (writer.compactor.hasWork) await writer.compactor.compact();
  assert.match(await claimOf(sentWallMs), /^missingFile: .*2026-04-01/);

  t.mock.timers.tick(3 * DAY_MS);
  const keptWallMs = Date.now();
  await stored([4]);
  await check({ end: 5 });
  await writer.maintain(DAY_MS);
  assert.deepEqual([await claimOf(sentWallMs), await claimOf(keptWallMs)], ['unknown', 'complete']);
});

test('a folder that is emptied under a running archiver has a gap', async (t) => {
  const { store, check, stored, claimOf, sentWallMs } = await provenArchive(t);
  await stored([0]);
  rmSync(join(store.name, FOLDER), { recursive: true });
  await check({ end: 1 });
  assert.match(await claimOf(sentWallMs), /^missingFile/);
});

test('a search says first whether the archive can know', async (t) => {
  const { store, check } = await provenArchive(t);
  t.mock.timers.tick(600_000);
  await check({ end: 0 });
  for (const [range, said] of [
    ['--from 2026-04-01T12:01Z --until 2026-04-01T12:02Z', 'has no such message in that time range'],
    ['--from 2026-04-01T11:00Z --until 2026-04-01T11:30Z', 'cannot know, because it is not proven'],
    ['--from 2026-04-01T11:00Z --until 2026-04-01T12:02Z', 'cannot know for all of that time range'],
  ] as const) {
    const { stderr } = await runLine(
      ['message', 'find', '7', '--archive', store.name, ...range.split(' ')],
      {},
    );
    assert.ok(stderr.startsWith(`pollux: The archive ${said}`), stderr);
  }
});

const viewWith = (changed: Partial<GroupView['topics'][number]>, members: string[] = []): GroupView => ({
  wallMs: START_WALL_MS,
  hasAgeAlert: true,
  members,
  topics: [
    {
      topic: 'orders',
      isGranted: true,
      positions: positionsWith({ end: 9 }),
      unsampledGroups: [],
      losses: [],
      ...changed,
    },
  ],
});

test('an archiver refuses a group that others read with, or have read with', async (t) => {
  const { store, writer } = archiveFor(t);
  const verdictOf = async (view: GroupView, consumerGroup: string = GROUP.consumerGroup): Promise<string> => {
    const checked = await checkOnlyReader(store, view, { ...GROUP, consumerGroup });
    return checked.ok ? 'accepted' : checked.refusal.message;
  };
  const unread = { positions: { ...positionsWith({ end: 9 }), hasRead: false } };
  assert.equal(await verdictOf(viewWith(unread)), 'accepted');
  assert.match(await verdictOf(viewWith(unread, ['ledger-3'])), /has the member ledger-3/);
  assert.match(await verdictOf(viewWith({})), /has already read from topic orders, but not for the archive/);
  assert.match(await verdictOf(viewWith({ positions: null })), /no current sample/);
  await writer.coverage.save();
  assert.equal(await verdictOf(viewWith({ positions: null }, ['first'])), 'accepted');
  const former = { format: 1, startedWallMs: 1, expiredWallMs: 0, confirmedWallMs: 2, gaps: [] };
  await store.write(`${FOLDER}/_coverage/former.json`, Buffer.from(JSON.stringify(former)));
  assert.match(await verdictOf(viewWith({}, ['former'])), /is an archiver of 0.5.0/);
  assert.match(await verdictOf(viewWith({}), 'ledger'), /ledger has already read/);
  assert.match(
    JSON.stringify(topicsToArchive(viewWith({ isGranted: false }), GROUP)),
    /no grant to read topic orders/,
  );
});

test('no mark is taken while a master of the topic may lack a sample', () => {
  const route = { groups: [{ group: 'east' }] } as RouteAnswer;
  const isTaken = (changed: Parameters<typeof viewWith>[0]): boolean =>
    viewWith(changed).topics.some((topic) => observationOf(topic, route, 0) !== null);
  assert.deepEqual(
    [{}, { unsampledGroups: ['west'] }, { unsampledGroups: ['east'] }, { positions: null }].map(isTaken),
    [true, true, false, false],
  );
});
