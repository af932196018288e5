package pollux.rocketmq.sends;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.store.PutMessageStatus;
import org.junit.jupiter.api.Test;
import pollux.rocketmq.support.Clock;

class WriteGateTest {
  @Test
  void aMasterStepsDownOnlyAfterTheSendsThatItHasAdmitted() {
    WriteGate gate = new WriteGate();
    gate.open();
    assertNull(gate.executeBeforePutMessage(new MessageExt()));
    // The admitted send never leaves, so closing takes the whole timeout.
    long beganMs = Clock.monotonicMs();
    gate.close();
    assertTrue(Clock.monotonicMs() - beganMs >= 500);
    assertEquals(PutMessageStatus.SERVICE_NOT_AVAILABLE, gate.executeBeforePutMessage(new MessageExt()).getPutMessageStatus());
  }
}
