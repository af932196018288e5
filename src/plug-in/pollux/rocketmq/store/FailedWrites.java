package pollux.rocketmq.store;

import pollux.rocketmq.support.BrokerLog;

/**
 * Remembers that a write to a mapped file has failed. The JVM reports that as an error on some thread, and RocketMQ restarts no
 * service whose thread has ended. So only a restart makes such a broker fit again, even after its disk has room.
 */
public final class FailedWrites {
  private volatile boolean hasFailed;

  /** A slave has no {@link WriteCheck}, so only the end of a thread shows its failed write. */
  public void watchThreads() {
    Thread.UncaughtExceptionHandler former = Thread.getDefaultUncaughtExceptionHandler();
    Thread.setDefaultUncaughtExceptionHandler((thread, failure) -> {
      if (failure instanceof InternalError) note();
      BrokerLog.LOG.error("pollux: the thread {} has ended.", thread.getName(), failure);
      if (former != null) former.uncaughtException(thread, failure);
    });
  }

  public void note() {
    hasFailed = true;
  }

  public boolean hasFailed() {
    return hasFailed;
  }
}
