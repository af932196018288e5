package pollux.rocketmq.comparison;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static pollux.rocketmq.comparison.ComparisonProtocol.BLOCK_BYTES;

import java.util.List;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import pollux.rocketmq.comparison.Finding.Action;
import pollux.rocketmq.store.QueueEntries;
import pollux.rocketmq.store.QueueName;
import pollux.rocketmq.store.QueueOutline;

class DiagnosisTest {
  private static final QueueName QUEUE = new QueueName("orders", 0);
  private static final long LOG_END = 2_000L * BLOCK_BYTES;
  /** These two blocks are too old for the usual comparison, and too far apart for one request. */
  private static final long OLD_BLOCK = 100L * BLOCK_BYTES;
  private static final long LATER_BLOCK = 900L * BLOCK_BYTES;
  private static final long RECENT_BLOCK = LOG_END - BLOCK_BYTES;
  private static final Obstacle NO_OBSTACLE = null;

  private final Copies copies = new Copies();
  private final Diagnosis diagnosis = new Diagnosis(copies);
  private long faultOffset = OwnFault.NO_OFFSET;
  private boolean isVoteComplete = true;

  @Test
  void anEqualSlaveJoinsOnceItHasTheNeededLog() throws Exception {
    assertEquals(Action.CATCH_UP, diagnosis.examine(LOG_END + 1, faultOffset, true).action);
    assertEquals(Action.JOIN, examine().action);
  }

  @Test
  void aSlaveKeepsItsCopyUntilTheMasterAllowsTheRepair() throws Exception {
    copies.differingBlocks.put(RECENT_BLOCK, Obstacle.VOTE_OPEN);
    expect(Action.KEEP, OwnFault.LOG_DIFFERS);
    copies.differingBlocks.put(RECENT_BLOCK, Obstacle.VOTE_UNDECIDED);
    expect(Action.KEEP, OwnFault.MASTER_DISPUTED);
    copies.differingBlocks.put(RECENT_BLOCK, NO_OBSTACLE);
    assertEquals(RECENT_BLOCK, expect(Action.TRUNCATE, OwnFault.LOG_DIFFERS).offset);
  }

  @Test
  void aTruncationWaitsForTheVoteOnEveryLaterBlock() throws Exception {
    faultOffset = OLD_BLOCK + BLOCK_BYTES;
    copies.differingBlocks.put(OLD_BLOCK, NO_OBSTACLE);
    copies.differingBlocks.put(LATER_BLOCK, Obstacle.VOTE_OPEN);
    expect(Action.KEEP, OwnFault.LOG_DIFFERS);
    copies.differingBlocks.put(LATER_BLOCK, NO_OBSTACLE);
    assertEquals(OLD_BLOCK, expect(Action.TRUNCATE, OwnFault.LOG_DIFFERS).offset);
  }

  @Test
  void aDifferenceIsFollowedBackToItsBeginning() throws Exception {
    for (long block = LATER_BLOCK; block < LOG_END; block += BLOCK_BYTES) copies.differingBlocks.put(block, NO_OBSTACLE);
    assertEquals(LATER_BLOCK, expect(Action.TRUNCATE, OwnFault.LOG_DIFFERS).offset);
  }

  @Test
  void theWordOfAMasterThatAsksNobodyDestroysNothing() throws Exception {
    isVoteComplete = false;
    copies.ownQueue = queueOf(0, RECENT_BLOCK);
    copies.differingQueues = List.of(queueOf(0, RECENT_BLOCK, RECENT_BLOCK + 1));
    expect(Action.REBUILD, OwnFault.QUEUES_DIFFER);
    copies.differingQueues = List.of(queueOf(0));
    expect(Action.KEEP, OwnFault.QUEUES_DIFFER);
    copies.differingBlocks.put(RECENT_BLOCK, NO_OBSTACLE);
    expect(Action.KEEP, OwnFault.LOG_DIFFERS);
  }

  @Test
  void aStoppedDispatcherIsNoReasonToCopyWhatIsInDoubt() throws Exception {
    copies.dispatchedUpTo = OLD_BLOCK;
    assertEquals(OLD_BLOCK, expect(Action.TRUNCATE, OwnFault.QUEUES_DIFFER).offset);
    copies.damageEndAtMaster = LATER_BLOCK;
    expect(Action.KEEP, OwnFault.QUEUES_DIFFER);
    copies.damageEndAtMaster = -1;
    copies.differingBlocks.put(LATER_BLOCK, Obstacle.VOTE_OPEN);
    expect(Action.KEEP, OwnFault.LOG_DIFFERS);
  }

