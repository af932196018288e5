package pollux.rocketmq.release;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.processor.PopReviveService;
import org.apache.rocketmq.common.BrokerConfig;
import org.apache.rocketmq.remoting.netty.NettyClientConfig;
import org.apache.rocketmq.remoting.netty.NettyServerConfig;
import org.apache.rocketmq.store.config.MessageStoreConfig;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The broker is only constructed, so it has neither a store nor a port. */
class ServiceThreadsTest {
  private BrokerController broker;

  @BeforeEach
  void createBroker(@TempDir Path folder) {
    MessageStoreConfig store = new MessageStoreConfig();
    store.setStorePathRootDir(folder.toString());
    broker = new BrokerController(new BrokerConfig(), new NettyServerConfig(), new NettyClientConfig(), store);
  }

  @Test
  void aBrokerWithoutTimersPasses() {
    assertNull(broker.getTimerMessageStore());
    assertDoesNotThrow(() -> ServiceThreads.checkNames(broker));
  }

  @Test
  void aRenamedThreadStopsTheStart() {
    broker.getAckMessageProcessor().getPopReviveServices()[0] = new PopReviveService(broker, "revivals", 0) {
      @Override
      public String getServiceName() {
        return "PopRetryService_0";
      }
    };
    String refusal = assertThrows(IllegalStateException.class, () -> ServiceThreads.checkNames(broker)).getMessage();
    assertTrue(refusal.contains("its threads PopReviveService_ have another name"), refusal);
  }
}
