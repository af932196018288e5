package pollux.rocketmq.store;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Random;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

/** Compares consume queues that are lists of log offsets. */
class QueueOutlineTest {
  private static final QueueName NAME = new QueueName("orders", 0);
  private static final long OUTLINED_AT = 1_000;

  private record Entries(long firstIndex, long... logOffsets) implements QueueEntries {
    @Override
    public long endIndex() {
      return firstIndex + logOffsets.length;
    }

    @Override
    public long logOffsetAt(long index) {
      return index < firstIndex || index >= endIndex() ? UNREADABLE : logOffsets[(int) (index - firstIndex)];
    }
  }

  @Test
  void aStaleQueueDiffersAndAnExpiredOneDoesNot() {
    Entries master = new Entries(0, 500, 600, 700);
    expect(true, "an equal queue", master, new Entries(0, 500, 600, 700), 0);
    expect(true, "a dispatcher that is further on", master, new Entries(0, 500, 600, 700, 1_000, 1_100), 0);
    expect(true, "a slave whose first file has expired", master, new Entries(1, 600, 700), 550);
    expect(true, "a slave whose files have all expired", master, new Entries(3), 800);
    expect(true, "a master whose first file has expired", new Entries(2, 700), master, 0);
    expect(false, "a missing queue", master, new Entries(0), 0);
    expect(false, "a missing queue whose messages have expired", new Entries(3), new Entries(0), 800);
    expect(false, "the queue of a deleted topic", new Entries(0), master, 0);
    expect(false, "a deleted topic's queue of the same length", master, new Entries(0, 100, 200, 300), 0);
    expect(false, "a deleted topic's queue that the new topic has outgrown", master, new Entries(0, 100, 200, 700), 0);
    expect(false, "a queue without its first entries", master, new Entries(2, 700), 0);
  }

  @Test
  void anOutlineEndsAtItsOffsetOfTheLog() {
    Random random = new Random(1);
    for (int round = 0; round < 2_000; round++) {
      int first = random.nextInt(3);
      long[] logOffsets = LongStream.range(0, random.nextInt(40)).map(index -> 10 * index).toArray();
      long outlinedAt = random.nextInt(420);
      long before = LongStream.of(logOffsets).filter(offset -> offset < outlinedAt).count();
      assertEquals(first + before, QueueOutline.of(NAME, new Entries(first, logOffsets), outlinedAt).endIndex);
    }
  }

  private static void expect(boolean agrees, String what, Entries master, Entries slave, long logStartOfSlave) {
    QueueOutline ofMaster = QueueOutline.of(NAME, master, OUTLINED_AT);
    assertEquals(agrees, QueueOutline.of(NAME, slave, OUTLINED_AT).agreesWith(ofMaster, master, logStartOfSlave), what);
  }
}
