package pollux.rocketmq.store;

import java.lang.reflect.Method;
import java.util.Collections;
import java.util.HashSet;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.IntConsumer;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.common.TopicConfig;
import org.apache.rocketmq.common.sysflag.MessageSysFlag;
import org.apache.rocketmq.store.CommitLogDispatcher;
import org.apache.rocketmq.store.DefaultMessageStore;
import org.apache.rocketmq.store.DispatchRequest;
import org.apache.rocketmq.store.queue.ConsumeQueueInterface;
import org.apache.rocketmq.store.queue.CqUnit;

/** A broker's consume queues, whether it keeps them in files or in RocksDB. Each broker builds them from its own log. */
public final class ConsumeQueues {
  private static final String BUILDER_CLASS = "CommitLogDispatcherBuildConsumeQueue";
  /** A queue that begins in the middle of a file fills the entries before its first one with this size. */
  private static final int SIZE_OF_FILLER = Integer.MAX_VALUE;

  private final DefaultMessageStore store;
  private final Map<String, TopicConfig> topics;
  private final CommitLogDispatcher builder;

  public ConsumeQueues(DefaultMessageStore store, Map<String, TopicConfig> topics) {
    this.store = store;
    this.topics = topics;
    builder = store.getDispatcherList().stream()
        .filter(dispatcher -> dispatcher.getClass().getSimpleName().equals(BUILDER_CLASS))
        .findFirst()
        .orElseThrow(() -> new LinkageError("the store has no " + BUILDER_CLASS));
  }

  /** Whether RocketMQ gives this message an entry in a consume queue. */
  public static boolean isQueued(DispatchRequest message) {
    int type = MessageSysFlag.getTransactionValue(message.getSysFlag());
    return type != MessageSysFlag.TRANSACTION_PREPARED_TYPE && type != MessageSysFlag.TRANSACTION_ROLLBACK_TYPE;
  }

  public static QueueName queueOf(DispatchRequest message) {
    return new QueueName(message.getTopic(), message.getQueueId());
  }

  /**
   * All queues that have or had entries. Light message queues are left out, because the log does not name them as a topic.
   * A set can have tens of thousands of queues that never got a message, so those are neither sorted nor returned.
   */
  public NavigableSet<QueueName> namesWithEntries() {
    Set<String> allTopics = new HashSet<>(store.getConsumeQueueTable().keySet());
    allTopics.addAll(topics.keySet());
    NavigableSet<QueueName> names = new TreeSet<>();
    for (String topic : allTopics) {
      if (MixAll.isLmq(topic)) continue;
      forEachIdOf(topic, id -> {
        ConsumeQueueInterface queue = store.getConsumeQueue(topic, id);
        if (queue != null && queue.getMaxOffsetInQueue() > 0) names.add(new QueueName(topic, id));
      });
    }
    return names;
  }

  public Set<QueueName> namesOf(String topic) {
    Set<QueueName> names = new TreeSet<>();
    forEachIdOf(topic, id -> names.add(new QueueName(topic, id)));
    return names;
  }

  /** With RocksDB, the store's table has only the queues that were used since the start. So the topic's settings count too. */
  private void forEachIdOf(String topic, IntConsumer action) {
    TopicConfig settings = topics.get(topic);
    int count = settings == null ? 0 : Math.max(settings.getReadQueueNums(), settings.getWriteQueueNums());
    for (int id = 0; id < count; id++) action.accept(id);
    Map<Integer, ConsumeQueueInterface> used = store.getConsumeQueueTable().get(topic);
    for (int id : used == null ? Collections.<Integer>emptySet() : used.keySet()) {
      if (id < 0 || id >= count) action.accept(id);
    }
  }

  /** A queue that does not exist has no entries. */
  public QueueEntries entriesOf(QueueName name) {
    ConsumeQueueInterface queue = store.getConsumeQueue(name.topic, name.id);
    return new QueueEntries() {
      @Override
      public long firstIndex() {
        return queue == null ? 0 : Math.max(0, queue.getMinOffsetInQueue());
      }

      @Override
      public long endIndex() {
        return queue == null ? 0 : queue.getMaxOffsetInQueue();
      }

      @Override
      public long logOffsetAt(long index) {
        if (index < firstIndex() || index >= endIndex()) return UNREADABLE;
        CqUnit entry = queue.get(index);
        return entry == null || entry.getSize() == SIZE_OF_FILLER ? UNREADABLE : entry.getPos();
      }
    };
  }

  /**
   * The offset of the log at which the newest message of all queues ends. Only valid while the store loads. If that message is in
   * a {@code BatchConsumeQueue}, RocketMQ gives the message's start instead. Such a queue ignores a message that is dispatched twice.
   *
   * <p>The offset is {@link LogReader#MISSING} before 5.3.4. Releases up to 5.3.1 dispatch nothing as they load after an orderly stop,
   * and the plug-in refuses 5.3.2 and 5.3.3.
   */
  long endInLogAtLoad() {
    try {
      Object queueStore = queueStore();
      for (Method method : queueStore.getClass().getMethods()) {
        if (!method.getName().equals("getDispatchFromPhyOffset")) continue;
        // From 5.5 on, the method asks whether the last stop was orderly.
        return (Long) (method.getParameterCount() == 0 ? method.invoke(queueStore) : method.invoke(queueStore, true));
      }
      return LogReader.MISSING;
    } catch (ReflectiveOperationException failure) {
      throw new IllegalStateException("pollux cannot read where the consume queues end.", failure);
    }
  }

  /** Gives the message its entry, as the dispatcher does. */
  void append(DispatchRequest message) {
    builder.dispatch(message);
  }

  /**
   * Writes the entries that wait for a batch to fill. RocksDB's queues of 5.2 and 5.3 collect them on the dispatcher's thread,
   * so only that thread may call this method, unless the dispatcher rests.
   */
  void flush() {
    try {
      DefaultMessageStore.class.getMethod("finishCommitLogDispatch").invoke(store);
    } catch (NoSuchMethodException missing) {
      // The other releases write each entry at once, or on a thread of their own.
    } catch (ReflectiveOperationException failure) {
      throw new IllegalStateException("pollux cannot write the entries of the consume queues.", failure);
    }
  }

  /** Lets an empty queue continue at this index, as if its earlier messages had expired. The log must not begin at 0. */
  void beginAt(QueueName name, long index, long logStart) {
    append(new DispatchRequest(name.topic, name.id, index - 1, 0, 1, 0));
    flush();
    ConsumeQueueInterface queue = store.getConsumeQueue(name.topic, name.id);
    if (queue != null) queue.correctMinOffset(logStart);
  }

  /**
   * Removes all entries. Unlike the deletion of a topic, this leaves alone the index that a master gives to the queue's next
   * message, because the master may have stored later messages already.
   */
  void clear(QueueName name) {
    ConsumeQueueInterface queue = store.getConsumeQueue(name.topic, name.id);
    if (queue == null) return;
    try {
      Object queueStore = queueStore();
      Method destroy = queueStore.getClass().getMethod("destroy", ConsumeQueueInterface.class);
      destroy.invoke(queueStore, queue);
    } catch (NoSuchMethodException missing) {
      // The store that writes both files and RocksDB lacks that method.
      queue.destroy();
    } catch (ReflectiveOperationException failure) {
      throw new IllegalStateException("pollux cannot clear " + name, failure);
    }
  }

  /** By reflection, because the type of the store of queues differs between releases. */
  private Object queueStore() throws ReflectiveOperationException {
    return DefaultMessageStore.class.getMethod("getQueueStore").invoke(store);
  }
}
