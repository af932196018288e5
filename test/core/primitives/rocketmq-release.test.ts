import assert from 'node:assert/strict';
import { test } from 'node:test';
import { releaseOfOrdinal } from '../../../src/core/primitives/rocketmq-release.ts';

test("RocketMQ's ordinals are shown as releases, and impossible ones not at all", () => {
  assert.deepEqual([513, 479, 213, 0, 9_999].map(releaseOfOrdinal), ['5.5.0', '5.3.3', '4.0.0', null, null]);
});
