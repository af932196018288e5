package pollux.rocketmq.store;

import java.io.File;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Paths;
import java.util.Map;
import java.util.function.Supplier;
import org.apache.rocketmq.common.ServiceThread;
import org.apache.rocketmq.common.UtilAll;
import org.apache.rocketmq.store.ConsumeQueue;
import org.apache.rocketmq.store.DefaultMessageStore;
import org.apache.rocketmq.store.config.StorePathConfigHelper;
import org.apache.rocketmq.store.logfile.MappedFile;
import org.apache.rocketmq.store.queue.ConsumeQueueInterface;

/**
 * Changes the end of a broker's log, and keeps what is removed in {@link RemovedBytes}. The caller makes sure that nothing is appended in
 * the meantime, and that one thread at a time uses this class.
 */
public final class LogTail {
  private static final int CHUNK_BYTES = 65_536;

  private final DefaultMessageStore store;
  private final Supplier<ServiceThread> dispatcher;
  private final LogReader log;
  private volatile Runnable afterTruncation = () -> {};
  final RemovedBytes removed;
  /** Null unless a handshake is under way. */
  private OpenLogFiles filesBeforeHandshake;
  private long endBeforeHandshake;

  public LogTail(DefaultMessageStore store, Supplier<ServiceThread> dispatcher) {
    this.store = store;
    this.dispatcher = dispatcher;
    log = new LogReader(store);
    removed = new RemovedBytes(Paths.get(store.getMessageStoreConfig().getStorePathRootDir()));
  }

  /** The listener runs after each truncation that has shortened the log, before anything is appended. */
  public void afterTruncation(Runnable listener) {
    afterTruncation = listener;
  }

  /** For a repair. */
  public void truncate(long recordStart) throws IOException {
    truncate(recordStart, RemovedBytes.Kind.REPAIR);
  }

  /** Called before a slave connects, because RocketMQ's handshake may truncate the log. {@link #endHandshake} has to follow. */
  public void beginHandshake() {
    filesBeforeHandshake = OpenLogFiles.newestOf(store);
    endBeforeHandshake = log.end();
  }

  /** Completes the truncation that a handshake has made, if any. Called before the slave appends to its log again. */
  public void endHandshake() throws IOException {
    resumeDispatcher();
    try (OpenLogFiles files = filesBeforeHandshake) {
      filesBeforeHandshake = null;
      if (files != null) files.keep(log.end(), endBeforeHandshake, removed, RemovedBytes.Kind.TAIL);
    }
    // If the erasure fails, the next call repeats it.
    eraseUpTo(endBeforeHandshake);
    endBeforeHandshake = 0;
  }

  private void truncate(long recordStart, RemovedBytes.Kind kind) throws IOException {
    long formerEnd = log.end();
    keep(recordStart, formerEnd, kind);
    // RocketMQ would otherwise wait 5 s for the dispatcher to reach the confirm offset.
    holdDispatcher();
    try {
      store.truncateDirtyFiles(recordStart);
    } catch (RuntimeException failure) {
      if (log.end() > recordStart) throw failure;
    } finally {
      resumeDispatcher();
    }
    eraseUpTo(formerEnd);
  }

  /**
   * Starts the dispatcher again if a truncation has left it stopped. After RocketMQ has truncated, it parses the records from the
   * confirm offset on, and fails at one whose topic has more than 127 characters. Only a master needs the result of that step, and
   * a promotion repeats it.
   */
  private void resumeDispatcher() {
    ServiceThread thread = dispatcher.get();
    if (thread.isStopped() && !store.isShutdown()) thread.start();
  }

  /** Completes RocketMQ's own removal of an invalid last record, if the log now ends before {@code formerEnd}. */
  public void eraseInvalidUpTo(long formerEnd) throws IOException {
    keep(log.end(), formerEnd, RemovedBytes.Kind.INVALID);
    eraseUpTo(formerEnd);
  }

  private void keep(long from, long to, RemovedBytes.Kind kind) {
    if (from >= to) return;
    try (OpenLogFiles files = new OpenLogFiles(store, from)) {
      files.keep(from, to, removed, kind);
    }
  }