  @Test
  void aRebuildWaitsForItsVote() throws Exception {
    copies.differingQueues = List.of(queueOf(0));
    copies.queueObstacle = Obstacle.VOTE_OPEN;
    expect(Action.KEEP, OwnFault.QUEUES_DIFFER);
  }

  @Test
  void aRebuildThatHasNotHelpedPutsTheMasterUnderSuspicion() throws Exception {
    copies.differingQueues = List.of(queueOf(0, OLD_BLOCK));
    diagnosis.noteRepaired(expect(Action.REBUILD, OwnFault.QUEUES_DIFFER));
    diagnosis.noteRepaired(expect(Action.REBUILD, OwnFault.MASTER_DISPUTED));
    copies.logRequests = 0;
    expect(Action.REBUILD, OwnFault.MASTER_DISPUTED);
    assertEquals(1, copies.logRequests, "the old log is compared only once");
  }

  @Test
  void theMasterIsNotSuspectedIfTheOldLogDiffers() throws Exception {
    copies.differingQueues = List.of(queueOf(0, OLD_BLOCK));
    copies.differingBlocks.put(LATER_BLOCK, NO_OBSTACLE);
    diagnosis.noteRepaired(expect(Action.REBUILD, OwnFault.QUEUES_DIFFER));
    assertEquals(LATER_BLOCK, expect(Action.TRUNCATE, OwnFault.LOG_DIFFERS).offset);
  }

  @Test
  void aNewDiskTakesOverTheEndsOfExpiredQueuesAfterOneComparison() throws Exception {
    copies.logStart = OLD_BLOCK;
    copies.differingQueues = List.of(queueOf(50));
    Finding finding = examine();
    assertEquals(Action.TAKE_OVER_ENDS, finding.action);
    assertNull(finding.faultCode);
    assertEquals(1, copies.queueComparisons);
  }

  private Finding examine() throws Exception {
    return diagnosis.examine(LOG_END, faultOffset, isVoteComplete);
  }

  private Finding expect(Action action, String faultCode) throws Exception {
    Finding finding = examine();
    assertEquals(action, finding.action, finding.faultDetail);
    assertEquals(faultCode, finding.faultCode, finding.faultDetail);
    return finding;
  }

  private static QueueOutline queueOf(long firstIndex, long... logOffsets) {
    return QueueOutline.of(QUEUE, new Entries(firstIndex, logOffsets), LOG_END);
  }

  private record Entries(long firstIndex, long[] logOffsets) implements QueueEntries {
    @Override
    public long endIndex() {
      return firstIndex + logOffsets.length;
    }

    @Override
    public long logOffsetAt(long index) {
      return index < firstIndex || index >= endIndex() ? UNREADABLE : logOffsets[(int) (index - firstIndex)];
    }
  }

  /** A slave and its master, as far as they differ. Each block is one record. */
  private static final class Copies implements Diagnosis.Evidence {
    final NavigableMap<Long, Obstacle> differingBlocks = new TreeMap<>();
    List<QueueOutline> differingQueues = List.of();
    Obstacle queueObstacle;
    QueueOutline ownQueue = queueOf(0);
    long logStart;
    long dispatchedUpTo = LOG_END;
    long damageEndAtMaster = -1;
    int logRequests;
    int queueComparisons;

    @Override
    public long logStart() {
      return logStart;
    }

    @Override
    public long logEnd() {
      return LOG_END;
    }

    @Override
    public long dispatchedUpTo() {
      return dispatchedUpTo;
    }

    @Override
    public boolean hasBrokenHeaderAt(long offset) {
      return false;
    }

    @Override
    public boolean isDispatcherStoppedAt(long offset) {
      return offset < LOG_END;
    }

    @Override
    public QueueOutline ownOutline(QueueName name) {
      return ownQueue;
    }

    @Override
    public LogDifference compareLogBefore(long to) {
      logRequests++;
      NavigableMap<Long, Obstacle> inRange = differingBlocks.subMap(ComparisonProtocol.startOfRange(to), true, to, false);
      if (inRange.isEmpty()) return null;
      Obstacle obstacle = inRange.values().stream().filter(Objects::nonNull).findFirst().orElse(null);
      return new LogDifference(inRange.firstKey(), inRange.firstKey() + BLOCK_BYTES, obstacle);
    }

    @Override
    public long damageEndAtMaster() {
      return damageEndAtMaster;
    }

    @Override
    public QueueDifferences compareQueues(long outlinedAt) {
      queueComparisons++;
      return new QueueDifferences(differingQueues, queueObstacle);
    }

    @Override
    public void pause(long ms) {}
  }
}
