import assert from 'node:assert/strict';
import { describe, it, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { createStallDetector, steadyClock, systemClock, systemTimers } from '../../src/platform/clock.ts';

describe('steady clock', () => {
  /** A machine whose clocks a test moves. */
  function machine() {
    const clocks = { monotonicMs: 5_000, wallMs: 1_700_000_000_000, uptimeMs: 5_003 };
    let uptimeReads = 0;
    const clock = steadyClock({
      monotonicMs: () => clocks.monotonicMs,
      wallMs: () => clocks.wallMs,
      uptimeMs: () => {
        uptimeReads += 1;
        return Math.floor(clocks.uptimeMs / 10) * 10;
      },
    });
    return {
      clock,
      uptimeReads: () => uptimeReads,
      pass: (ms: number) => {
        clocks.monotonicMs += ms;
        clocks.wallMs += ms;
        clocks.uptimeMs += ms;
      },
      suspend: (ms: number, isWallSet = true) => {
        if (isWallSet) clocks.wallMs += ms;
        clocks.uptimeMs += ms;
      },
      setWall: (byMs: number) => {
        clocks.wallMs += byMs;
      },
    };
  }

  it('goes on while the machine is suspended', () => {
    const { clock, pass, suspend } = machine();
    pass(100);
    const before = clock.now().monotonicMs;
    suspend(30_000);
    const passedMs = clock.now().monotonicMs - before;
    assert.ok(Math.abs(passedMs - 30_000) <= 20, `${passedMs} ms`);
    pass(50);
    assert.equal(clock.now().monotonicMs - before, passedMs + 50);
  });

  it('adds up small steps, as of somebody who reads it while the machine is suspended', () => {
    const { clock, suspend } = machine();
    const before = clock.now().monotonicMs;
    for (let nth = 0; nth < 100; nth += 1) {
      suspend(5);
      clock.now();
    }
    assert.ok(clock.now().monotonicMs - before >= 470);
  });

  it('notices a suspension within a second where the wall clock stopped as well', () => {
    const { clock, pass, suspend } = machine();
    const before = clock.now().monotonicMs;
    suspend(30_000, false);
    pass(1_000);
    assert.ok(clock.now().monotonicMs - before >= 30_980);
  });

  it('takes nothing from a wall clock that was set, and reads the uptime rarely', () => {
    const { clock, pass, setWall, uptimeReads } = machine();
    const before = clock.now().monotonicMs;
    for (const byMs of [3_600_000, -7_200_000, 1]) {
      setWall(byMs);
      pass(10);
      clock.now();
    }
    assert.equal(clock.now().monotonicMs, before + 30);
    const reads = uptimeReads();
    for (let nth = 0; nth < 100; nth += 1) {
      pass(5);
      clock.now();
    }
    assert.equal(uptimeReads(), reads);
  });
});

describe('system clock', () => {
  describe('system clock', () => {
    it('never goes back, and shows fractions of a millisecond', () => {
      const clock = systemClock();
      const readings = Array.from({ length: 1_000 }, () => clock.now().monotonicMs);
      readings.reduce((before, next) => {
        assert.ok(next >= before);
        return next;
      });
      assert.ok(readings.some((reading) => !Number.isInteger(reading)));
    });

    it('tells the wall time in milliseconds', () => {
      const before = Date.now();
      const { wallMs } = systemClock().now();
      assert.ok(wallMs >= before && wallMs <= Date.now());
    });
  });
});

describe('system timers', () => {
  test('an action runs once, unless it is taken back', async () => {
    const ran: string[] = [];
    systemTimers.after(1, () => ran.push('kept'));
    const takeBack = systemTimers.after(1, () => ran.push('taken back'));
    takeBack();
    await pause(20);
    assert.deepEqual(ran, ['kept']);
    takeBack();
  });
});

describe('stall watch', () => {
  const limits = { intervalMs: 50, stallMs: 300, jumpMs: 500 };

  /** Feeds readings that are `passedMs` of monotonic and `wallMs` of wall time apart. */
  function detect(...steps: readonly (readonly [passedMs: number, wallMs: number])[]): number[] {
    const detector = createStallDetector(limits);
    let now = { monotonicMs: 1_000, wallMs: 1_700_000_000_000 };
    detector(now);
    return steps.map(([passedMs, wallMs]) => {
      now = { monotonicMs: now.monotonicMs + passedMs, wallMs: now.wallMs + wallMs };
      return detector(now);
    });
  }

  describe('stall watch', () => {
    it('is quiet while readings come about when they should', () => {
      assert.deepEqual(detect([50, 50], [349, 349], [50, 51], [1, 0]), [0, 0, 0, 0]);
    });

    it('reports by how much a reading came too late, once', () => {
      assert.deepEqual(detect([2_050, 2_050], [50, 50]), [2_000, 0]);
    });

    it('reports a wall clock that was set, in either direction', () => {
      assert.deepEqual(detect([50, 3_600_050], [50, 50], [50, -59_950]), [3_600_000, 0, 60_000]);
    });

    it('reports a machine that slept, which monotonic time does not count', () => {
      assert.deepEqual(detect([60, 30_060]), [30_000]);
    });

    it('takes a clock that is slowly corrected for what it is', () => {
      assert.deepEqual(detect([50, 52], [50, 48], [50, 549]), [0, 0, 0]);
    });
  });
});
