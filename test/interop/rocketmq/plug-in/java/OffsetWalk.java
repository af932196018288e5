package pollux.rocketmq.replication;

import java.util.HashMap;
import java.util.Map;
import java.util.Random;
import java.util.Set;

/** A master whose offsets change at random, and two slaves whose requests and answers can be lost. */
final class OffsetWalk {
  private static final int STEPS = 300;
  private static final Set<Long> MEMBERS = Set.of(1L, 2L, 3L);

  private static final class Slave {
    final Map<String, Map<Integer, Long>> offsets = new HashMap<>();
    String cursor = "none";
  }

  private final Random random;
  private final Map<String, Map<Integer, Long>> master = new HashMap<>();
  private final Map<Long, Slave> slaves = Map.of(2L, new Slave(), 3L, new Slave());
  private OffsetJournal journal;
  /** The master's offsets at the journal's last round. */
  private String recorded;

  OffsetWalk(int seed) {
    random = new Random(seed);
    beginEpoch();
  }

  void run() {
    for (int step = 0; step < STEPS; step++) {
      int choice = random.nextInt(20);
      if (choice == 0) beginEpoch();
      else if (choice < 4) record();
      else if (choice < 8) master.computeIfAbsent("orders@group-" + random.nextInt(3), unused -> new HashMap<>())
          .put(random.nextInt(3), (long) random.nextInt(5));
      else request(2L + random.nextInt(2));
      if (journal.roundOfAll(MEMBERS) < journal.round()) continue;
      for (Slave slave : slaves.values()) {
        if (!textOf(slave.offsets).equals(recorded)) throw new AssertionError("a confirmed round has not reached a slave");
      }
    }
  }

  /** Both slaves ask at once, because the journal waits only for slaves that it knows. */
  private void beginEpoch() {
    journal = new OffsetJournal();
    record();
    slaves.keySet().forEach(this::request);
  }

  private void record() {
    journal.record(master);
    recorded = textOf(master);
  }

  private void request(long slaveId) {
    Slave slave = slaves.get(slaveId);
    long copiedRound = journal.roundOf(slave.cursor);
    journal.copied(slaveId, copiedRound);
    boolean isAnswerLost = random.nextInt(4) == 0;
    if (isAnswerLost) return;
    journal.changesAfter(copiedRound)
        .forEach((subscription, changes) -> slave.offsets.computeIfAbsent(subscription, unused -> new HashMap<>()).putAll(changes));
    slave.cursor = journal.cursor();
  }

  private static String textOf(Map<String, Map<Integer, Long>> offsets) {
    return offsets.entrySet().stream().map(Object::toString).sorted().toList().toString();
  }
}
