package pollux.rocketmq.membership;

import org.junit.jupiter.api.Test;

class MembershipTest {
  private static final int SEEDS = 3_000;

  @Test
  void everyCommittedMemberHasEveryConfirmedMessage() {
    for (int seed = 1; seed <= SEEDS; seed++) new MembershipWalk(seed).run();
  }
}
