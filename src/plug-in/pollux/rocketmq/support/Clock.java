package pollux.rocketmq.support;

import java.util.concurrent.TimeUnit;

/** The time for durations. A change of the host's date does not move it. */
public final class Clock {
  private Clock() {}

  public static long monotonicMs() {
    return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
  }
}
