package pollux.rocketmq.peers;

import java.util.function.Consumer;
import pollux.rocketmq.support.BrokerLog;
import pollux.rocketmq.support.Clock;

/**
 * A thread that repeats one task of a slave while the slave follows one master. Each master gets new threads, because a
 * request to the previous master may hang until its timeout.
 */
public abstract class SlaveLoop {
  /** A new master refuses requests until it has taken its role. Failures in this time are retried sooner, and not logged. */
  private static final long STARTING_MS = 2_000;
  private static final long STARTING_PAUSE_MS = 50;

  private final String threadName;
  private final String task;
  private final long failurePauseMs;
  private final long startedMs = Clock.monotonicMs();
  private volatile boolean isStopped;
  /** The last line in the log about this task, which is not repeated. */
  private String lastReport = "";

  /** @param task completes the sentence "This slave cannot" */
  protected SlaveLoop(String threadName, String task, long failurePauseMs) {
    this.threadName = threadName;
    this.task = task;
    this.failurePauseMs = failurePauseMs;
  }

  protected abstract void step() throws Exception;

  public final void start() {
    Thread thread = new Thread(this::run, threadName);
    thread.setDaemon(true);
    thread.start();
  }

  /** A task changes the broker only while it holds this object's lock and is not stopped. So the broker may now change its role. */
  public final synchronized void stop() {
    isStopped = true;
    notifyAll();
  }

  protected final boolean isStopped() {
    return isStopped;
  }

  protected final void report(Consumer<String> log, String text) {
    if (!isStopped && !text.equals(lastReport)) log.accept("pollux: this slave " + text);
    lastReport = text;
  }

  protected final synchronized void pause(long ms) {
    try {
      if (!isStopped) wait(ms);
    } catch (InterruptedException interrupted) {
      isStopped = true;
    }
  }

  private void run() {
    while (!isStopped) {
      try {
        step();
      } catch (Throwable failure) {
        // An Error, such as a lack of memory, must not end the thread either.
        boolean isStarting = Clock.monotonicMs() - startedMs < STARTING_MS;
        if (!isStarting) report(BrokerLog.LOG::warn, "cannot " + task + ", and keeps trying: " + failure);
        pause(isStarting ? STARTING_PAUSE_MS : failurePauseMs);
      }
    }
  }
}
