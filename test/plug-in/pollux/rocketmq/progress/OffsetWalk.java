package pollux.rocketmq.progress;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.HashMap;
import java.util.Map;
import java.util.Random;
import java.util.Set;

/** A master whose offsets change and vanish at random, and two slaves that copy them in pages, and whose requests and answers can be lost. */
final class OffsetWalk {
  private static final int STEPS = 300;
  private static final int PAGE_CHANGES = 2;
  private static final Set<Long> MEMBERS = Set.of(1L, 2L, 3L);

  private static final class Slave {
    final Map<String, Map<Integer, Long>> offsets = new HashMap<>();
    String cursor = "none";
  }

  private final Random random;
  private final Map<String, Map<Integer, Long>> master = new HashMap<>();
  private final Map<Long, Slave> slaves = Map.of(2L, new Slave(), 3L, new Slave());
  private OffsetJournal journal;
  /** The master's offsets at the journal's last change. */
  private String recorded;

  OffsetWalk(int seed) {
    random = new Random(seed);
    beginEpoch();
  }

  void run() {
    for (int step = 0; step < STEPS; step++) {
      int choice = random.nextInt(20);
      String subscription = "orders@group-" + random.nextInt(3);
      if (choice == 0) beginEpoch();
      else if (choice < 4) record();
      else if (choice < 8) master.computeIfAbsent(subscription, unused -> new HashMap<>()).put(random.nextInt(3), (long) random.nextInt(5));
      else if (choice == 8) master.remove(subscription);
      else if (choice == 9) master.getOrDefault(subscription, new HashMap<>()).remove(random.nextInt(3));
      else request(2L + random.nextInt(2));
      if (journal.changeOfAll(MEMBERS) < journal.lastChange()) continue;
      for (Slave slave : slaves.values()) {
        assertEquals(recorded, textOf(slave.offsets), "a confirmed change has not reached a slave");
      }
    }
  }

  /** Both slaves ask at once, because the journal waits only for slaves that it knows. */
  private void beginEpoch() {
    journal = new OffsetJournal();
    // A journal knows no removal from before its epoch, so the slaves begin with no offset that the master lacks.
    for (Slave slave : slaves.values()) {
      slave.offsets.forEach((subscription, offsets) -> offsets.keySet().retainAll(master.getOrDefault(subscription, Map.of()).keySet()));
    }
    record();
    slaves.keySet().forEach(this::request);
  }

  private void record() {
    journal.record(master);
    recorded = textOf(master);
  }

  private void request(long slaveId) {
    Slave slave = slaves.get(slaveId);
    long copiedChange = journal.changeOf(slave.cursor);
    journal.copied(slaveId, slave.cursor);
    boolean isAnswerLost = random.nextInt(4) == 0;
    if (isAnswerLost) return;
    OffsetJournal.Page page = journal.pageAfter(copiedChange, PAGE_CHANGES, true);
    page.offsets.forEach((subscription, changes) -> {
      Map<Integer, Long> own = slave.offsets.computeIfAbsent(subscription, unused -> new HashMap<>());
      own.putAll(changes);
      own.values().removeIf(offset -> offset == OffsetJournal.REMOVED);
    });
    slave.cursor = page.cursor;
  }

  private static String textOf(Map<String, Map<Integer, Long>> offsets) {
    return offsets.entrySet().stream().filter(row -> !row.getValue().isEmpty()).map(Object::toString).sorted().toList().toString();
  }
}
