package pollux.rocketmq.timers;

import java.io.IOException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.store.timer.TimerMessageStore;
import pollux.rocketmq.release.PrivateFields;
import pollux.rocketmq.support.BrokerLog;
import pollux.rocketmq.support.Clock;

/**
 * RocketMQ's thread that reads the queue of timers, which also goes back after a truncation. After an unsafe election, a broker can
 * have read timers that it then truncates. RocketMQ would keep its offset, and skip as many timers of the new master.
 */
final class TimerIntake extends TimerMessageStore.TimerEnqueueGetService {
  /** RocketMQ's thread looks for new timers this many times in each slot's time. */
  private static final int LOOKS_PER_SLOT = 10;
  /** A promotion can truncate too, so a truncation does not wait for a thread that is reading a long backlog. */
  private static final long TRUNCATION_WAIT_MS = 500;
  private static final long POLL_MS = 2;

  /** Where the log and the queue of timers ended right after a truncation. */
  private static final class Ends {
    final long log;
    final long queue;

    Ends(long log, long queue) {
      this.log = log;
      this.queue = queue;
    }
  }

  private final TimerMessageStore timers;
  private final TimerFiling filing;
  private final TimerRecords records;
  /** Null if this thread has followed every truncation. Only this thread may move the offset, because a running read overwrites it. */
  private final AtomicReference<Ends> truncation = new AtomicReference<>();

  TimerIntake(TimerMessageStore timers, TimerFiling filing, TimerRecords records) {
    timers.super();
    this.timers = timers;
    this.filing = filing;
    this.records = records;
  }

  void noteTruncation(long logEnd, long queueEnd) {
    truncation.updateAndGet(earlier ->
        earlier == null ? new Ends(logEnd, queueEnd) : new Ends(Math.min(earlier.log, logEnd), Math.min(earlier.queue, queueEnd)));
    wakeup();
  }

  /** Once the log has grown again, a start after a crash could not tell that it was truncated. So the log waits for this thread. */
  void awaitTruncation() {
    long deadlineMs = Clock.monotonicMs() + TRUNCATION_WAIT_MS;
    while (truncation.get() != null && Clock.monotonicMs() < deadlineMs) {
      LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(POLL_MS));
    }
  }

  @Override
  public void run() {
    while (!isStopped()) {
      try {
        if (step()) continue;
      } catch (Throwable failure) {
        BrokerLog.LOG.error("pollux: this broker cannot take up its timers, and tries again.", failure);
      }
      waitForRunning(Math.max(1, timers.getPrecisionMs() / LOOKS_PER_SLOT));
    }
  }

  /** Returns whether more work may be waiting. */
  private boolean step() throws IOException {
    Ends ends = truncation.get();
    if (ends == null) return timers.enqueue(0);
    goBackTo(ends);
    truncation.compareAndSet(ends, null);
    return true;
  }

  private void goBackTo(Ends ends) throws IOException {
    if (!filing.awaitIdle(this::isStopped)) return;
    filing.forgetRecent();
    long offset = timers.getQueueOffset();
    if (offset <= ends.queue && !records.endsBeyond(ends.log)) return;
    BrokerLog.LOG.warn("pollux: timers were truncated. This broker had read their queue up to {}, and it now ends at {}.", offset, ends.queue);
    records.voidBeyond(ends.log);
    PrivateFields.setTimerQueueOffset(timers, Math.min(offset, ends.queue));
    if (!filing.awaitIdle(this::isStopped)) return;
    timers.prepareTimerCheckPoint();
    timers.getTimerCheckpoint().flush();
  }
}
