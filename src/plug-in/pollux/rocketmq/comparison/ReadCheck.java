package pollux.rocketmq.comparison;

import java.util.OptionalLong;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.store.DispatchRequest;
import pollux.rocketmq.membership.MasterEpoch;
import pollux.rocketmq.store.BrokerStore;
import pollux.rocketmq.store.ConsumeQueues;
import pollux.rocketmq.store.QueueEntries;
import pollux.rocketmq.store.QueueName;
import pollux.rocketmq.support.BrokerLog;
import pollux.rocketmq.support.Clock;

/**
 * Finds a master that confirms messages which no consumer can read. It follows one message at a time from the log into
 * its consume queue, and then takes the next message that the master stores. Only {@link #unreadableMs} may be called by a second thread.
 */
public final class ReadCheck {
  /** A busy dispatcher can need this long for a message, so a shorter wait is not reported. */
  private static final long REPORTED_AFTER_MS = 2_000;

  /** A confirmed message that is not in its queue. */
  private static final class Unreadable {
    final MasterEpoch epoch;
    final DispatchRequest message;
    final long sinceMs = Clock.monotonicMs();
    boolean isLogged;

    Unreadable(MasterEpoch epoch, DispatchRequest message) {
      this.epoch = epoch;
      this.message = message;
    }
  }

  private final BrokerController broker;
  private final BrokerStore store;
  private MasterEpoch sampledEpoch;
  /** The offset at which the next sampled record begins. A master's log always ends where a record ends. */
  private long sampleOffset;
  private volatile Unreadable unreadable;

  public ReadCheck(BrokerController broker, BrokerStore store) {
    this.broker = broker;
    this.store = store;
  }

  /** For how long a confirmed message has been unreadable in this epoch, which is null on a slave. */
  public OptionalLong unreadableMs(MasterEpoch epoch) {
    Unreadable known = unreadable;
    if (known == null || known.epoch != epoch) return OptionalLong.empty();
    long ms = Clock.monotonicMs() - known.sinceMs;
    return ms < REPORTED_AFTER_MS ? OptionalLong.empty() : OptionalLong.of(ms);
  }

  void check(MasterEpoch epoch) {
    if (epoch != sampledEpoch) {
      sampledEpoch = epoch;
      sampleOffset = epoch.startOffset;
    }
    Unreadable known = unreadable;
    if (known != null && known.epoch == epoch && isUnreadable(known.message)) {
      if (!known.isLogged && unreadableMs(epoch).isPresent()) log(known);
      return;
    }
    unreadable = null;
    long logEnd = store.log.end();
    long recordEnd = store.log.endOfRecordAt(sampleOffset);
    if (sampleOffset >= logEnd || recordEnd > epoch.membership.confirmOffset()) return;
    DispatchRequest message = store.log.messageAt(sampleOffset);
    boolean isQueued = message != null && ConsumeQueues.isQueued(message);
    if (isQueued) watchIfUnreadable(epoch, message);
    sampleOffset = isQueued || recordEnd < 0 ? logEnd : recordEnd;
  }

  /** Returns whether this confirmed message is unreadable. */
  boolean watchIfUnreadable(MasterEpoch epoch, DispatchRequest message) {
    if (!isUnreadable(message)) return false;
    Unreadable known = unreadable;
    if (known == null || known.epoch != epoch) unreadable = new Unreadable(epoch, message);
    return true;
  }

  boolean isUnreadable(DispatchRequest message) {
    QueueName queue = ConsumeQueues.queueOf(message);
    long logOffset = message.getCommitLogOffset();
    QueueEntries entries = store.queues.entriesOf(queue);
    if (entries.logOffsetAt(message.getConsumeQueueOffset()) == logOffset) return false;
    boolean isExpired = logOffset < store.log.start();
    // mqadmin cleanUnusedTopic removes the queues of a topic without settings, and writes no tombstone.
    boolean isUnused = entries.endIndex() == 0 && broker.getTopicConfigManager().selectTopicConfig(queue.topic) == null;
    return !isExpired && !isUnused && !store.deletedTopics.isDeletedSince(queue.topic, logOffset);
  }

  private static void log(Unreadable known) {
    known.isLogged = true;
    DispatchRequest message = known.message;
    BrokerLog.LOG.error("pollux: no consumer can read the confirmed message at offset {} of the log, because {} lacks its entry {}.",
        message.getCommitLogOffset(), ConsumeQueues.queueOf(message), message.getConsumeQueueOffset());
  }
}
