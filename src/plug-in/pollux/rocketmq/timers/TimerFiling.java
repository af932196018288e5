package pollux.rocketmq.timers;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import org.apache.rocketmq.store.timer.TimerMessageStore;
import org.apache.rocketmq.store.timer.TimerRequest;
import pollux.rocketmq.membership.Mastership;

/**
 * RocketMQ's thread that files timers in the wheel, which also tells when it rests, and files no timer twice at a slave.
 *
 * <p>A slave that reaches its master's offset in the queue of timers has read up to two timers too many, and reads them again
 * later. That can happen in every round of the offset feed, and a promoted slave would deliver each of those timers twice.
 */
final class TimerFiling extends TimerMessageStore.TimerEnqueuePutService {
  private static final int MAX_RECENT = 4;
  /** The first round may have begun before the wait. The second has committed the offset in the queue when the third is counted. */
  private static final int ROUNDS_TO_REST = 3;
  private static final long POLL_MS = 2;

  private final Mastership mastership;
  /** The log offsets of the timers that this broker has filed last as a slave. Guarded by its own lock. */
  private final Deque<Long> recent = new ArrayDeque<>();
  private final AtomicLong idleRounds = new AtomicLong();

  TimerFiling(TimerMessageStore timers, Mastership mastership) {
    timers.super();
    this.mastership = mastership;
  }

  /** For {@link TimerIntake}: waits until all its timers are filed, and its offset is committed. Returns false if it stops before. */
  boolean awaitIdle(BooleanSupplier isStopping) {
    long awaited = idleRounds.get() + ROUNDS_TO_REST;
    while (idleRounds.get() < awaited && !isStopping.getAsBoolean()) {
      LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(POLL_MS));
    }
    return !isStopping.getAsBoolean();
  }

  /** After a truncation, other timers can get the same offsets. */
  void forgetRecent() {
    synchronized (recent) {
      recent.clear();
    }
  }

  @Override
  protected List<TimerRequest> fetchTimerRequests() throws InterruptedException {
    List<TimerRequest> fetched = super.fetchTimerRequests();
    if (fetched == null || fetched.isEmpty()) idleRounds.incrementAndGet();
    return fetched;
  }

  @Override
  protected void putMessageToTimerWheel(TimerRequest timer) {
    // A master has to deliver an overdue timer, even if it has filed that timer as a slave.
    if (mastership.masterEpoch() != null) {
      super.putMessageToTimerWheel(timer);
    } else if (isRecent(timer)) {
      timer.idempotentRelease(true);
    } else {
      super.putMessageToTimerWheel(timer);
      if (timer.isSucc()) remember(timer);
    }
  }

  private boolean isRecent(TimerRequest timer) {
    synchronized (recent) {
      return recent.contains(timer.getOffsetPy());
    }
  }

  private void remember(TimerRequest timer) {
    synchronized (recent) {
      if (recent.size() == MAX_RECENT) recent.removeFirst();
      recent.addLast(timer.getOffsetPy());
    }
  }
}
