package pollux.rocketmq.comparison;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import pollux.rocketmq.comparison.Vote.Outcome;

class VoteTest {
  private static final Ballot OF_MASTER = Ballot.sound(1, 7);
  private static final Ballot OTHER_BYTE = Ballot.sound(2, 7);
  private static final Ballot THIRD_BYTE = Ballot.sound(3, 7);
  private static final Ballot OTHER_MESSAGES = Ballot.sound(4, 8);
  private static final Ballot DAMAGED = Ballot.damaged(5);
  private static final Ballot SILENT = null;

  @Test
  void aSlaveWaitsForEveryVoter() {
    assertEquals(Outcome.OPEN, outcomeForFirst(OTHER_BYTE, SILENT));
    assertEquals(Outcome.OPEN, outcomeForFirst(DAMAGED, SILENT));
    assertEquals(Outcome.OPEN, outcomeForFirst(OTHER_BYTE, OF_MASTER, SILENT));
    assertEquals(Outcome.OPEN, outcomeForFirst(SILENT, OF_MASTER));
  }

  @Test
  void aSlaveThatNobodySupportsIsWrong() {
    assertEquals(Outcome.SLAVE_IS_WRONG, outcomeForFirst(OTHER_BYTE, OF_MASTER));
    assertEquals(Outcome.SLAVE_IS_WRONG, outcomeForFirst(OTHER_BYTE, Ballot.NO_COPY));
    assertEquals(Outcome.SLAVE_IS_WRONG, outcomeForFirst(OTHER_BYTE, THIRD_BYTE));
    assertEquals(Outcome.SLAVE_IS_WRONG, outcomeForFirst(OTHER_BYTE), "a pair");
  }

  @Test
  void twoSlavesOutvoteTheirMaster() {
    assertEquals(Outcome.MASTER_IS_WRONG, outcomeForFirst(OTHER_BYTE, OTHER_BYTE));
    assertEquals(Outcome.MASTER_IS_WRONG, outcomeForFirst(OTHER_BYTE, OTHER_BYTE, OTHER_BYTE, SILENT));
  }

  @Test
  void slavesThatShareOneDamageDoNotOutvoteTheirMaster() {
    assertEquals(Outcome.SLAVE_IS_WRONG, outcomeForFirst(DAMAGED, DAMAGED));
  }

  @Test
  void slavesWithOtherMessagesKeepThemAndDoNotCountAsEqual() {
    assertEquals(Outcome.UNDECIDED, outcomeForFirst(OTHER_MESSAGES, OTHER_MESSAGES));
  }

  @Test
  void nobodyCopiesFromAMasterWithoutAMajority() {
    assertEquals(Outcome.UNDECIDED, outcomeForFirst(OTHER_BYTE, OTHER_BYTE, OF_MASTER));
    assertEquals(Outcome.UNDECIDED, outcomeForFirst(DAMAGED, OTHER_BYTE, OTHER_BYTE));
  }

  @Test
  void aSlaveWithTheFormerPlugInMayHaveAnyCopy() {
    assertEquals(Outcome.UNDECIDED, outcomeForFirst(OTHER_BYTE, Ballot.UNDESCRIBED));
    assertEquals(Outcome.UNDECIDED, outcomeForFirst(Ballot.UNDESCRIBED, Ballot.UNDESCRIBED));
    assertEquals(Outcome.SLAVE_IS_WRONG, outcomeForFirst(Ballot.UNDESCRIBED, OF_MASTER));
  }

  @Test
  void aMasterWhoseOwnCheckFailsAsksNobody() {
    Vote vote = new Vote(DAMAGED);
    assertEquals(Outcome.MASTER_IS_WRONG, vote.outcomeFor(0, Set.of(0L, 1L)));
  }

  @Test
  void aVoterThatIsRemovedFromTheSetIsNoLongerAwaited() {
    Vote vote = new Vote(OF_MASTER);
    vote.cast(0, OTHER_BYTE);
    assertEquals(Outcome.OPEN, vote.outcomeFor(0, Set.of(0L, 1L)));
    assertEquals(Outcome.SLAVE_IS_WRONG, vote.outcomeFor(0, Set.of(0L)));
  }

  /** The ballots arrive in a random order, and some arrive again, as after a restart. */
  @Test
  void noOrderOfBallotsChangesADecisionOrDestroysACopyThatIsNotOutvoted() {
    List<Ballot> choices = List.of(OF_MASTER, OTHER_BYTE, OTHER_BYTE, THIRD_BYTE, OTHER_MESSAGES, DAMAGED, Ballot.NO_COPY, Ballot.UNDESCRIBED);
    Set<Outcome> seen = EnumSet.noneOf(Outcome.class);
    Random random = new Random(1);
    for (int round = 0; round < 5_000; round++) {
      List<Ballot> copies = new ArrayList<>(List.of(choices.get(1 + random.nextInt(5))));
      for (int others = random.nextInt(4); others > 0; others--) copies.add(choices.get(random.nextInt(choices.size())));
      Set<Long> voters = idsUpTo(copies.size());
      Vote vote = new Vote(OF_MASTER);
      Outcome before = Outcome.OPEN;
      while (!vote.missingOf(voters).isEmpty()) {
        assertNotEquals(Outcome.SLAVE_IS_WRONG, before, "round " + round);
        int voter = random.nextInt(copies.size());
        vote.cast(voter, copies.get(voter));
        Outcome now = vote.outcomeFor(0, voters);
        assertTrue(before == Outcome.OPEN || before == now, "round " + round);
        before = now;
      }
      assertNotEquals(Outcome.OPEN, before, "round " + round);
      int forSlave = copies.get(0) == DAMAGED ? 0 : Collections.frequency(copies, copies.get(0));
      int forMaster = 1 + Collections.frequency(copies, OF_MASTER);
      if (before == Outcome.SLAVE_IS_WRONG) assertTrue(forSlave <= 1 || forSlave < forMaster, "round " + round);
      if (before == Outcome.MASTER_IS_WRONG) assertTrue(forSlave > forMaster && copies.get(0) != OTHER_MESSAGES, "round " + round);
      seen.add(before);
    }
    assertEquals(EnumSet.complementOf(EnumSet.of(Outcome.OPEN)), seen);
  }

  private static Outcome outcomeForFirst(Ballot... ofSlaves) {
    Vote vote = new Vote(OF_MASTER);
    for (int id = 0; id < ofSlaves.length; id++) {
      if (ofSlaves[id] != SILENT) vote.cast(id, ofSlaves[id]);
    }
    return vote.outcomeFor(0, idsUpTo(ofSlaves.length));
  }

  private static Set<Long> idsUpTo(int count) {
    return LongStream.range(0, count).boxed().collect(Collectors.toSet());
  }
}
