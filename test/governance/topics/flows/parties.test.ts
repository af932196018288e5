import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ownershipOf } from '../../../../src/core/state/applications/ownership.ts';
import { flowViews } from '../../../../src/governance/topics/flows/answers.ts';
import { FLOW_LIMITS } from '../../../../src/governance/topics/flows/limits.ts';
import { FlowTracker } from '../../../../src/governance/topics/flows/tracker.ts';
import { applicationOf } from '../../../core/state/applications/application-fixture.ts';
import { FLOW } from './fixture.ts';

test("consumer groups without an owner leave a history and a series for an application's group", () => {
  const shop = {
    ...applicationOf('shop', 'S1', []),
    consumerGroups: [{ name: FLOW.consumerGroup, bounds: {} }],
  };
  const ownership = ownershipOf([shop]);
  const tracker = new FlowTracker();
  const master = { cluster: FLOW.cluster, group: 'orders-a' };
  const sample = (groups: readonly string[], atMs: number): void => {
    const consumers = groups.map((consumerGroup) => ({
      consumerGroup,
      members: [],
      isPaused: false,
      deadLetters: 0,
      queues: [
        {
          queue: 0,
          backlog: consumerGroup === FLOW.consumerGroup ? 1 : 500,
          oldestAgeMs: 60_000,
          readers: [],
        },
      ],
    }));
    const queues = [{ queue: 0, written: 500 }];
    const topics = [{ topic: FLOW.topic, queues, hotKey: null, overdueMs: 0, meanBytes: 100, consumers }];
    tracker.add({ kind: 'streams', ...master, idc: 'idc-a', master: 'server-1', atMs, topics });
    tracker.join([{ ...master, problem: null }], ownership, atMs);
  };
  const flood = Array.from({ length: FLOW_LIMITS.history.flows }, (_, number) => `flood-${number}`);
  sample(flood, 10_000);
  // The histories of the groups that have just gone still fill the limit.
  sample([...flood.map((name) => `renamed-${name}`), FLOW.consumerGroup], 20_000);
  assert.equal(tracker.history(FLOW, 20_000).length, 1);
  const views = flowViews(
    tracker,
    () => ownership,
    () => 20_000,
  );
  const isListed = (more: { readonly isLimitShared?: true }): boolean =>
    views.flowList({ limit: 10, ...more }).flows.some(({ application }) => application === 'shop');
  assert.deepEqual([isListed({}), isListed({ isLimitShared: true })], [false, true]);
});
