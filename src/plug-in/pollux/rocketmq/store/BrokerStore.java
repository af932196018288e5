package pollux.rocketmq.store;

import java.util.Map;
import java.util.function.Consumer;
import org.apache.rocketmq.common.TopicConfig;
import org.apache.rocketmq.store.DefaultMessageStore;
import org.apache.rocketmq.store.RunningFlags;

/** The plug-in's view of a broker's message store. */
public final class BrokerStore {
  private static final int MAX_RECORDS_AHEAD = 10_000;

  public final LogReader log;
  public final LogTail tail;
  public final ConsumeQueues queues;
  public final RemovedEntries removedEntries;
  public final LastDispatch lastDispatch;
  public final FailedWrites failedWrites = new FailedWrites();
  public final DeletedTopics deletedTopics;
  /** The offset of the log up to which the queues were last found equal to a master's, since the broker's start. */
  public volatile long queuesEqualUpTo;
  private final DefaultMessageStore store;

  /** Adds the plug-in's dispatchers, so it has to be called before the store loads its files. */
  public BrokerStore(DefaultMessageStore store, LogTail tail, Map<String, TopicConfig> topics, Consumer<String> onTopicCleared) {
    this.store = store;
    log = new LogReader(store);
    this.tail = tail;
    queues = new ConsumeQueues(store, topics);
    removedEntries = new RemovedEntries(queues, tail.removed);
    lastDispatch = new LastDispatch(queues);
    deletedTopics = new DeletedTopics(queues, lastDispatch, onTopicCleared);
    store.getDispatcherList().addFirst(deletedTopics);
    store.getDispatcherList().addLast(lastDispatch);
  }

  /** The offset of the log up to which the messages have been given to the consume queues. */
  public long dispatchedUpTo() {
    return store.getReputFromOffset();
  }

  /** Whether the dispatcher is at this offset, although a whole and confirmed record begins there. */
  public boolean awaitsDispatchAt(long offset) {
    long recordEnd = log.endOfRecordAt(offset);
    return recordEnd >= 0 && recordEnd <= store.getConfirmOffset() && dispatchedUpTo() == offset;
  }

  /** The start of the record that contains this confirmed offset. The search begins at the dispatcher, and gives up if that is far behind. */
  public long startOfRecordAt(long confirmOffset) {
    long start = dispatchedUpTo();
    for (int records = 0; start >= 0 && start < confirmOffset && records < MAX_RECORDS_AHEAD; records++) {
      long end = log.endOfRecordAt(start);
      if (end > confirmOffset) return start;
      start = end;
    }
    return confirmOffset;
  }

  /** Whether the store has found its disk full, or has failed to write. A starting broker is fenced, which is no fault. */
  public boolean isUnwritable() {
    RunningFlags flags = store.getRunningFlags();
    return !flags.isWriteable() && !flags.isFenced();
  }
}
