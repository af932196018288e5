package pollux.rocketmq.consumers;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.netty.channel.Channel;
import io.netty.channel.embedded.EmbeddedChannel;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.util.OptionalLong;
import org.junit.jupiter.api.Test;
import pollux.rocketmq.store.DeletedTopics.Deletion;
import pollux.rocketmq.store.QueueEntries;

class StalePositionsTest {
  private static final OptionalLong SERVED = OptionalLong.empty();
  private static final long NO_OFFSET = -1;

  /** A queue with the entries 10 to 99, whose group has finished those before 20. */
  private static final class Queue implements GroupQueue, QueueEntries {
    long committed = 20;
    long end = 100;
    boolean isOfApplication = true;
    Deletion deletion;
    int epoch = 2;
    boolean isUnclean;

    @Override
    public String key() {
      return "orders@billing@0";
    }

    @Override
    public boolean isOfApplication() {
      return isOfApplication;
    }

    @Override
    public long committedOffset() {
      return committed;
    }

    @Override
    public QueueEntries entries() {
      return this;
    }

    @Override
    public Deletion lastDeletion() {
      return deletion;
    }

    @Override
    public int epoch() {
      return epoch;
    }

    @Override
    public boolean isEpochUnclean() {
      return isUnclean;
    }

    @Override
    public long firstIndex() {
      return Math.min(10, end);
    }

    @Override
    public long endIndex() {
      return end;
    }

    @Override
    public long logOffsetAt(long index) {
      return UNREADABLE;
    }
  }

  private final StalePositions positions = new StalePositions();
  private final Queue queue = new Queue();
  private final Channel consumer = connectionFrom("127.0.0.1");

  private static Channel connectionFrom(String host) {
    return new EmbeddedChannel() {
      @Override
      public SocketAddress remoteAddress() {
        return new InetSocketAddress(host, 0);
      }
    };
  }

  private OptionalLong pullAt(long position) {
    return positions.checkPull(consumer, queue, position);
  }

  private boolean commits(long offset) {
    return positions.admitsCommit(consumer, queue, offset);
  }

  @Test
  void inACleanEpochAConsumerReadsAndCommitsAnywhereInItsQueue() {
    assertTrue(commits(100));
    assertEquals(SERVED, pullAt(100));
  }

  @Test
  void aPositionBeyondTheEndGoesBackToTheCommittedOffset() {
    assertEquals(OptionalLong.of(20), pullAt(101));
    assertFalse(commits(101));
  }

  @Test
  void aQueueThatTheStoreHasNotOpenedIsLeftToTheBroker() {
    queue.end = 0;
    assertEquals(SERVED, pullAt(50));
    assertTrue(commits(50));
  }

  @Test
  void inAnUncleanEpochAConnectionHasToBeginAtOrBeforeTheCommittedOffset() {
    queue.isUnclean = true;
    assertFalse(commits(50));
    assertEquals(OptionalLong.of(20), pullAt(50));
    assertEquals(OptionalLong.of(20), pullAt(21));
    assertEquals(SERVED, pullAt(20));
    assertEquals(SERVED, pullAt(52));
    assertTrue(commits(52));
  }

  @Test
  void aCheckHoldsForOneConnectionAndOneEpoch() {
    queue.isUnclean = true;
    assertEquals(SERVED, pullAt(20));
    assertEquals(OptionalLong.of(20), positions.checkPull(connectionFrom("127.0.0.1"), queue, 50));
    queue.epoch++;
    assertEquals(OptionalLong.of(20), pullAt(50));
  }

  @Test
  void onlyTheCheckedHostCommitsOnAConnectionThatNeverPulls() {
    queue.isUnclean = true;
    assertEquals(SERVED, pullAt(20));
    assertTrue(positions.admitsCommit(connectionFrom("127.0.0.1"), queue, 50));
    assertFalse(positions.admitsCommit(connectionFrom("127.0.0.2"), queue, 50));
  }

  @Test
  void aConsumerThatWasSentBackCannotCommitItsFormerPositionBeforeAnother() {
    queue.isUnclean = true;
    assertEquals(OptionalLong.of(20), pullAt(50));
    assertEquals(SERVED, pullAt(20));
    assertEquals(SERVED, pullAt(52));
    assertFalse(commits(50));
    assertFalse(commits(50));
    assertTrue(commits(21));
    assertTrue(commits(50));
  }

  @Test
  void aConsumerIsNeverSentOutsideItsQueue() {
    queue.isUnclean = true;
    queue.committed = 5;
    assertEquals(OptionalLong.of(10), pullAt(50));
    queue.committed = 200;
    assertEquals(OptionalLong.of(100), pullAt(200));
  }

  @Test
  void aNewGroupBeginsAnywhereUnlessADeletionHasRemovedItsOffset() {
    queue.isUnclean = true;
    queue.committed = NO_OFFSET;
    assertEquals(SERVED, pullAt(100));
    queue.deletion = new Deletion(4_000);
    assertEquals(OptionalLong.of(10), pullAt(100));
  }

  @Test
  void aDeletionCountsForSomeMinutesAfterTheFirstNewMessage() {
    queue.deletion = new Deletion(4_000);
    queue.deletion.reusedAtWallMs = System.currentTimeMillis();
    assertEquals(OptionalLong.of(20), pullAt(50));
    queue.deletion.reusedAtWallMs -= StalePositions.DELETION_COUNTS_MS;
    assertEquals(SERVED, pullAt(50));
  }

  @Test
  void toolsAndBroadcastingGroupsAreNotMoved() {
    queue.isUnclean = true;
    queue.isOfApplication = false;
    assertEquals(SERVED, pullAt(50));
    assertEquals(SERVED, pullAt(101));
    assertEquals(SERVED, pullAt(-1));
  }

  @Test
  void aConsumerWhoseQueryHasFailedGetsTheCommittedOffset() {
    assertEquals(OptionalLong.of(20), pullAt(-1));
    assertFalse(commits(-2));
    // The queue's end would be no safe place for a group without an offset.
    queue.committed = NO_OFFSET;
    assertEquals(SERVED, pullAt(-1));
  }
}
