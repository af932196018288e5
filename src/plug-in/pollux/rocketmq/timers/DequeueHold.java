package pollux.rocketmq.timers;

import org.apache.rocketmq.store.timer.TimerMessageStore;
import pollux.rocketmq.release.PrivateFields;

/** Keeps a new master's read time where it is, by postponing the start of the thread that walks the wheel. */
final class DequeueHold {
  static final long NONE = 0;

  private final TimerMessageStore timers;
  private long lastNumber = NONE;
  private volatile long current = NONE;
  private long stockStartTimeMs;

  DequeueHold(TimerMessageStore timers) {
    this.timers = timers;
  }

  /** The number of the hold that stands, or {@link #NONE}. */
  long current() {
    return current;
  }

  synchronized void begin() {
    if (current == NONE) stockStartTimeMs = PrivateFields.dequeueStartTimeOf(timers);
    PrivateFields.setDequeueStartTime(timers, Long.MAX_VALUE);
    current = ++lastNumber;
  }

  /** Does nothing if a later promotion has begun another hold. */
  synchronized void end(long number) {
    if (number != current) return;
    current = NONE;
    PrivateFields.setDequeueStartTime(timers, stockStartTimeMs);
    timers.getDequeueGetService().wakeup();
  }
}
