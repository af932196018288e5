package pollux.rocketmq.membership;

import org.junit.jupiter.api.Test;

class ProbationTest {
  @Test
  void aSlowSlaveJoinsAgainOnlyAfterItHasKeptUp() {
    NarrowLine line = new NarrowLine();
    line.run(2_000, 30, 10).expectMember(true, "a slave within the lag limit");
    line.run(10_000, 30, 10).expectMember(false, "a slow slave");
    for (int burst = 0; burst < 10; burst++) {
      line.run(5_000, 1, 1_000).expectMember(false, "a slow slave between two bursts");
      line.run(6_000, 50, 10);
    }
    line.run(12_000, 1, 1_000).expectMember(true, "a slave that has kept up");
    line.run(16_000, 30, 10).run(12_000, 1, 1_000).expectMember(false, "a slave that was slow again");
    line.lackMembers();
    line.run(1_000, 1, 1_000).expectMember(true, "a slave that the master needs");
  }

  @Test
  void aSlaveThatWasOnlySilentJoinsAtOnce() {
    NarrowLine cut = new NarrowLine().run(1_000, 1, 10);
    cut.run(5_000, 1, 0).expectMember(false, "a silent slave");
    cut.run(1_000, 1, 1_000).expectMember(true, "a slave that was only silent");
  }
}
