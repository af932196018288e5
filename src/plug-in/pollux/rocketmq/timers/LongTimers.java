package pollux.rocketmq.timers;

import java.util.Arrays;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.apache.rocketmq.common.message.MessageConst;
import org.apache.rocketmq.common.message.MessageDecoder;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.store.MessageStore;
import org.apache.rocketmq.store.PutMessageResult;
import org.apache.rocketmq.store.PutMessageStatus;
import org.apache.rocketmq.store.QueryMessageResult;
import org.apache.rocketmq.store.SelectMappedBufferResult;
import org.apache.rocketmq.store.timer.TimerMessageStore;
import pollux.rocketmq.support.BrokerLog;

/** Reads a timer message that is filed for a roll, finds the copy that a roll has stored, and stores such a copy. */
final class LongTimers {
  /** The index lists the newest messages of a key first. */
  private static final int MAX_CANDIDATES = 16;

  private final MessageStore store;
  private final TimerMessageStore timers;
  private final Predicate<MessageExt> wouldLose;

  LongTimers(MessageStore store, TimerMessageStore timers, Predicate<MessageExt> wouldLose) {
    this.store = store;
    this.timers = timers;
    this.wouldLose = wouldLose;
  }

  /** Null if the timer was due before the read time, so that a master has delivered it, or if the log no longer has it. */
  MessageExt pendingAt(TimerRecords.Location location, long readTimeMs) {
    if (location.offset < store.getMinPhyOffset()) return null;
    MessageExt message = store.lookMessageByOffset(location.offset, location.size);
    if (message == null || !TimerMessageStore.TIMER_TOPIC.equals(message.getTopic())) return null;
    return Long.parseLong(message.getProperty(TimerMessageStore.TIMER_OUT_MS)) < readTimeMs ? null : message;
  }

  /**
   * The log offset of a later copy of this timer. The search needs the id that every stock producer gives its messages, and the
   * store's index. Without them, a promotion rolls the timer once more, and it is delivered twice.
   */
  OptionalLong findCopy(MessageExt timer) {
    String id = timer.getProperty(MessageConst.PROPERTY_UNIQ_CLIENT_MESSAGE_ID_KEYIDX);
    if (id == null) return OptionalLong.empty();
    QueryMessageResult candidates = store.queryMessage(TimerMessageStore.TIMER_TOPIC, id, MAX_CANDIDATES, 0, Long.MAX_VALUE);
    try {
      for (SelectMappedBufferResult stored : candidates.getMessageMapedList()) {
        MessageExt candidate = MessageDecoder.decode(stored.getByteBuffer(), true, false);
        if (candidate != null && isLaterCopy(candidate, timer)) return OptionalLong.of(candidate.getCommitLogOffset());
      }
      return OptionalLong.empty();
    } finally {
      candidates.release();
    }
  }

  /** The id alone proves nothing: the index knows only its hash, a producer can reuse it, and the recall of a timer has it too. */
  static boolean isLaterCopy(MessageExt candidate, MessageExt timer) {
    Stream<String> keptProperties = Stream.of(
        MessageConst.PROPERTY_UNIQ_CLIENT_MESSAGE_ID_KEYIDX,
        MessageConst.PROPERTY_REAL_TOPIC,
        MessageConst.PROPERTY_REAL_QUEUE_ID,
        TimerMessageStore.TIMER_OUT_MS,
        TimerMessageStore.TIMER_DELETE_UNIQUE_KEY);
    return candidate.getCommitLogOffset() > timer.getCommitLogOffset()
        && candidate.getTopic().equals(timer.getTopic())
        && candidate.getBornTimestamp() == timer.getBornTimestamp()
        && Arrays.equals(candidate.getBody(), timer.getBody())
        && keptProperties.allMatch(name -> Objects.equals(candidate.getProperty(name), timer.getProperty(name)));
  }

  /**
   * Stores the timer again, as RocketMQ's roll does. Returns the log offset of the copy, or nothing if the caller has to try again.
   * Like a roll, the write does not wait for the slaves: they get the master's read time only after they have the log.
   */
  OptionalLong tryToRoll(MessageExt timer) {
    if (wouldLose.test(timer)) return OptionalLong.empty();
    PutMessageResult result = store.putMessage(timers.convertMessage(timer, true));
    PutMessageStatus status = result.getPutMessageStatus();
    if (status == PutMessageStatus.MESSAGE_ILLEGAL || status == PutMessageStatus.PROPERTIES_SIZE_EXCEEDED) {
      // No further attempt could succeed, and all other timers would wait for this one.
      BrokerLog.LOG.error("pollux: the timer at offset {} is lost, because the store refuses it with {}.", timer.getCommitLogOffset(), status);
      return OptionalLong.of(SettledMark.NO_COPY);
    }
    if (!result.isOk()) return OptionalLong.empty();
    // The count of waiting timers rises when the copy is filed.
    timers.addMetric(timer, -1);
    return OptionalLong.of(result.getAppendMessageResult().getWroteOffset());
  }
}
