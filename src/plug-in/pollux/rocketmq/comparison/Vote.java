package pollux.rocketmq.comparison;

import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/**
 * Decides whose copy is wrong where a slave differs from its master. It does no I/O, and knows neither time nor connections.
 *
 * <p>Invariant: a slave is told to give up its copy only when every voter has answered, and no other copy has as many supporters as
 * the master's. The one exception is a tie of one against one, which the master wins, because a pair could otherwise never be repaired.
 */
final class Vote {
  enum Outcome {
    /** An answer is missing. The slave keeps its copy, and is not elected. */
    OPEN,
    /** The slave may replace its copy. */
    SLAVE_IS_WRONG,
    /** The slave keeps its copy, and counts as equal. */
    MASTER_IS_WRONG,
    /** No copy can be trusted to be the right one. The slave keeps its copy, and is not elected. */
    UNDECIDED
  }

  final Ballot ofMaster;
  /** By the slave's id, so a ballot outlives the slave's connection and its process. */
  private final Map<Long, Ballot> ballots = new HashMap<>();

  Vote(Ballot ofMaster) {
    this.ofMaster = ofMaster;
  }

  /** Replaces the slave's earlier ballot. */
  void cast(long slaveId, Ballot ballot) {
    ballots.put(slaveId, ballot);
  }

  /** Null if the slave has not answered. */
  Ballot ballotOf(long slaveId) {
    return ballots.get(slaveId);
  }

  boolean awaits(long slaveId) {
    return ofMaster.kind == Ballot.Kind.SOUND && !ballots.containsKey(slaveId);
  }

  Set<Long> missingOf(Set<Long> voters) {
    Set<Long> missing = new TreeSet<>(voters);
    missing.removeAll(ballots.keySet());
    return missing;
  }

  /** @param voters the slaves whose answers are needed; the ballots of other slaves count too */
  Outcome outcomeFor(long slaveId, Set<Long> voters) {
    if (ofMaster.kind != Ballot.Kind.SOUND) return Outcome.MASTER_IS_WRONG;
    Ballot own = ballots.get(slaveId);
    if (own == null) return Outcome.OPEN;
    long forMaster = 1 + supportersOf(ofMaster);
    int missing = missingOf(voters).size();
    if (supportersOf(own) > forMaster + missing) {
      // Slaves with other messages lack some that the master may have acknowledged, so they must not count as equal.
      return own.digestOfMessages == ofMaster.digestOfMessages ? Outcome.MASTER_IS_WRONG : Outcome.UNDECIDED;
    }
    if (missing > 0) return Outcome.OPEN;
    long againstMaster = mostSupportersOfRival();
    return againstMaster > 1 && againstMaster >= forMaster ? Outcome.UNDECIDED : Outcome.SLAVE_IS_WRONG;
  }

  private long supportersOf(Ballot copy) {
    return ballots.values().stream().filter(copy::supports).count();
  }

  /** The most slaves that may share one copy which is not the master's. */
  private long mostSupportersOfRival() {
    long described = ballots.values().stream().filter(ballot -> !ballot.supports(ofMaster)).mapToLong(this::supportersOf).max().orElse(0);
    return described + ballots.values().stream().filter(ballot -> ballot.kind == Ballot.Kind.UNDESCRIBED).count();
  }
}
