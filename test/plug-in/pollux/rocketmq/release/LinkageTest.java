package pollux.rocketmq.release;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;

import org.junit.jupiter.api.Test;
import pollux.rocketmq.install.Installation;

class LinkageTest {
  /** This also fails if a subclass of one of RocketMQ's classes has a new public method that lacks {@code @OwnMethod}. */
  @Test
  void thePlugInFitsTheRelease() {
    assertDoesNotThrow(() -> Requirements.checkShape(Installation.class));
  }
}
