import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sessionEndpoints } from '../../src/contract/sessions.ts';
import { LIMITS } from '../../src/core/primitives/limits.ts';
import { REPORT_LIMITS } from '../../src/core/streams/session-messages.ts';
import { GapMeter, GroupWait } from '../../src/sdk/gap-meter.ts';
import { SDK_LIMITS } from '../../src/sdk/limits.ts';
import { reportOf } from '../core/sessions/fixture.ts';

const durations = (wait: GroupWait, nowMs: number): number[] =>
  wait.read(nowMs).ended.map(({ durationMs }) => durationMs);

function send(wait: GroupWait, fromMs: number, toMs: number, how: Parameters<GroupWait['end']>[0]): void {
  wait.begin(fromMs);
  wait.end(how, toMs);
}

test('an idle producer has no gap', () => {
  const wait = new GroupWait();
  send(wait, 0, 2, 'acknowledged');
  assert.equal(wait.read(9_000).openMs, null);
  send(wait, 9_000, 9_001, 'acknowledged');
  assert.deepEqual(durations(wait, 9_001), [2, 1]);
});

test('while messages wait, a gap lasts from one acknowledgement to the next', () => {
  const wait = new GroupWait();
  for (const atMs of [0, 1, 2]) wait.begin(atMs);
  wait.end('acknowledged', 5);
  assert.equal(wait.read(50).openMs, 45);
  wait.end('elsewhere', 60);
  wait.end('acknowledged', 75);
  assert.deepEqual(wait.read(100), { ended: [{ durationMs: 70, endedMsAgo: 25 }], openMs: null });
});

test('a gap ends when its last message is acknowledged by another group', () => {
  const wait = new GroupWait();
  send(wait, 0, 40, 'elsewhere');
  send(wait, 500, 501, 'acknowledged');
  assert.deepEqual(durations(wait, 501), [40, 1]);
});

test('a short timeout does not cut a gap into pieces, and a pause after a failure is no gap', () => {
  const wait = new GroupWait();
  for (let atMs = 0; atMs < 3_000; atMs += 300) send(wait, atMs, atMs + 200, 'failed');
  assert.deepEqual(durations(wait, 3_000), [2_900]);
  send(wait, 8_000, 8_003, 'acknowledged');
  assert.deepEqual(durations(wait, 8_003), [2_900, 3]);
});

test('a long gap of earlier does not hide a later one, and is forgotten in time', () => {
  const wait = new GroupWait();
  for (let step = 0; step < 100; step += 1) send(wait, step * 200, step * 200 + 100 - step, 'acknowledged');
  assert.equal(durations(wait, 20_000).length, REPORT_LIMITS.gapsPerGroup);
  send(wait, 20_000, 20_097, 'acknowledged');
  assert.deepEqual(durations(wait, 20_100), [100, 99, 98, 97]);
  assert.deepEqual(durations(wait, 20_000 + SDK_LIMITS.gaps.repeatedForMs), [97]);
});

test('of too many groups a report has the longest gaps, and a node takes it', () => {
  const meter = new GapMeter();
  const nameOf = (number: number): string => String(number).padStart(LIMITS.nameCharacters, 'g');
  for (let number = 0; number < 1_000; number += 1)
    for (let step = 0; step < 20; step += 1)
      send(meter.of(nameOf(number)), step * 1_100, step * 1_100 + number + 20 - step, 'acknowledged');
  const gaps = meter.read(25_000);
  assert.deepEqual([gaps.length, gaps[0]?.group], [REPORT_LIMITS.gapGroups, nameOf(999)]);
  const report = reportOf('producer', { consumer: null, gaps });
  assert.ok(sessionEndpoints.clientSession.body.safeParse(report).success);
  assert.ok(JSON.stringify(gaps).length < LIMITS.httpBodyBytes / 3);
});

test('only a long gap is news, and only once when it is over', () => {
  const meter = new GapMeter();
  const wait = meter.of('a');
  send(wait, 0, 3, 'acknowledged');
  wait.begin(10);
  assert.deepEqual([meter.hasNews(0, 100), meter.hasNews(100, 300)], [false, true]);
  wait.end('acknowledged', 400);
  assert.deepEqual([meter.hasNews(300, 500), meter.hasNews(500, 750)], [true, false]);
});
