package pollux.rocketmq.store;

import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.Consumer;
import org.apache.rocketmq.store.CommitLogDispatcher;
import org.apache.rocketmq.store.DispatchRequest;
import pollux.rocketmq.support.BrokerLog;

/**
 * Clears the consume queues of a deleted topic, at the place in the log where the master deleted it. A broker that kept
 * them would deliver the deleted messages, and discard the entries of a new topic with that name as repetitions.
 *
 * <p>It runs before RocketMQ's own dispatchers, on every broker, and also while a broker replays its log after a crash.
 */
public final class DeletedTopics implements CommitLogDispatcher {
  private static final int MAX_REMEMBERED = 10_000;
  /** The dispatcher waits at most this long for entries that are still on their way into RocksDB. */
  private static final long QUEUED_WITHIN_MS = 200;

  public static final class Deletion {
    public final long logOffset;
    /** When a topic with the same name got its first message. Null until then. */
    public volatile Long reusedAtWallMs;

    public Deletion(long logOffset) {
      this.logOffset = logOffset;
    }
  }

  private final ConsumeQueues queues;
  private final LastDispatch lastDispatch;
  private final Consumer<String> onCleared;
  /** The last deletion of each topic. */
  private final Map<String, Deletion> deletions = Collections.synchronizedMap(new LinkedHashMap<String, Deletion>() {
    @Override
    protected boolean removeEldestEntry(Map.Entry<String, Deletion> eldest) {
      return size() > MAX_REMEMBERED;
    }
  });

  /** @param onCleared gets each topic whose queues a tombstone has cleared */
  public DeletedTopics(ConsumeQueues queues, LastDispatch lastDispatch, Consumer<String> onCleared) {
    this.queues = queues;
    this.lastDispatch = lastDispatch;
    this.onCleared = onCleared;
  }

  /** Null if the topic has not been deleted since the broker's start. */
  public Deletion lastDeletionOf(String topic) {
    return deletions.get(topic);
  }

  public boolean isDeletedSince(String topic, long logOffset) {
    Deletion deletion = deletions.get(topic);
    return deletion != null && deletion.logOffset >= logOffset;
  }

  /** A master calls this method too, because it deletes the queues before its tombstone is dispatched. */
  public void remember(String topic, long logOffset) {
    deletions.merge(topic, new Deletion(logOffset), (known, added) -> known.logOffset >= added.logOffset ? known : added);
  }

  @Override
  public void dispatch(DispatchRequest message) {
    try {
      String deleted = Tombstone.topicOf(message);
      if (deleted != null) clearTopic(deleted, message);
      else if (message.getConsumeQueueOffset() == 0 && ConsumeQueues.isQueued(message)) clearQueueThatBeginsAgain(message);
    } catch (RuntimeException failure) {
      // An exception would stop the dispatcher at this message for good. The next comparison finds the stale queue.
      BrokerLog.LOG.error("pollux: the consume queues of a deleted topic could not be cleared.", failure);
    }
  }

  private void clearTopic(String topic, DispatchRequest tombstone) {
    remember(topic, tombstone.getCommitLogOffset());
    queues.flush();
    lastDispatch.awaitQueued(QUEUED_WITHIN_MS);
    lastDispatch.forget();
    boolean hasCleared = false;
    for (QueueName name : queues.namesOf(topic)) hasCleared |= clearIfOlder(name, tombstone);
    if (hasCleared) onCleared.accept(topic);
  }

  /** A master without the plug-in writes no tombstone, and mqadmin's commands for cleaning up cause none either. */
  private void clearQueueThatBeginsAgain(DispatchRequest first) {
    if (clearIfOlder(ConsumeQueues.queueOf(first), first)) remember(first.getTopic(), first.getCommitLogOffset() - 1);
    Deletion deletion = deletions.get(first.getTopic());
    boolean isFirstReuse = deletion != null && deletion.reusedAtWallMs == null && deletion.logOffset < first.getCommitLogOffset();
    if (isFirstReuse) deletion.reusedAtWallMs = first.getStoreTimestamp();
  }

  /** During a replay of the log, the queue can already have the entries of later messages. */
  private boolean clearIfOlder(QueueName name, DispatchRequest message) {
    QueueEntries entries = queues.entriesOf(name);
    long end = entries.endIndex();
    if (end == 0 || entries.logOffsetAt(end - 1) >= message.getCommitLogOffset()) return false;
    queues.clear(name);
    BrokerLog.LOG.info("pollux: {} was deleted before offset {} of the log, so its {} entries are cleared.", name, message.getCommitLogOffset(), end);
    return true;
  }
}
