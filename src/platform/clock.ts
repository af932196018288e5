/** The system's clock and timers, and the detection of stalls of this process. */
import { uptime } from 'node:os';
import type { ClockPort, TimerPort } from '../core/node/ports.ts';
import type { Instant } from '../core/primitives/instant.ts';

const NANOSECONDS_PER_MILLISECOND = 1e6;

/** The clocks of an operating system. */
export type RawClocks = {
  /** Stops while the machine is suspended, as Linux's CLOCK_MONOTONIC does. */
  monotonicMs(): number;
  wallMs(): number;
  /** Time since boot, including suspensions. It moves in steps of {@link UPTIME_STEP_MS}, and is slower to read. */
  uptimeMs(): number;
};

const UPTIME_STEP_MS = 10;
/** If the wall clock and the monotonic clock drift apart by more than this, the machine may have been suspended. */
const APART_MS = 2 * UPTIME_STEP_MS;
/** A suspension that the wall clock does not show is noticed after this long. */
const UPTIME_READ_EVERY_MS = 1_000;

/**
 * A monotonic clock that keeps counting while the machine is suspended. Other nodes keep running meanwhile, so a leader
 * that wakes up must not consider its lease valid. The length of a suspension is taken from the uptime, which is read
 * when the wall clock and the monotonic clock have drifted apart. They also do so when the wall clock is set; then
 * nothing is added.
 */
export function steadyClock(raw: RawClocks): ClockPort {
  const startedMs = raw.uptimeMs() - raw.monotonicMs();
  let suspendedMs = 0;
  let apartMs = raw.wallMs() - raw.monotonicMs();
  let readMs = raw.monotonicMs();
  return {
    now: () => {
      const monotonicMs = raw.monotonicMs();
      const wallMs = raw.wallMs();
      const nowApartMs = wallMs - monotonicMs;
      if (Math.abs(nowApartMs - apartMs) > APART_MS || monotonicMs - readMs >= UPTIME_READ_EVERY_MS) {
        readMs = monotonicMs;
        apartMs = nowApartMs;
        const missingMs = raw.uptimeMs() - monotonicMs - startedMs - suspendedMs;
        if (missingMs > APART_MS) suspendedMs += missingMs;
      }
      return { monotonicMs: monotonicMs + suspendedMs, wallMs };
    },
  };
}

/** The system's clock. Monotonic time keeps its fractions, because answer times can be below a millisecond. */
export const systemClock = (): ClockPort =>
  steadyClock({
    monotonicMs: () => Number(process.hrtime.bigint()) / NANOSECONDS_PER_MILLISECOND,
    wallMs: () => Date.now(),
    uptimeMs: () => uptime() * 1_000,
  });

/** The process's real timers. None of them keeps the process alive. */
export const systemTimers: TimerPort = {
  after(delayMs, action) {
    const timer = setTimeout(action, delayMs).unref();
    return () => clearTimeout(timer);
  },
};

type StallLimits = {
  /** The longest regular interval between two readings of the clocks. */
  readonly intervalMs: number;
  /** A clock reading that is overdue by more than this counts as a stall. */
  readonly stallMs: number;
  /** How far the wall clock and the monotonic clock may drift apart between two readings. */
  readonly jumpMs: number;
};

/**
 * `stallMs` is well below the shortest silence that makes a server suspect, and well above the usual pauses of a busy
 * machine.
 */
export const STALL_LIMITS: StallLimits = { intervalMs: 50, stallMs: 300, jumpMs: 500 };

/**
 * Returns a function that takes successive clock readings, and returns the time lost since the previous one, or 0. Time
 * is lost in a stall (a paused virtual machine, a blocked event loop), and when the wall clock is set.
 */
export function createStallDetector(limits: StallLimits): (now: Instant) => number {
  let last: Instant | null = null;
  return (now) => {
    const before = last;
    last = now;
    if (before === null) return 0;
    const passedMs = now.monotonicMs - before.monotonicMs;
    const lateMs = passedMs - limits.intervalMs;
    const apartMs = Math.abs(now.wallMs - before.wallMs - passedMs);
    return Math.max(lateMs > limits.stallMs ? lateMs : 0, apartMs > limits.jumpMs ? apartMs : 0);
  };
}
