import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FlowHistory } from '../../../../src/governance/topics/flows/history.ts';
import type { Figures } from '../../../../src/governance/topics/flows/views.ts';
import { Traffic } from './fixture.ts';

const MINUTE_MS = 60_000;
const UNKNOWN = { oldestAgeMs: null, writtenPerSecond: null, consumedPerSecond: null } as const;
const figures = (backlog: number): Figures => ({ ...UNKNOWN, backlog, timeToZeroMs: null, cause: 'slow' });

test('the history keeps the last hour, oldest first, and unknown figures stay unknown', () => {
  const history = new FlowHistory();
  for (let minute = 0; minute <= 90; minute += 1) history.record(figures(minute), minute * MINUTE_MS);
  const points = history.points(90 * MINUTE_MS);
  assert.equal(points.length, 60);
  assert.deepEqual(points[0], { ...UNKNOWN, agoMs: 59 * MINUTE_MS, backlog: 31, cause: 'slow' });
});

test('points of an earlier hour do not reappear in a gap', () => {
  const history = new FlowHistory();
  history.record(figures(1), 10 * MINUTE_MS);
  history.record(figures(2), 80 * MINUTE_MS);
  assert.deepEqual(
    history.points(80 * MINUTE_MS).map(({ backlog }) => backlog),
    [2],
  );
});

test("a topic's writes are kept from the first sample on, with a gap where its master could not be sampled", () => {
  const traffic = new Traffic();
  traffic.problem = 'It does not answer.';
  traffic.run(30);
  traffic.problem = null;
  traffic.set({ writes: 10 }).run(60);
  const historyOf = (topic?: string) => traffic.views.topicRateList({ topic, limit: 1 }).topics[0]?.history;
  const rates = historyOf(traffic.flow.topic)?.map(({ writtenPerSecond }) => writtenPerSecond) ?? [];
  assert.deepEqual([rates[0], rates.includes(null), rates.at(-1)], [4, true, 20]);
  assert.equal(historyOf(), undefined, 'a list of all topics would be too large with it');
});

test("the metrics get a topic's rate, and none while its master cannot be sampled", () => {
  const traffic = new Traffic();
  const rates = () => traffic.views.topicMeasures({ limit: 1 }).topics.map((one) => one.writtenPerSecond);
  assert.deepEqual(rates(), [4]);
  assert.deepEqual(traffic.views.topicMeasures({ limit: 0 }), { topics: [], leftOff: 1 });
  traffic.problem = 'connection refused';
  traffic.run(5);
  assert.deepEqual(rates(), [null]);
});
