package pollux.rocketmq.replication;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.store.MessageStore;
import org.apache.rocketmq.store.PutMessageResult;
import org.apache.rocketmq.store.hook.PutMessageHook;

/**
 * Holds back the threads that deliver delayed messages, timer messages and unacknowledged POP messages while a master cannot
 * store them, as when its disk is full. Those threads give a message up for good if the store refuses it a few times. Up to
 * 5.3.1, one refusal is enough for a delayed message.
 */
final class Redeliveries implements PutMessageHook {
  private static final String REVIVE_THREADS = "PopReviveService_";
  private static final String TIMER_THREADS = "TimerDequeuePutMessageService";
  private static final String DELAY_THREADS = "ScheduleMessageTimerThread_";
  private static final String STOPS = "pollux: the broker stops before it could store a redelivery.";
  private static final long POLL_MS = 100;

  private final BrokerController broker;
  private final WriteGate gate;
  private final DiskRoom diskRoom;
  private volatile boolean isStopping;

  Redeliveries(BrokerController broker, WriteGate gate, DiskRoom diskRoom) {
    this.broker = broker;
    this.gate = gate;
    this.diskRoom = diskRoom;
    // A stopping broker waits for these threads before it tells its plug-ins.
    Runtime.getRuntime().addShutdownHook(new Thread(this::stop, "pollux-stop"));
  }

  private void stop() {
    // A revive service that is switched off does not commit the progress of its current round.
    broker.getAckMessageProcessor().setPopReviveServiceStatus(false);
    isStopping = true;
  }

  @Override
  public String hookName() {
    return "polluxRedeliveries";
  }

  /** A master that has stepped down lets the store refuse, because it replaces its progress with its successor's. */
  @Override
  public PutMessageResult executeBeforePutMessage(MessageExt message) {
    while (!isStopping && isHeld(message)) LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(POLL_MS));
    if (!isStopping) return null;
    // A stopping broker shuts its store down before its scheduler. The scheduler skips a message after an Exception, but not after an Error.
    if (isDelayThread()) throw new Error(STOPS);
    // After an exception, the other two kinds of thread leave the message for the broker's next start.
    if (isHeld(message)) throw new IllegalStateException(STOPS);
    return null;
  }

  private boolean isHeld(MessageExt message) {
    if (!gate.isOpen() || !(isRedelivery() || isDelayThread())) return false;
    MessageStore store = broker.getMessageStore();
    return !store.getRunningFlags().isWriteable() || store.isOSPageCacheBusy() || diskRoom.wouldLose(message);
  }

  private static boolean isDelayThread() {
    return Thread.currentThread().getName().startsWith(DELAY_THREADS);
  }

  /** Whether the current thread delivers timer messages or POP messages. Unlike delayed messages, those wait for the slaves. */
  static boolean isRedelivery() {
    String thread = Thread.currentThread().getName();
    return thread.startsWith(REVIVE_THREADS) || thread.startsWith(TIMER_THREADS);
  }
}
