/**
 * Sets up the real `QueueChangeDriver` and `StalledChanges` with one queue change, whose rounds and commits the test
 * controls.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { type AlertFinding, alertId } from '../../../../src/core/alerts/board.ts';
import { accepted, refused } from '../../../../src/core/primitives/refusal.ts';
import { ownershipOf } from '../../../../src/core/state/applications/ownership.ts';
import { QueueChangeDriver } from '../../../../src/governance/worker/changes/driver.ts';
import { StalledChanges } from '../../../../src/governance/worker/changes/stalled-changes.ts';

function rig() {
  const layout = [{ group: 'set-a', readQueues: 4, writeQueues: 4 }];
  const change = {
    name: 'orders',
    from: layout,
    to: layout,
    phase: 'preparing',
    sinceIndex: 1,
    isReturning: false,
  };
  const changes = new Map([[change.name, change]]);
  const world = { nowMs: 0, proposes: false, proposedAtMs: [] as number[], alerts: [] as AlertFinding[] };
  const round = async () =>
    accepted({ next: world.proposes ? {} : null, waitsFor: ['a master of set-b'], pauseMs: 1_000 });
  const ports = {
    mirror: {
      refresh: async () => undefined,
      status: () => ({ role: 'leader' }),
      state: () => ({ rocketmqQueueChanges: changes }),
      catalog: { changingTopics: () => [] },
      clock: { now: () => ({ monotonicMs: world.nowMs }) },
    },
    procedures: { rocketmq: { beginPhase: () => round } },
    propose: async () => {
      world.proposedAtMs.push(world.nowMs);
      return refused('limitReached', 'The state is full.');
    },
    timers: { after: () => () => undefined },
    timing: { changeMs: 100, roundMs: 1_000 },
    logger: { warn: () => undefined },
    onBug: assert.ifError,
  };
  const node = {
    watchedSets: async () => [{ set: 'set-a', cluster: 'shop' }],
    raisedIds: async () => new Set(world.alerts.map(({ name, subject }) => alertId(name, subject))),
    setAlerts: async (_names: unknown, alerts: AlertFinding[]) => {
      world.alerts = alerts;
    },
  };
  /**
   * Starts a new leader. The returned function lets it work for some seconds, and returns the messages of the raised
   * alerts.
   */
  const elect = () => {
    const driver = new QueueChangeDriver(
      ports as unknown as ConstructorParameters<typeof QueueChangeDriver>[0],
    );
    const stalled = new StalledChanges(
      node as unknown as ConstructorParameters<typeof StalledChanges>[0],
      driver,
      () => ownershipOf([]),
    );
    return async (seconds: number): Promise<string> => {
      for (let second = 0; second < seconds; second += 1, world.nowMs += 1_000) {
        await driver.tick();
        await stalled.tick(true);
        await turn();
      }
      return world.alerts.map(({ message }) => message).join();
    };
  };
  return { change, changes, world, elect };
}

test('a change that stays in a phase is an alert under every leader, until it moves on or ends', async () => {
  const { change, changes, elect } = rig();
  const first = elect();
  assert.equal(await first(110), '');
  assert.match(
    await first(15),
    /preparing\. It waits for: a master of set-b\..*`pollux topic abort orders --cluster shop`/,
  );
  const second = elect();
  assert.match(await second(3), /a master of set-b/);
  Object.assign(change, { phase: 'draining', sinceIndex: 2, isReturning: true });
  assert.equal(await second(200), '');
  assert.match(await second(110), /aborted already/);
  changes.clear();
  assert.equal(await second(1), '');
});

test('a refused command is proposed again after a growing pause, and its refusal becomes the alert', async () => {
  const { world, elect } = rig();
  world.proposes = true;
  assert.match(await elect()(125), /It waits for: The state is full\. /);
  assert.deepEqual(world.proposedAtMs.slice(0, 7), [0, 1_000, 3_000, 7_000, 15_000, 31_000, 47_000]);
});
