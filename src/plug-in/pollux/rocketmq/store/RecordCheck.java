package pollux.rocketmq.store;

import java.util.NavigableMap;
import java.util.TreeMap;
import org.apache.rocketmq.store.DispatchRequest;

/**
 * Judges some records of a broker's log without another copy. RocketMQ has a checksum only for a message's body. But the consume
 * queues were built when the record was new, so they show a later change of its topic, its queue or its queue offset.
 */
public final class RecordCheck {
  /** A message begins with its size, a magic number and the checksum of its body. */
  private static final int IDENTITY_BYTES = LogReader.HEADER_BYTES + Integer.BYTES;

  private final BrokerStore store;
  private final LogReader log;

  public RecordCheck(BrokerStore store) {
    this.store = store;
    log = store.log;
  }

  /** Whether the records from {@code recordStart} up to {@code to} pass RocketMQ's checks, and no queue contradicts them. */
  public boolean isSound(long recordStart, long to) {
    if (!log.isIntact(recordStart, to)) return false;
    NavigableMap<Long, DispatchRequest> unqueued = new TreeMap<>();
    for (long offset = recordStart; offset >= 0 && offset < to; offset = log.endOfRecordAt(offset)) {
      DispatchRequest message = log.messageAt(offset);
      if (message == null) continue;
      if (message.getCommitLogOffset() != offset) return false;
      if (offset < store.dispatchedUpTo() && !hasEntry(message)) unqueued.put(offset, message);
    }
    // A message without an entry proves nothing, because its topic may have been deleted.
    return unqueued.isEmpty() || store.queues.namesWithEntries().stream().noneMatch(name -> pointsToAny(name, unqueued));
  }

  /** A number that is the same in two logs whose sound records have the same sizes and bodies. */
  public long digestOfMessages(long recordStart, long to) {
    long digest = 0;
    for (long offset = recordStart; offset >= 0 && offset < to; offset = log.endOfRecordAt(offset)) {
      digest = 31 * digest + log.checksum(offset, Math.min(offset + IDENTITY_BYTES, log.endOfRecordAt(offset)));
    }
    return digest;
  }

  /** The end of the last record that begins before {@code to}, or -1 if a header is broken. */
  public long endOfRecords(long recordStart, long to) {
    long offset = recordStart;
    while (offset >= 0 && offset < to) offset = log.endOfRecordAt(offset);
    return offset;
  }

  private boolean hasEntry(DispatchRequest message) {
    return store.queues.entriesOf(ConsumeQueues.queueOf(message)).logOffsetAt(message.getConsumeQueueOffset()) == message.getCommitLogOffset();
  }

  private boolean pointsToAny(QueueName name, NavigableMap<Long, DispatchRequest> unqueued) {
    QueueEntries entries = store.queues.entriesOf(name);
    long endIndex = QueueOutline.of(name, entries, unqueued.lastKey() + 1).endIndex;
    for (long index = endIndex - 1; entries.logOffsetAt(index) >= unqueued.firstKey(); index--) {
      DispatchRequest message = unqueued.get(entries.logOffsetAt(index));
      // RocksDB may have written the message's own entry in the meantime.
      if (message != null && !hasEntry(message)) return true;
    }
    return false;
  }
}
