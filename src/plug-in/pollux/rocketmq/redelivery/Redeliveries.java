package pollux.rocketmq.redelivery;

import java.util.EnumSet;
import java.util.HashMap;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.common.message.MessageAccessor;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageExtBrokerInner;
import org.apache.rocketmq.store.MessageStore;
import org.apache.rocketmq.store.PutMessageResult;
import org.apache.rocketmq.store.PutMessageStatus;
import org.apache.rocketmq.store.hook.PutMessageHook;
import pollux.rocketmq.release.ServiceThreads;
import pollux.rocketmq.sends.WriteGate;
import pollux.rocketmq.support.BrokerLog;

/**
 * Holds back the threads that deliver delayed messages, timer messages and unacknowledged POP messages while a master cannot
 * store them, as when its disk is full or it cannot create the next file of its log. Those threads give a message up for good if
 * the store refuses it a few times. Up to 5.3.1, one refusal is enough for a delayed message.
 */
public final class Redeliveries implements PutMessageHook {
  private static final String STOPS = "pollux: the broker stops before it could store a redelivery.";
  private static final long POLL_MS = 100;
  /** These refusals depend on the store's state, and not on the message, so the same write can succeed later. */
  private static final Set<PutMessageStatus> TRANSIENT_REFUSALS = EnumSet.of(
      PutMessageStatus.CREATE_MAPPED_FILE_FAILED, PutMessageStatus.OS_PAGE_CACHE_BUSY, PutMessageStatus.SERVICE_NOT_AVAILABLE);

  private final BrokerController broker;
  private final WriteGate gate;
  private final DiskRoom diskRoom;
  private volatile boolean isStopping;

  public Redeliveries(BrokerController broker, WriteGate gate, DiskRoom diskRoom) {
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
    while (!isStopping && isHeld(message)) pause();
    // A stopping broker shuts its store down before its scheduler, so every delayed message would be refused.
    if (isStopping && (ServiceThreads.isDelayThread() || isHeld(message))) leaveForNextStart();
    return null;
  }

  /**
   * Covers the refusals that {@link #executeBeforePutMessage} cannot foresee. Only the broker's stop or the end of its epoch limits
   * the attempts, because giving up would lose the message. Any other thread's write is made once.
   *
   * @param resultOf the store's result in what the write has returned, or null if the store has not decided yet
   */
  <T> T repeatWhileRefused(MessageExtBrokerInner message, Function<MessageExtBrokerInner, T> write, Function<T, PutMessageResult> resultOf) {
    if (!mustStore()) return write.apply(message);
    // The store changes a message before it refuses it. For example, it replaces a delayed message's topic with the scheduler's,
    // and a second attempt would take that for the message's destination.
    MessageExtBrokerInner unchanged = copyOf(message);
    for (boolean isFirst = true; ; isFirst = false) {
      T outcome = write.apply(isFirst ? message : copyOf(unchanged));
      PutMessageResult result = resultOf.apply(outcome);
      if (result == null || !TRANSIENT_REFUSALS.contains(result.getPutMessageStatus()) || !mustStore()) return outcome;
      gate.leave();
      if (isStopping) leaveForNextStart();
      if (isFirst) {
        BrokerLog.LOG.warn("pollux: the store has refused a message that is due, with {}. The thread {} repeats the write.",
            result.getPutMessageStatus(), Thread.currentThread().getName());
      }
      pause();
    }
  }

  /** Copies the fields that the broker's services fill in. The store sets the others. */
  private static MessageExtBrokerInner copyOf(MessageExtBrokerInner message) {
    MessageExtBrokerInner copy = new MessageExtBrokerInner();
    copy.setTopic(message.getTopic());
    copy.setQueueId(message.getQueueId());
    copy.setBody(message.getBody());
    copy.setFlag(message.getFlag());
    copy.setSysFlag(message.getSysFlag());
    copy.setTagsCode(message.getTagsCode());
    copy.setBornTimestamp(message.getBornTimestamp());
    copy.setBornHost(message.getBornHost());
    copy.setStoreHost(message.getStoreHost());
    copy.setReconsumeTimes(message.getReconsumeTimes());
    copy.setPropertiesString(message.getPropertiesString());
    if (message.getProperties() != null) MessageAccessor.setProperties(copy, new HashMap<>(message.getProperties()));
    return copy;
  }

  private static void pause() {
    LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(POLL_MS));
  }

  /** After an Exception, the scheduler skips its message, and the other two kinds of thread do not. So the scheduler gets an Error. */
  private static void leaveForNextStart() {
    if (ServiceThreads.isDelayThread()) throw new Error(STOPS);
    throw new IllegalStateException(STOPS);
  }

  /** Whether this broker is the master, and the current thread is one that gives refused messages up. */
  private boolean mustStore() {
    return gate.isOpen() && (ServiceThreads.isRedelivery() || ServiceThreads.isDelayThread());
  }

  private boolean isHeld(MessageExt message) {
    if (!mustStore()) return false;
    MessageStore store = broker.getMessageStore();
    return !store.getRunningFlags().isWriteable() || store.isOSPageCacheBusy() || diskRoom.wouldLose(message);
  }
}
