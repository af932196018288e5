package pollux.rocketmq.sends;

import io.netty.channel.ChannelHandlerContext;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.common.PopAckConstants;
import org.apache.rocketmq.common.message.MessageConst;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.sysflag.MessageSysFlag;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.store.CommitLog.GroupCommitRequest;
import org.apache.rocketmq.store.PutMessageResult;
import org.apache.rocketmq.store.PutMessageStatus;
import org.apache.rocketmq.store.hook.PutMessageHook;
import pollux.rocketmq.release.ServiceThreads;
import pollux.rocketmq.requests.Processors;

/**
 * Tells a client's send from a message that the broker stores by itself, and makes each answered send wait for the slaves.
 *
 * <p>A client can turn that wait off with the property WAIT, and it does so without knowing: the broker sets WAIT=false in
 * retries and in delayed messages, and a client that sends such a message on keeps its properties.
 */
public final class ClientSends implements Processors.Interceptor, PutMessageHook {
  /** The request by which a producer of 5.3.2 or newer takes a timer message back. */
  public static final int RECALL_MESSAGE = 370;

  private enum Kind {
    /** The client gets no answer, so nothing is promised to it. */
    ONE_WAY,
    ANSWERED,
    /** A consumer sends a failed message to its retry topic itself, if the broker has refused to take the message back. */
    RETRY
  }

  /** Null outside a client's send. The broker stores a message on the thread that has received its request. */
  private final ThreadLocal<Kind> current = new ThreadLocal<>();
  /** Whether the message that this thread stores is the broker's own. */
  private final ThreadLocal<Boolean> isOwn = ThreadLocal.withInitial(() -> false);

  public void installIn(BrokerController broker) {
    Processors.intercept(broker, this, RequestCode.SEND_MESSAGE, RequestCode.SEND_MESSAGE_V2, RequestCode.SEND_BATCH_MESSAGE,
        RequestCode.SEND_REPLY_MESSAGE, RequestCode.SEND_REPLY_MESSAGE_V2, RECALL_MESSAGE);
  }

  /** For the message that has just passed the put hooks on this thread. */
  public boolean isOwnMessage() {
    return isOwn.get();
  }

  /** A proxy in the broker's process stores its clients' messages without a request, so any other message counts as a client's. */
  private static boolean isStoredByBroker(MessageExt message) {
    if (MessageSysFlag.getTransactionValue(message.getSysFlag()) == MessageSysFlag.TRANSACTION_COMMIT_TYPE) return true;
    // The checkpoints and acknowledgements of POP consumers are timer messages for the revive topic.
    String destination = message.getProperty(MessageConst.PROPERTY_REAL_TOPIC);
    return ServiceThreads.isRedelivery() || PopAckConstants.isStartWithRevivePrefix(destination == null ? message.getTopic() : destination);
  }

  /**
   * Returns the request to complete in place of this one. A consumer takes FLUSH_SLAVE_TIMEOUT for a stored retry, and
   * commits an offset beyond its message. So an unconfirmed retry gets a status that the broker answers with an error.
   */
  public GroupCommitRequest failUnconfirmedRetry(GroupCommitRequest send) {
    if (current.get() != Kind.RETRY) return send;
    long timeoutMs = TimeUnit.NANOSECONDS.toMillis(send.getDeadLine() - System.nanoTime());
    GroupCommitRequest retry = new GroupCommitRequest(send.getNextOffset(), timeoutMs, send.getAckNums());
    retry.future().thenAccept(status ->
        send.wakeupCustomer(status == PutMessageStatus.PUT_OK ? status : PutMessageStatus.IN_SYNC_REPLICAS_NOT_ENOUGH));
    return retry;
  }

  @Override
  public RemotingCommand intercept(ChannelHandlerContext connection, RemotingCommand request, Processors.Stock stock) throws Exception {
    current.set(kindOf(request));
    try {
      return stock.processor.processRequest(connection, request);
    } finally {
      current.set(null);
    }
  }

  private static Kind kindOf(RemotingCommand request) {
    if (request.isOnewayRPC()) return Kind.ONE_WAY;
    String topic = topicOf(request);
    return topic != null && topic.startsWith(MixAll.RETRY_GROUP_TOPIC_PREFIX) ? Kind.RETRY : Kind.ANSWERED;
  }

  /** Null if the request names none. */
  public static String topicOf(RemotingCommand send) {
    // The second version of the header has names of one letter.
    String topic = Processors.fieldOf(send, "b");
    return topic == null ? Processors.fieldOf(send, "topic") : topic;
  }

  @Override
  public String hookName() {
    return "polluxClientSends";
  }

  @Override
  public PutMessageResult executeBeforePutMessage(MessageExt message) {
    Kind kind = current.get();
    isOwn.set(kind == null && isStoredByBroker(message));
    if (kind != null && kind != Kind.ONE_WAY && !message.isWaitStoreMsgOK()) message.setWaitStoreMsgOK(true);
    return null;
  }
}
