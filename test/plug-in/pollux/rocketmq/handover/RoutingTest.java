package pollux.rocketmq.handover;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;

import org.junit.jupiter.api.Test;
import pollux.rocketmq.handover.Routing.Route;
import pollux.rocketmq.handover.Routing.Standing;

class RoutingTest {
  private static Route routeOfNew(RequestKind kind, Standing standing) {
    return Routing.of(kind, standing, 0, false, false);
  }

  @Test
  void aHoldingMasterHoldsOnlyWrites() {
    assertEquals(Route.HOLD, routeOfNew(RequestKind.SEND, Standing.HOLDING_MASTER));
    assertEquals(Route.HOLD, routeOfNew(RequestKind.OTHER_WRITE, Standing.HOLDING_MASTER));
    assertEquals(Route.HERE, routeOfNew(RequestKind.PULL, Standing.HOLDING_MASTER));
  }

  @Test
  void aReplacedMasterForwardsEachRequestOnceInAnEpoch() {
    for (RequestKind kind : RequestKind.values()) {
      assertEquals(Route.FORWARD, routeOfNew(kind, Standing.REPLACED));
      assertEquals(Route.HOLD, Routing.of(kind, Standing.REPLACED, 0, true, true));
    }
  }

  @Test
  void aSlaveWaitsLongerForItsRoleIfTheRequestWasForwarded() {
    assertEquals(Route.HOLD, routeOfNew(RequestKind.SEND, Standing.SLAVE));
    assertEquals(Route.HERE, Routing.of(RequestKind.SEND, Standing.SLAVE, Routing.NOTICE_WITHIN_MS, false, false));
    assertEquals(Route.HOLD, Routing.of(RequestKind.SEND, Standing.SLAVE, Routing.NOTICE_WITHIN_MS, true, false));
  }

  @Test
  void aRequestThatItsClientMayHaveGivenUpIsNotForwarded() {
    assertEquals(Route.HERE, Routing.of(RequestKind.SEND, Standing.REPLACED, Routing.FORWARDS_WITHIN_MS, false, false));
  }

  @Test
  void everyHoldEnds() {
    for (RequestKind kind : RequestKind.values()) {
      for (Standing standing : Standing.values()) {
        assertNotEquals(Route.HOLD, Routing.of(kind, standing, Routing.LONGEST_HOLD_MS, true, true), kind + " at " + standing);
      }
    }
  }
}
