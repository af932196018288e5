package pollux.rocketmq.handover;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.netty.channel.embedded.EmbeddedChannel;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.junit.jupiter.api.Test;

class RecentClientsTest {
  private static final long REPLACED_MS = 100_000;

  private final RecentClients clients = new RecentClients("set-a");
  private final EmbeddedChannel connection = new EmbeddedChannel();

  private void send(String topic, long... timesMs) {
    RemotingCommand send = RemotingCommand.createRequestCommand(RequestCode.SEND_MESSAGE, null);
    send.addExtField("topic", topic);
    for (long atMs : timesMs) clients.noteSend(connection, send, atMs);
  }

  private boolean waitsAfter(long ms) {
    return clients.mayStillSend(REPLACED_MS, REPLACED_MS + ms);
  }

  @Test
  void aBusyProducerThatHasGoneQuietHasMoved() {
    send("orders", REPLACED_MS - 100, REPLACED_MS);
    assertTrue(waitsAfter(1_000));
    assertFalse(waitsAfter(2_000));
  }

  @Test
  void aRareProducerCountsForTwiceItsLongestPause() {
    send("orders", REPLACED_MS - 8_000, REPLACED_MS);
    assertTrue(waitsAfter(15_000));
    assertFalse(waitsAfter(16_000));
  }

  @Test
  void aProducerWithOneSendCountsUntilItDisconnects() {
    send("orders", REPLACED_MS);
    assertTrue(waitsAfter(30_000));
    connection.close();
    assertFalse(waitsAfter(30_000));
  }

  @Test
  void theNodesProbesDoNotCount() {
    send("set-a", REPLACED_MS);
    assertFalse(waitsAfter(2_000));
  }

  @Test
  void aForwardedRequestIsAwaited() {
    clients.forwardBegins();
    assertTrue(waitsAfter(5_000));
    clients.forwardEnds(REPLACED_MS + 5_000);
    assertTrue(waitsAfter(6_000));
    assertFalse(waitsAfter(7_000));
  }
}
