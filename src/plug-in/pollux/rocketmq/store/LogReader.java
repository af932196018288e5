package pollux.rocketmq.store;

import java.io.File;
import java.nio.ByteBuffer;
import java.util.function.Function;
import java.util.function.LongFunction;
import java.util.zip.CRC32;
import org.apache.rocketmq.common.message.MessageDecoder;
import org.apache.rocketmq.store.CommitLog;
import org.apache.rocketmq.store.DefaultMessageStore;
import org.apache.rocketmq.store.DispatchRequest;
import org.apache.rocketmq.store.SelectMappedBufferResult;
import org.apache.rocketmq.store.logfile.MappedFile;

/**
 * Reads a broker's commit log. The log is a sequence of records, and each record begins with its size and a magic number.
 * A record is a message, or the padding that fills a file when the next message does not fit into it.
 */
public final class LogReader {
  /** The checksum of a range, or the end of a record, that the log does not have. No CRC-32 is negative. */
  public static final long MISSING = -1;
  /** The end of a record whose bytes the disk has not taken. */
  static final long UNWRITTEN = -2;
  /** A message ends with its properties, or else with its topic and two zeros. So it hardly ever ends with this many zeros. */
  private static final int TELLTALE_ZEROS = 3;
  static final int HEADER_BYTES = 8;
  private static final int NO_RECORD = -1;

  private final DefaultMessageStore store;
  private final LongFunction<SelectMappedBufferResult> bytesFrom;

  public LogReader(DefaultMessageStore store) {
    this(store, store::getCommitLogData);
  }

  private LogReader(DefaultMessageStore store, LongFunction<SelectMappedBufferResult> bytesFrom) {
    this.store = store;
    this.bytesFrom = bytesFrom;
  }

  /** The store itself serves no read until it has started. This reader must not outlive the load, because it ignores a shutdown. */
  static LogReader duringLoad(DefaultMessageStore store) {
    return new LogReader(store, store.getCommitLog()::getData);
  }

  /** The offset of the oldest file that has not expired. */
  public long start() {
    return Math.max(0, store.getMinPhyOffset());
  }

  /** The offset of the oldest file on the disk, which may have expired. */
  public long startOnDisk() {
    MappedFile oldest = store.getCommitLog().getMappedFileQueue().getFirstMappedFile();
    return oldest == null ? 0 : oldest.getFileFromOffset();
  }

  public long end() {
    return store.getMaxPhyOffset();
  }

  public long startOfFile(long offset) {
    return offset - offset % fileBytes();
  }

  public long endOfFile(long offset) {
    return startOfFile(offset) + fileBytes();
  }

  /** The CRC-32 of the bytes from {@code from} up to {@code to}, or {@link #MISSING}. */
  public long checksum(long from, long to) {
    CRC32 checksum = new CRC32();
    for (long offset = from; offset < to; offset = endOfFile(offset)) {
      int length = (int) (Math.min(to, endOfFile(offset)) - offset);
      boolean isRead = read(offset, false, bytes -> {
        if (bytes.remaining() < length) return false;
        bytes.limit(length);
        checksum.update(bytes);
        return true;
      });
      if (!isRead) return MISSING;
    }
    return checksum.getValue();
  }

  /** Whether the log has a header at this offset, and that header is no record's. */
  public boolean hasBrokenHeaderAt(long offset) {
    return read(offset, false, bytes -> bytes.remaining() >= HEADER_BYTES && sizeAt(bytes, 0, offset) == NO_RECORD);
  }

  /** The end of the record that begins at this offset, or -1 if the log does not have that whole record. */
  public long endOfRecordAt(long offset) {
    return read(offset, -1L, bytes -> {
      int size = sizeAt(bytes, 0, offset);
      return size == NO_RECORD || size > bytes.remaining() ? -1L : offset + size;
    });
  }

