package pollux.rocketmq.timers;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.function.Predicate;
import org.apache.rocketmq.store.SelectMappedBufferResult;
import org.apache.rocketmq.store.logfile.MappedFile;
import org.apache.rocketmq.store.timer.TimerLog;
import org.apache.rocketmq.store.timer.TimerMessageStore;
import org.apache.rocketmq.store.timer.TimerWheel;

/**
 * Reads and voids the records of a broker's timer log. A record points to a message in the commit log, and to the previous record
 * of its slot. A slot of the wheel points to its last record.
 */
final class TimerRecords {
  // The positions of a record's fields.
  private static final int PREVIOUS = 4;
  private static final int FLAGS = 12;
  private static final int FILED_AT_MS = 16;
  private static final int SLOT_DISTANCE_MS = 24;
  private static final int MESSAGE_OFFSET = 28;
  private static final int MESSAGE_SIZE = 36;
  /** RocketMQ cannot read a message of this size, and skips its record. */
  private static final int VOID_SIZE = 0;

  /** Where a timer message lies in the commit log. */
  static final class Location {
    final long offset;
    final int size;

    Location(long offset, int size) {
      this.offset = offset;
      this.size = size;
    }
  }

  private final TimerWheel wheel;
  private final TimerLog log;

  TimerRecords(TimerWheel wheel, TimerLog log) {
    this.wheel = wheel;
    this.log = log;
  }

  /** Whether the test holds for each message that the slot would roll. It stops at the first message for which the test fails. */
  boolean allRolls(long slotMs, Predicate<Location> test) {
    long position = wheel.getSlot(slotMs).lastPos;
    while (position >= 0) {
      ByteBuffer record = recordAt(position);
      // The slot's earlier records have expired, or the timer store is just writing the slot's first one.
      if (record == null || slotOf(record) != slotMs) return true;
      boolean isRoll = (record.getInt(FLAGS) & TimerMessageStore.MAGIC_ROLL) != 0;
      Location message = new Location(record.getLong(MESSAGE_OFFSET), record.getInt(MESSAGE_SIZE));
      if (isRoll && message.size != VOID_SIZE && !test.test(message)) return false;
      // The minimum ends the walk also in a damaged log.
      position = Math.min(record.getLong(PREVIOUS), position - TimerLog.UNIT_SIZE);
    }
    return true;
  }

  /** Whether the newest record points to a message that begins at or after this offset of the commit log. */
  boolean endsBeyond(long logEnd) {
    ByteBuffer last = recordAt(log.getMappedFileQueue().getMaxOffset() - TimerLog.UNIT_SIZE);
    return last != null && pointsBeyond(last, 0, logEnd);
  }

  /**
   * Voids the records of the messages that a truncation has removed. Another message will take their place in the commit log. If
   * that is no timer, RocketMQ fails to deliver it, and tries again for ever. No record may be appended during this call.
   */
  void voidBeyond(long logEnd) throws IOException {
    List<MappedFile> newestFirst = new ArrayList<>(log.getMappedFileQueue().getMappedFiles());
    Collections.reverse(newestFirst);
    for (MappedFile file : newestFirst) {
      if (file.getReadPosition() > 0 && !voidBeyond(file, logEnd)) return;
    }
  }

  /** Returns whether the file had such a record. It writes through the file, because a setting makes the mapping read-only. */
  private static boolean voidBeyond(MappedFile file, long logEnd) throws IOException {
    SelectMappedBufferResult content = file.selectMappedBuffer(0);
    if (content == null) return false;
    boolean hasVoided = false;
    try (RandomAccessFile writer = new RandomAccessFile(file.getFileName(), "rw")) {
      for (int start = 0; start + TimerLog.UNIT_SIZE <= content.getSize(); start += TimerLog.UNIT_SIZE) {
        if (!pointsBeyond(content.getByteBuffer(), start, logEnd)) continue;
        writer.seek(start + MESSAGE_SIZE);
        writer.writeInt(VOID_SIZE);
        hasVoided = true;
      }
      writer.getFD().sync();
    } finally {
      content.release();
    }
    return hasVoided;
  }

  /** The padding at a file's end does not count, because its message size is 0. */
  private static boolean pointsBeyond(ByteBuffer records, int start, long logEnd) {
    return records.getInt(start + MESSAGE_SIZE) != VOID_SIZE && records.getLong(start + MESSAGE_OFFSET) >= logEnd;
  }

  private long slotOf(ByteBuffer record) {
    long timeMs = record.getLong(FILED_AT_MS) + record.getInt(SLOT_DISTANCE_MS);
    return timeMs - timeMs % wheel.precisionMs;
  }

  /** A copy of the record, or null if the timer log has none at this position. */
  private ByteBuffer recordAt(long position) {
    if (position < 0 || position < log.getMappedFileQueue().getMinOffset()) return null;
    SelectMappedBufferResult rest = log.getTimerMessage(position);
    if (rest == null) return null;
    try {
      if (rest.getSize() < TimerLog.UNIT_SIZE) return null;
      byte[] record = new byte[TimerLog.UNIT_SIZE];
      rest.getByteBuffer().get(record);
      return ByteBuffer.wrap(record);
    } finally {
      rest.release();
    }
  }
}