  /**
   * Overwrites with zeros what a truncation has removed, if the log now ends before {@code formerEnd}. RocketMQ only moves
   * the end of a file, and at its next start it accepts the removed messages and queue entries again. Zeros in the first
   * header would not do, because the next message overwrites that header.
   */
  private void eraseUpTo(long formerEnd) throws IOException {
    long end = log.end();
    if (end >= formerEnd) return;
    afterTruncation.run();
    // The truncation has deleted all later files.
    MappedFile last = store.getCommitLog().getMappedFileQueue().getLastMappedFile();
    if (last != null) {
      long fileStart = last.getFileFromOffset();
      erase(new File(last.getFileName()), end - fileStart, Math.min(formerEnd - fileStart, last.getFileSize()));
    }
    for (Map<Integer, ConsumeQueueInterface> ofTopic : store.getConsumeQueueTable().values()) {
      for (ConsumeQueueInterface queue : ofTopic.values()) {
        if (queue instanceof ConsumeQueue) eraseEntriesAfterEnd(queue);
      }
    }
  }

  /**
   * Truncates the log at the first record that the dispatcher could not parse: one that the slave has copied only in part, or a
   * hole from a full disk. If the next master's log ends there, RocketMQ refuses to truncate, and the slave never replicates again.
   */
  public void removeInvalidTail() throws IOException {
    long offset = store.getReputFromOffset();
    while (log.isParsableAt(offset)) offset = log.endOfRecordAt(offset);
    if (offset >= log.start() && offset < log.end()) truncate(offset, RemovedBytes.Kind.INVALID);
  }

  /**
   * Completes the padding of the last file. Up to 5.3.1, the dispatcher moves to the next file as soon as it sees the
   * padding's header. It would never see the messages that a new master writes into the rest of that padding.
   */
  public void completePadding() {
    long fileEnd = log.endOfFile(log.end());
    byte[] zeros = new byte[CHUNK_BYTES];
    while (log.end() < fileEnd) {
      int length = (int) Math.min(zeros.length, fileEnd - log.end());
      if (!store.appendToCommitLog(log.end(), zeros, 0, length)) throw new IllegalStateException("pollux cannot pad the log's last file.");
    }
  }

  /**
   * Keeps the dispatcher where it is, by setting the confirm offset to its position. That position is the start of a
   * record, while a confirm offset can lie inside a large message that a slave has copied in part.
   */
  public void holdDispatcher() {
    store.setConfirmOffset(store.getReputFromOffset());
  }

  private void eraseEntriesAfterEnd(ConsumeQueueInterface queue) throws IOException {
    int fileBytes = store.getMessageStoreConfig().getMappedFileSizeConsumeQueue();
    long end = queue.getMaxOffsetInQueue() * ConsumeQueue.CQ_STORE_UNIT_SIZE;
    String root = StorePathConfigHelper.getStorePathConsumeQueue(store.getMessageStoreConfig().getStorePathRootDir());
    String name = UtilAll.offset2FileName(end - end % fileBytes);
    File file = new File(String.join(File.separator, root, queue.getTopic(), String.valueOf(queue.getQueueId()), name));
    if (!file.isFile()) return;
    long from = end % fileBytes;
    long to = from;
    try (RandomAccessFile entries = new RandomAccessFile(file, "r")) {
      // An entry is the message's offset in the log, its size and its tag. The size of an unused entry is 0.
      for (; to < fileBytes; to += ConsumeQueue.CQ_STORE_UNIT_SIZE) {
        entries.seek(to);
        long logOffset = entries.readLong();
        if (entries.readInt() == 0) break;
        // The dispatcher runs again, and may have added this entry since the queue's end was read.
        if (logOffset < log.end()) from = to + ConsumeQueue.CQ_STORE_UNIT_SIZE;
      }
    }
    erase(file, from, to);
  }

  private static void erase(File file, long from, long to) throws IOException {
    if (from >= to) return;
    byte[] zeros = new byte[CHUNK_BYTES];
    try (RandomAccessFile open = new RandomAccessFile(file, "rw")) {
      open.seek(from);
      for (long position = from; position < to; position += zeros.length) {
        open.write(zeros, 0, (int) Math.min(zeros.length, to - position));
      }
      open.getFD().sync();
    }
  }
}
