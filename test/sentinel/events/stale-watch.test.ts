import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  LOOK_INTERVAL_MS,
  StaleWatch,
  subscriberTimeoutMs,
} from '../../../src/sentinel/events/stale-watch.ts';

const WAIT_LIMIT_MS = 5_000;

function watchOf() {
  const node = { current: true, nowMs: 1_000, subscribers: 3, proven: ['a'] };
  const ended: [number, number][] = [];
  const watch = new StaleWatch({
    nodeApi: { isCurrent: () => node.current },
    clock: { now: () => ({ monotonicMs: node.nowMs, wallMs: 0 }) },
    timeoutMs: WAIT_LIMIT_MS,
    provenMasters: () => new Set(node.proven),
    endSubscribers: (which) => {
      if (which === 'unserved') return 0;
      const count = node.subscribers;
      node.subscribers = 0;
      return count;
    },
    onEnded: (...told) => ended.push(told),
  });
  /** Looks at intervals until so much time is over. */
  const passes = (ms: number): void => {
    const untilMs = node.nowMs + ms;
    while (node.nowMs < untilMs) {
      node.nowMs += LOOK_INTERVAL_MS;
      watch.look();
    }
  };
  return { node, watch, ended, passes };
}

describe('StaleWatch', () => {
  it('ends subscribers once the node was not current for so long, and says so once', () => {
    const { node, ended, passes } = watchOf();
    passes(60_000);
    node.current = false;
    passes(WAIT_LIMIT_MS - LOOK_INTERVAL_MS);
    assert.deepEqual(ended, []);
    passes(LOOK_INTERVAL_MS);
    assert.deepEqual(ended, [[3, WAIT_LIMIT_MS]]);
    passes(60_000);
    assert.equal(ended.length, 1);
  });

  it('keeps subscribers that come back, until the proof of a master ends', () => {
    const { node, passes } = watchOf();
    node.current = false;
    passes(WAIT_LIMIT_MS);
    node.subscribers = 2;
    node.proven = ['a', 'b'];
    passes(60_000);
    assert.equal(node.subscribers, 2);
    node.proven = ['a', 'c'];
    passes(LOOK_INTERVAL_MS);
    assert.equal(node.subscribers, 0);
  });

  it('begins anew each time the node was current: elections that end drive nobody away', () => {
    const { node, ended, passes } = watchOf();
    for (let election = 0; election < 10; election += 1) {
      node.current = false;
      passes(WAIT_LIMIT_MS - LOOK_INTERVAL_MS);
      node.current = true;
      passes(LOOK_INTERVAL_MS);
    }
    assert.deepEqual(ended, []);
  });

  it('does not count time in which the process was paused', () => {
    const { node, watch, ended } = watchOf();
    node.current = false;
    node.nowMs += 60_000;
    watch.look();
    assert.deepEqual(ended, []);
  });

  it('waits for several elections, whatever one takes', () => {
    assert.equal(subscriberTimeoutMs(50), 5_000);
    assert.equal(subscriberTimeoutMs(500), 5_000);
    assert.equal(subscriberTimeoutMs(2_000), 20_000);
  });
});
