package pollux.rocketmq.release;

import java.io.IOException;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.schedule.ScheduleMessageService;
import org.apache.rocketmq.broker.transaction.TransactionalMessageCheckService;
import org.apache.rocketmq.common.ServiceThread;
import org.apache.rocketmq.store.timer.TimerMessageStore;

/** Recognises the threads of the broker's own services by their names, because a message does not show who stores it. */
public final class ServiceThreads {
  private static final String REVIVE_THREADS = "PopReviveService_";
  private static final String TIMER_THREADS = "TimerDequeuePutMessageService";
  private static final String DELAY_THREADS = "ScheduleMessageTimerThread_";
  private static final String CHECK_THREAD = TransactionalMessageCheckService.class.getSimpleName();

  private ServiceThreads() {}

  /**
   * Stops a starting broker whose release names one of these threads differently. The plug-in would not recognise that thread, and
   * would let it give messages up without any error. The threads do not run yet, but each takes the name of its service.
   */
  public static void checkNames(BrokerController broker) {
    requireNames(REVIVE_THREADS, broker.getAckMessageProcessor().getPopReviveServices());
    // A broker with timerWheelEnable=false has no timer store.
    TimerMessageStore timers = broker.getTimerMessageStore();
    if (timers != null) requireNames(TIMER_THREADS, timers.getDequeuePutMessageServices());
    // The broker creates its own instance only after it has loaded its plug-ins.
    requireNames(CHECK_THREAD, new TransactionalMessageCheckService(broker));
    requireDelayThreads();
  }

  private static void requireNames(String prefix, ServiceThread... services) {
    for (ServiceThread service : services) {
      if (!service.getServiceName().startsWith(prefix)) throw renamed(prefix);
    }
  }

  /** The scheduler creates its pool of threads only at a promotion. Until then, their name shows only in its class file. */
  private static void requireDelayThreads() {
    try {
      if (!ConstantPool.of(ScheduleMessageService.class).hasLiteral(DELAY_THREADS)) throw renamed(DELAY_THREADS);
    } catch (IOException failure) {
      throw Requirements.unfitRelease("its class ScheduleMessageService cannot be read");
    }
  }

  private static IllegalStateException renamed(String prefix) {
    return Requirements.unfitRelease("its threads " + prefix + " have another name");
  }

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
    return Thread.currentThread().getName().startsWith(CHECK_THREAD);
  }
}
