import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TierClock } from '../../../src/core/node/tier-clock.ts';
import { nodeName } from '../../../src/core/primitives/identifiers.ts';

const NOON_MS = 1_700_000_000_000;
let nowMs = 0;

class Machine {
  readonly name;
  readonly clock;
  aheadSeconds;

  constructor(name: string, aheadSeconds = 0) {
    this.name = nodeName(name);
    this.clock = new TierClock(this.name, 3);
    this.aheadSeconds = aheadSeconds;
  }

  get now() {
    return {
      monotonicMs: nowMs + this.name.charCodeAt(0) * 1e6,
      wallMs: NOON_MS + nowMs + this.aheadSeconds * 1_000,
    };
  }
}

/** By how many seconds the tier's time is wrong on each machine, after all have talked for a while. */
function errorsAfterTalk(machines: readonly Machine[], delayMs = 20): number[] {
  for (let round = 0; round < 100; round += 1) {
    for (const from of machines) {
      for (const to of machines.filter((other) => other !== from)) {
        const note = from.clock.noteFor(to.name, from.now);
        nowMs += delayMs;
        to.clock.heard(from.name, note, to.now);
      }
    }
    nowMs += 500;
  }
  return machines.map(
    ({ clock, now }) => Math.round((clock.timeAt(now).wallMs - NOON_MS - nowMs) / 1_000) + 0,
  );
}

const threeMachines = () => [new Machine('a'), new Machine('b'), new Machine('w')] as const;

test('one clock that is set changes nothing, not even for a moment; two move the time', () => {
  const [a, b, w] = threeMachines();
  errorsAfterTalk([a, b, w]);
  a.aheadSeconds = 600;
  assert.equal(a.clock.timeAt(a.now).wallMs, b.now.wallMs);
  assert.deepEqual(errorsAfterTalk([a, b, w]), [0, 0, 0]);
  assert.equal(w.clock.aheadMs(w.now).get(a.name), 600_000);
  b.aheadSeconds = 60;
  assert.deepEqual(errorsAfterTalk([a, b, w]), [60, 60, 60]);
});

test('of two nodes, one that restarts with a wrong clock takes the time of the other, on a slow line too', () => {
  for (const aheadSeconds of [-600, 600]) {
    const [a, b, w] = threeMachines();
    errorsAfterTalk([a, b, w]);
    assert.deepEqual(errorsAfterTalk([a, new Machine('b', aheadSeconds)], 300), [0, 0]);
  }
});

test('two nodes that start with different clocks go by the earlier one, until the third decides', () => {
  const two = [new Machine('a'), new Machine('b', -600)];
  assert.deepEqual(errorsAfterTalk(two), [-600, -600]);
  assert.deepEqual(errorsAfterTalk([...two, new Machine('w')]), [0, 0, 0]);
});

test('a note that waited in a frozen process is no measurement', () => {
  const [a, b, w] = threeMachines();
  errorsAfterTalk([a, b, w]);
  const note = b.clock.noteFor(a.name, b.now);
  nowMs += 4_000;
  a.clock.heard(b.name, note, a.now);
  assert.equal(a.clock.aheadMs(a.now).get(b.name), 0);
});
