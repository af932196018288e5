package pollux.rocketmq.progress;

import static org.junit.jupiter.api.Assertions.assertFalse;

import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

class OffsetJournalTest {
  private static final int SEEDS = 100;
  private static final Set<Long> MEMBERS = Set.of(1L, 2L, 3L);

  @Test
  void everyMemberHasTheOffsetsOfAConfirmedChange() {
    for (int seed = 1; seed <= SEEDS; seed++) new OffsetWalk(seed).run();
  }

  /** A client that calls itself a slave must not confirm changes that have not happened yet. */
  @Test
  void aCursorFromTheFutureConfirmsNothing() {
    OffsetJournal journal = new OffsetJournal();
    String issued = journal.pageAfter(OffsetJournal.NO_CHANGE, 1, true).cursor;
    journal.copied(2, issued + "000");
    journal.record(Map.of("orders@billing", Map.of(0, 5L)));
    assertFalse(journal.changeOfAll(MEMBERS) >= journal.lastChange(), "a cursor from the future has confirmed a change");
  }

  /** A slave asks before it joins, and may never ask again. */
  @Test
  void aSlaveIsAwaitedOnceItHasJoined() {
    OffsetJournal journal = new OffsetJournal();
    journal.copied(2, journal.pageAfter(OffsetJournal.NO_CHANGE, 1, true).cursor);
    journal.record(Map.of("orders@billing", Map.of(0, 5L)));
    assertFalse(journal.changeOfAll(Set.of(1L)) < journal.lastChange(), "a slave is awaited before it has joined");
    assertFalse(journal.changeOfAll(MEMBERS) >= journal.lastChange(), "a slave that has just joined is not awaited");
  }
}
