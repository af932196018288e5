package pollux.rocketmq.replication;

import java.util.concurrent.TimeUnit;

/** The time for durations. A change of the host's date does not move it. */
final class Clock {
  private Clock() {}

  static long monotonicMs() {
    return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
  }
}
