import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ownershipOf } from '../../../../src/core/state/applications/ownership.ts';
import { FLOW_LIMITS } from '../../../../src/governance/topics/flows/limits.ts';
import { FlowTracker } from '../../../../src/governance/topics/flows/tracker.ts';
import { backlogOf } from '../../../../src/governance/topics/offsets.ts';
import { readerOfSamples } from '../../../../src/governance/topics/sample-readings.ts';
import { findingSchema, sampleJobOf } from '../../../../src/governance/topics/samples.ts';

const PLACE = { cluster: 'main', group: 'events', idc: null, master: 'main/events' } as const;

/** Returns a function that feeds one sample of a queue to a tracker, and returns the names of the resulting alerts. */
function watched(masterOf: () => string = () => PLACE.master) {
  const tracker = new FlowTracker();
  let atMs = 0;
  return (oldest: number, offset: number | null, written: number, afterMs = 5_000): string[] => {
    const backlog = backlogOf({ oldest, written }, offset);
    const position = {
      consumerGroup: 'billing',
      backlog,
      offset,
      oldestAgeMs: null,
      readers: null,
      renewals: 0,
    };
    const topic = {
      topic: 'jobs',
      hotKey: null,
      overdueMs: null,
      meanBytes: null,
      queues: [{ queue: 0, oldest, written, positions: [position] }],
      consumerGroups: [{ name: 'billing', deadLetters: 0 }],
    };
    const place = { ...PLACE, master: masterOf() };
    const sample = findingSchema.parse({ kind: 'queues', ...place, topics: [topic] });
    assert.ok(sample.kind === 'queues');
    atMs += afterMs;
    const holder = { kind: 'kafka', ...place } as const;
    const taken = {
      holder: { ...holder, job: sampleJobOf(holder), nodes: [] },
      sample: { value: sample, ageMs: 0 },
    };
    const knownOf = () => ({ sessions: null, declarations: [] });
    tracker.add(readerOfSamples([taken], { nowMs: atMs, knownOf, isWanted: () => true })(taken));
    tracker.join([{ ...place, problem: null }], ownershipOf([]), atMs);
    return tracker.lossAlerts().map(({ name }) => name);
  };
}

test('offsets at both ends of a queue, and a first offset in an old queue, raise nothing', () => {
  const sample = watched();
  assert.deepEqual(
    [sample(10, null, 20), sample(10, null, 30), sample(10, 10, 30), sample(30, 30, 30)].flat(),
    [],
  );
});

test('the alert about an offset beyond the end stays when new messages pass that offset, until a rewind', () => {
  const sample = watched();
  assert.deepEqual(sample(0, 100, 50), ['offsetBeyondEnd']);
  assert.deepEqual(sample(0, 100, 120), ['offsetBeyondEnd']);
  assert.deepEqual(sample(0, 120, 120), ['offsetBeyondEnd']);
  assert.deepEqual(sample(0, 10, 120), []);
});

test("the alert about removed messages outlasts a consumer's own reset, and then ends", () => {
  const sample = watched();
  assert.deepEqual(sample(10, 4, 20), ['messagesDropped']);
  assert.deepEqual(sample(10, 20, 20), ['messagesDropped']);
  assert.deepEqual(sample(10, 20, 20, FLOW_LIMITS.lossMs), []);
});

test('a new master with fewer old messages is a loss for a group that has waited, but not for one that starts', () => {
  const alertsAfterWaiting = (samples: number): string[] => {
    let master = 'first';
    const sample = watched(() => master);
    for (let taken = 0; taken < samples; taken += 1) sample(10, null, 300);
    master = 'second';
    return sample(200, null, 300);
  };
  assert.deepEqual(alertsAfterWaiting(2), []);
  assert.deepEqual(alertsAfterWaiting(20), ['messagesDropped']);
});
