package pollux.rocketmq.release;

import org.apache.rocketmq.broker.transaction.TransactionalMessageCheckService;

/** Recognises the threads of the broker's own services by their names, because a message does not show who stores it. */
public final class ServiceThreads {
  private static final String REVIVE_THREADS = "PopReviveService_";
  private static final String TIMER_THREADS = "TimerDequeuePutMessageService";
  private static final String DELAY_THREADS = "ScheduleMessageTimerThread_";
  private static final String CHECK_THREAD = TransactionalMessageCheckService.class.getSimpleName();

  private ServiceThreads() {}

  /** Whether the current thread delivers timer messages or POP messages. Unlike delayed messages, those wait for the slaves. */
  public static boolean isRedelivery() {
    String thread = Thread.currentThread().getName();
    return thread.startsWith(REVIVE_THREADS) || thread.startsWith(TIMER_THREADS);
  }

  /** Whether the current thread delivers delayed messages. */
  public static boolean isDelayThread() {
    return Thread.currentThread().getName().startsWith(DELAY_THREADS);
  }

  /** Whether the current thread checks open transactions. */
  public static boolean isCheckThread() {
    return Thread.currentThread().getName().equals(CHECK_THREAD);
  }
}
