package pollux.rocketmq.replication;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.failover.EscapeBridge;
import org.apache.rocketmq.common.Pair;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.store.GetMessageResult;
import org.apache.rocketmq.store.GetMessageStatus;

/**
 * The revive service redelivers unacknowledged POP messages, and reads them through the broker's escape bridge. Up to 5.2, it
 * gives a message up in two cases, which this bridge prevents.
 */
final class ReviveBridge extends EscapeBridge {
  private final String ownName;

  ReviveBridge(BrokerController broker) {
    super(broker);
    ownName = broker.getBrokerConfig().getBrokerName();
  }

  /** After a failed redelivery, 5.1.4 stores a new checkpoint without the broker's name. It would then look for the message elsewhere. */
  @Override
  public CompletableFuture<Pair<GetMessageStatus, MessageExt>> getMessageAsync(
      String topic, long offset, int queueId, String brokerName, boolean decompressesBody) {
    return super.getMessageAsync(topic, offset, queueId, brokerName == null ? ownName : brokerName, decompressesBody);
  }

  /**
   * The service drops a message whose store time is later than the time of the POP request that fetched it. That happens if the
   * message was stored while the request was being served, or by a former master whose clock is ahead. The redelivered copy gets
   * a store time of its own.
   */
  @Override
  protected List<MessageExt> decodeMsgList(GetMessageResult found, boolean decompressesBody) {
    List<MessageExt> messages = super.decodeMsgList(found, decompressesBody);
    messages.forEach(message -> message.setStoreTimestamp(0));
    return messages;
  }
}
