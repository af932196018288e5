package pollux.rocketmq.replication;

import java.util.List;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.failover.EscapeBridge;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.store.GetMessageResult;

/**
 * Hides a message's store time from the service that redelivers unacknowledged POP messages, which reads them through this bridge.
 *
 * <p>Up to 5.2, that service drops a message whose store time is later than the time of the POP request that fetched it. That
 * happens if the message was stored while the request was being served, or by a former master whose clock is ahead. Later
 * releases make no such comparison.
 */
final class TimelessEscapeBridge extends EscapeBridge {
  TimelessEscapeBridge(BrokerController broker) {
    super(broker);
  }

  /** The redelivered copy gets a store time of its own. */
  @Override
  protected List<MessageExt> decodeMsgList(GetMessageResult found, boolean decompressesBody) {
    List<MessageExt> messages = super.decodeMsgList(found, decompressesBody);
    messages.forEach(message -> message.setStoreTimestamp(0));
    return messages;
  }
}
