import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MeasuredGap } from '../../../src/core/sessions/gaps.ts';
import { SESSION_LIMITS } from '../../../src/core/sessions/limits.ts';
import type { SessionReport } from '../../../src/core/streams/session-messages.ts';
import { keyOf } from '../../http/fake-node.ts';
import { cluster, reportOf, World } from './fixture.ts';

function listening() {
  const world = new World();
  const drill = { isRunning: true, heard: [] as MeasuredGap[] };
  world.registry.gaps.listen({
    wantsGaps: () => drill.isRunning,
    heardGaps: (gaps) => drill.heard.push(...gaps),
  });
  world.run(100);
  return { world, drill };
}

function isAskedForGaps(world: World, report: SessionReport): boolean {
  const reply = world.ask({ type: 'clientSession', cluster, report });
  assert.ok(reply.ok && reply.value.kind === 'sessionOrders');
  return reply.value.orders.wantsGaps === true;
}

test('producers are asked for gaps while a drill wants them, and hear of it at once', () => {
  const { world, drill } = listening();
  assert.equal(isAskedForGaps(world, reportOf('producer', { consumer: null })), true);
  assert.equal(isAskedForGaps(world, reportOf('consumer')), false);
  const held = world.join('held', { consumer: null });
  world.run(100);
  drill.isRunning = false;
  world.run(100);
  assert.equal(held.answers, 2);
  assert.equal(isAskedForGaps(world, reportOf('producer', { consumer: null, sequence: 2 })), false);
});

test('gaps are passed on with the IDC of their producer and the time of the leader; unknown groups are not', () => {
  const { world, drill } = listening();
  const ended = [{ durationMs: 70, endedMsAgo: 300 }];
  const gaps = ['orders-a', 'never-declared'].map((group) => ({ group, ended, openMs: 5 }));
  const { wallMs } = world.now;
  const report = reportOf('producer', { consumer: null, idc: 'idc-b', gaps });
  world.report(report);
  assert.deepEqual(drill.heard, [], 'nobody has asked a new session for gaps');
  world.report({ ...report, sequence: 2 });
  const of = { group: keyOf('orders-a'), idc: 'idc-b', application: report.application };
  assert.deepEqual(drill.heard, [
    { ...of, durationMs: 70, endedWallMs: wallMs - 300, isOpen: false },
    { ...of, durationMs: 5, endedWallMs: wallMs, isOpen: true },
  ]);
});

test('a moment is heard of once every producer has reported after it, or has been waited for long enough', () => {
  const { world } = listening();
  const report = (session: string) => world.report(reportOf(session, { consumer: null, gaps: [] }));
  const isHeard = (wallMs: number): boolean => world.registry.gaps.areHeardUpTo(wallMs, world.now);
  assert.equal(isHeard(world.now.wallMs - 10), false, 'a new leader does not know its producers yet');
  world.run(SESSION_LIMITS.silenceMs);
  for (const session of ['one', 'other']) report(session);
  const first = world.now.wallMs;
  world.run(10);
  report('one');
  assert.equal(isHeard(first), false);
  report('other');
  assert.equal(isHeard(first), true);
  const second = world.now.wallMs;
  assert.equal(isHeard(second), false);
  world.run(SESSION_LIMITS.silenceMs);
  assert.equal(isHeard(second), true);
});

test('a counter that grows faster than any client can send is not believed', () => {
  const { world } = listening();
  const report = reportOf('producer', { consumer: null });
  for (const [at, succeeded] of [0, 10, 9e15].entries())
    world.report({ ...report, sequence: at + 1, measures: { ...report.measures, succeeded } });
  assert.equal(world.registry.figures().messages.producer['succeeded'], 10);
});
