package pollux.rocketmq.redelivery;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.failover.EscapeBridge;
import org.apache.rocketmq.common.Pair;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageExtBrokerInner;
import org.apache.rocketmq.store.GetMessageResult;
import org.apache.rocketmq.store.GetMessageStatus;
import org.apache.rocketmq.store.PutMessageResult;
import pollux.rocketmq.release.Requirements;

/**
 * The broker's services store delayed messages, timer messages and unacknowledged POP messages through its escape bridge. This
 * bridge has {@link Redeliveries} repeat those writes. The revive service also reads its messages here. Up to 5.2, that
 * service gives a message up in two cases, which this bridge prevents.
 */
public final class RedeliveryBridge extends EscapeBridge {
  private final Redeliveries redeliveries;
  private final String ownName;
  private final boolean dropsPopMessages = Requirements.dropsPopMessages();

  public RedeliveryBridge(BrokerController broker, Redeliveries redeliveries) {
    super(broker);
    this.redeliveries = redeliveries;
    ownName = broker.getBrokerConfig().getBrokerName();
  }

  /** Stores a timer message. */
  @Override
  public PutMessageResult putMessage(MessageExtBrokerInner message) {
    return redeliveries.repeatWhileRefused(message, super::putMessage, result -> result);
  }

  /** Stores a delayed message. The store completes a refused write before it returns. */
  @Override
  public CompletableFuture<PutMessageResult> asyncPutMessage(MessageExtBrokerInner message) {
    return redeliveries.repeatWhileRefused(
        message, super::asyncPutMessage, result -> result.isCompletedExceptionally() ? null : result.getNow(null));
  }

  /** Stores the redelivery of a POP message. */
  @Override
  public PutMessageResult putMessageToSpecificQueue(MessageExtBrokerInner message) {
    return redeliveries.repeatWhileRefused(message, super::putMessageToSpecificQueue, result -> result);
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
    if (dropsPopMessages) messages.forEach(message -> message.setStoreTimestamp(0));
    return messages;
  }
}
