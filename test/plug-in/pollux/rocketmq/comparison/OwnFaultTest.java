package pollux.rocketmq.comparison;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;

import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class OwnFaultTest {
  @Test
  void aBrokerStillReportsItsFaultAfterARestart(@TempDir Path store) {
    new OwnFault(store).set(OwnFault.LOG_DIFFERS, 4_096, "its log differs");
    OwnFault restarted = new OwnFault(store);
    assertNotNull(restarted.current());
    assertEquals(4_096L, restarted.current().logOffset);
    restarted.clear();
    assertNull(new OwnFault(store).current());
  }
}
