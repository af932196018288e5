package pollux.rocketmq.membership;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Set;

/** A master whose one slave copies at a limited rate. The controller commits every proposal at once. */
final class NarrowLine {
  private static final long STEP_MS = 100;
  private static final long MAX_LAG_MS = 3_000;
  private static final long SLAVE = 2;

  private final Membership master;
  private long logEnd;
  private long copied;
  private long nowMs;
  private int epoch;
  private boolean lacksMembers;

  NarrowLine() {
    master = new Membership(1, () -> logEnd, offset -> {}, () -> lacksMembers);
    master.commit(Set.of(1L, SLAVE), epoch, nowMs);
  }

  void lackMembers() {
    lacksMembers = true;
  }

  NarrowLine run(long forMs, long writtenPerStep, long copiedPerStep) {
    for (long endMs = nowMs + forMs; nowMs < endMs; nowMs += STEP_MS) {
      logEnd += writtenPerStep;
      copied = Math.min(logEnd, copied + copiedPerStep);
      master.acknowledged(SLAVE, copied, Membership.Fitness.FIT, nowMs);
      master.checkLag(nowMs, MAX_LAG_MS);
      Membership.Proposal proposal = master.propose(false);
      if (proposal != null) master.commit(proposal.members, ++epoch, nowMs);
    }
    return this;
  }

  void expectMember(boolean isMember, String slave) {
    assertEquals(isMember, master.committed().contains(SLAVE), () -> slave + ": the set is " + master.committed());
  }
}
