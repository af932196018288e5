package pollux.rocketmq.timers;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.apache.rocketmq.store.timer.Slot;
import org.apache.rocketmq.store.timer.TimerLog;
import org.apache.rocketmq.store.timer.TimerMessageStore;
import org.apache.rocketmq.store.timer.TimerWheel;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class TimerRecordsTest {
  private static final int ROLL = TimerMessageStore.MAGIC_DEFAULT | TimerMessageStore.MAGIC_ROLL;
  private static final int SLOTS = 100;
  private static final int SLOT_MS = 1_000;
  private static final long SLOT = 7_000;
  private static final int MESSAGE_BYTES = 100;
  /** A file holds three records, and its padding is longer than a record. */
  private static final int FILE_BYTES = 4 * TimerLog.UNIT_SIZE + 8;

  private TimerWheel wheel;
  private TimerLog log;
  private TimerRecords records;

  @BeforeEach
  void createWheel(@TempDir Path folder) throws IOException {
    wheel = new TimerWheel(folder.resolve("wheel").toString(), SLOTS, SLOT_MS);
    log = new TimerLog(folder.resolve("log").toString(), FILE_BYTES);
    records = new TimerRecords(wheel, log);
  }

  private void file(long slotMs, int flags, long messageOffset) {
    Slot slot = wheel.getSlot(slotMs);
    ByteBuffer record = ByteBuffer.allocate(TimerLog.UNIT_SIZE);
    record.putInt(TimerLog.UNIT_SIZE).putLong(slot.lastPos).putInt(flags);
    record.putLong(SLOT_MS).putInt((int) (slotMs - SLOT_MS));
    record.putLong(messageOffset).putInt(MESSAGE_BYTES);
    long position = log.append(record.array());
    wheel.putSlot(slotMs, slot.firstPos < 0 ? position : slot.firstPos, position);
  }

  private List<Long> rollsOf(long slotMs) {
    List<Long> offsets = new ArrayList<>();
    assertTrue(records.allRolls(slotMs, message -> offsets.add(message.offset)));
    return offsets;
  }

  @Test
  void aSlotGivesItsOwnRollsFromAllFiles() {
    file(SLOT, ROLL, 0);
    file(SLOT, TimerMessageStore.MAGIC_DEFAULT, 100);
    file(SLOT + SLOT_MS, ROLL, 200);
    file(SLOT, ROLL | TimerMessageStore.MAGIC_DELETE, 300);
    assertEquals(List.of(300L, 0L), rollsOf(SLOT));
    assertEquals(List.of(), rollsOf(SLOT - SLOT_MS));
    assertFalse(records.allRolls(SLOT, message -> message.offset > 0));
  }

  @Test
  void anEmptyLogHasNothingToVoid() throws IOException {
    assertFalse(records.endsBeyond(0));
    records.voidBeyond(0);
  }

  @Test
  void onlyTheRecordsOfTruncatedMessagesAreVoided() throws IOException {
    for (long offset = 0; offset < 800; offset += MESSAGE_BYTES) file(SLOT, ROLL, offset);
    assertFalse(records.endsBeyond(800));
    assertTrue(records.endsBeyond(200));
    records.voidBeyond(200);
    assertFalse(records.endsBeyond(200));
    file(SLOT, ROLL, 250);
    assertEquals(List.of(250L, 100L, 0L), rollsOf(SLOT));
  }

  @Test
  void aTruncatedTimerThatWasFiledTwiceIsVoidedTwice() throws IOException {
    for (long offset : List.of(100L, 200L, 100L, 200L)) file(SLOT, ROLL, offset);
    records.voidBeyond(200);
    assertEquals(List.of(100L, 100L), rollsOf(SLOT));
  }
}
