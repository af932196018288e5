package pollux.rocketmq;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Collections;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import pollux.rocketmq.ShareRequest.Share;

class BrokerSharesTest {
  /** With one message a second, no further token arrives during the burst. */
  private static long passedOfBurst(boolean isNewMaster) {
    BrokerShares shares = new BrokerShares(new RefusalCounts());
    shares.adopt(Collections.singletonMap("orders", new Share(1, true)));
    return IntStream.range(0, 10).filter(nth -> shares.tryTake("orders", 1, isNewMaster)).count();
  }

  @Test
  void aNewMasterAlsoTakesTheSendsOfTwoHeldSeconds() {
    assertEquals(passedOfBurst(false) + 2, passedOfBurst(true));
  }
}
