package pollux.rocketmq.comparison;

import java.util.Set;
import java.util.stream.Collectors;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import pollux.rocketmq.requests.Processors;

/** Why a slave that differs must not repair itself now. */
final class Obstacle {
  static final Obstacle MASTER_DAMAGED = new Obstacle("the master's own log is damaged", false);
  static final Obstacle MASTER_HOLDS_NO_VOTES = new Obstacle("its repair waits for a master with the plug-in of 0.7.0 or newer", false);
  static final Obstacle VOTE_OPEN = new Obstacle("its repair waits for a vote", false);
  static final Obstacle VOTE_UNDECIDED = new Obstacle("the vote of the brokers has not confirmed the master's copy", true);

  /** Continues the sentence that names the difference, after "and". */
  final String clause;
  /** Whether the master's copy may be the wrong one, although the master reports no fault. */
  final boolean disputesMaster;

  private Obstacle(String clause, boolean disputesMaster) {
    this.clause = clause;
    this.disputesMaster = disputesMaster;
  }

  /** Null if the vote is decided. */
  static Obstacle of(Vote vote, long slaveId, Set<Long> voters) {
    Vote.Outcome outcome = vote.outcomeFor(slaveId, voters);
    if (outcome == Vote.Outcome.UNDECIDED) return VOTE_UNDECIDED;
    if (outcome != Vote.Outcome.OPEN) return null;
    Set<Long> others = vote.missingOf(voters);
    others.remove(slaveId);
    if (others.isEmpty()) return VOTE_OPEN;
    String brokers = others.stream().map(id -> "broker " + id).collect(Collectors.joining(" and "));
    return new Obstacle("its repair waits for the vote of " + brokers, false);
  }

  /** Null if the answer names none. */
  static Obstacle in(RemotingCommand answer) {
    String clause = Processors.fieldOf(answer, ComparisonProtocol.OBSTACLE);
    return clause == null ? null : new Obstacle(clause, ComparisonProtocol.isSet(answer, ComparisonProtocol.DISPUTES_MASTER));
  }

  void addTo(RemotingCommand answer) {
    answer.addExtField(ComparisonProtocol.OBSTACLE, clause);
    answer.addExtField(ComparisonProtocol.DISPUTES_MASTER, String.valueOf(disputesMaster));
  }
}