  /**
   * The end of the record that begins at this offset, {@link #MISSING} or {@link #UNWRITTEN}. A failed write lacks at least
   * the record's last page, so this reads only the header and the last bytes.
   */
  long endOfWrittenRecordAt(long offset) {
    return read(offset, MISSING, bytes -> {
      int size = sizeAt(bytes, 0, offset);
      if (size == NO_RECORD) return UNWRITTEN;
      if (size > bytes.remaining()) return MISSING;
      boolean isSuspect = bytes.getInt(Integer.BYTES) != CommitLog.BLANK_MAGIC_CODE;
      for (int back = 1; back <= TELLTALE_ZEROS; back++) isSuspect &= bytes.get(size - back) == 0;
      // A producer can end a property with zeros, and that must not stop the master.
      return isSuspect && (isDiskFull(size) || !isIntact(offset, offset + size)) ? UNWRITTEN : offset + size;
    });
  }

  private boolean isDiskFull(int neededBytes) {
    MappedFile newest = store.getCommitLog().getMappedFileQueue().getLastMappedFile();
    return newest != null && new File(newest.getFileName()).getUsableSpace() < neededBytes;
  }

  /** Whether the log has a whole record at this offset, and RocketMQ can parse it. The body's checksum is not compared. */
  boolean isParsableAt(long offset) {
    if (endOfRecordAt(offset) < 0) return false;
    return read(offset, false, bytes -> store.getCommitLog().checkMessageAndReturnSize(bytes, false, false, false).isSuccess());
  }

  /** The message that begins at this offset, without its body. Null for padding, and for an incomplete or broken record. */
  public DispatchRequest messageAt(long offset) {
    if (endOfRecordAt(offset) < 0) return null;
    DispatchRequest message = read(offset, null, bytes -> store.getCommitLog().checkMessageAndReturnSize(bytes, false, false, false));
    return message != null && message.isSuccess() && message.getMsgSize() > 0 ? message : null;
  }

  /**
   * The start of the record that contains this offset, or of a broken header before it. Nothing points backwards in the
   * log, so this reads every header from the start of the file, or from {@code earlierStart} if that is in the same file.
   */
  public long startOfRecordAt(long offset, long earlierStart) {
    long from = Math.max(startOfFile(offset), earlierStart);
    return read(from, from, bytes -> {
      int position = 0;
      int size = sizeAt(bytes, position, from);
      while (size != NO_RECORD && from + position + size <= offset) {
        position += size;
        size = sizeAt(bytes, position, from);
      }
      return from + position;
    });
  }

  /** Whether the records from {@code recordStart} up to {@code to} pass RocketMQ's own checks, including the bodies' checksums. */
  public boolean isIntact(long recordStart, long to) {
    for (long offset = recordStart; offset < to; offset = endOfRecordAt(offset)) {
      if (endOfRecordAt(offset) < 0) return false;
      if (!read(offset, false, bytes -> store.getCommitLog().checkMessageAndReturnSize(bytes, true, false, true).isSuccess())) return false;
    }
    return true;
  }

  private int sizeAt(ByteBuffer bytes, int position, long offsetOfBytes) {
    if (bytes.limit() - position < HEADER_BYTES) return NO_RECORD;
    int size = bytes.getInt(position);
    boolean fitsFile = size >= HEADER_BYTES && offsetOfBytes + position + size <= endOfFile(offsetOfBytes);
    return beginsRecord(bytes.getInt(position + Integer.BYTES)) && fitsFile ? size : NO_RECORD;
  }

  /** A record is a message in either format, or the padding at the end of a file. */
  static boolean beginsRecord(int magic) {
    return magic == MessageDecoder.MESSAGE_MAGIC_CODE || magic == MessageDecoder.MESSAGE_MAGIC_CODE_V2
        || magic == CommitLog.BLANK_MAGIC_CODE;
  }

  /** Gives {@code reader} the bytes from this offset to the end of their file, which cannot be unmapped in the meantime. */
  private <T> T read(long offset, T ifMissing, Function<ByteBuffer, T> reader) {
    if (offset < start() || offset >= end()) return ifMissing;
    SelectMappedBufferResult held = bytesFrom.apply(offset);
    if (held == null) return ifMissing;
    try {
      // For the offset 0, the store returns the oldest file even if that file begins later.
      return held.getStartOffset() == offset ? reader.apply(held.getByteBuffer()) : ifMissing;
    } finally {
      held.release();
    }
  }

  private int fileBytes() {
    return store.getMessageStoreConfig().getMappedFileSizeCommitLog();
  }
}
