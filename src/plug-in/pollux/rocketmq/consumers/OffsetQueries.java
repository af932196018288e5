package pollux.rocketmq.consumers;

import io.netty.channel.ChannelHandlerContext;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import org.apache.rocketmq.remoting.protocol.header.QueryConsumerOffsetResponseHeader;
import pollux.rocketmq.requests.ClientLibrary;
import pollux.rocketmq.requests.HeldAnswer;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.role.Following;
import pollux.rocketmq.role.Role;

/**
 * Guards the questions by which a consumer finds its position in a queue that it has just got. A consumer asks a slave while its
 * route has no master, and a former master until its route is renewed.
 *
 * <p>Invariant: a consumer learns only from a master that its group has no offset. It then begins at the queue's end, by default.
 */
public final class OffsetQueries {
  /** What the C++ client's own offset store returns for a failed query. */
  private static final long CPP_QUERY_FAILED = -2;
  private static final String NOT_COPIED = "This broker has not copied its master's offsets yet.";
  private static final String ONLY_MASTER_KNOWS = "This slave has no offset of that group, but its master may have one.";

  private final BrokerController broker;
  private final Role role;

  public OffsetQueries(BrokerController broker, Role role) {
    this.broker = broker;
    this.role = role;
  }

  public void install() {
    Processors.intercept(broker, this::queryGroupOffset, RequestCode.QUERY_CONSUMER_OFFSET);
    Processors.intercept(broker, this::queryQueueOffset, RequestCode.GET_MAX_OFFSET, RequestCode.SEARCH_OFFSET_BY_TIMESTAMP);
  }

  private RemotingCommand queryGroupOffset(ChannelHandlerContext connection, RemotingCommand query, Processors.Stock stock) throws Exception {
    if (role.masterEpoch() == null) {
      // A returning broker may still have the offsets of a deleted topic.
      if (!hasOffsetsOfMaster()) return askAgainLater(query, NOT_COPIED);
      // A slave outside the sync state set may have missed the group's beginning.
      if (!hasOffsetFor(query)) return askAgainLater(query, ONLY_MASTER_KNOWS);
    }
    return stock.processor.processRequest(connection, query);
  }

  /**
   * These requests follow if a consumer has taken a failed query for "no offset". The C++ client does so even after a timeout
   * or a refused connection, which no broker can prevent. Every library understands an error here.
   */
  private RemotingCommand queryQueueOffset(ChannelHandlerContext connection, RemotingCommand query, Processors.Stock stock) throws Exception {
    boolean isSafe = role.masterEpoch() != null || ClientLibrary.of(query) == ClientLibrary.JAVA_5;
    return isSafe ? stock.processor.processRequest(connection, query) : HeldAnswer.refusal(HeldAnswer.NOT_MASTER);
  }

  private boolean hasOffsetsOfMaster() {
    Following following = role.following();
    return following != null && !following.offsets.awaitsFirstCopy();
  }

  private boolean hasOffsetFor(RemotingCommand query) {
    String group = Processors.fieldOf(query, "consumerGroup");
    String topic = Processors.fieldOf(query, "topic");
    return broker.getConsumerOffsetManager().queryOffset(group, topic, (int) Processors.numberOf(query, "queueId")) >= 0;
  }

  /**
   * Returns the answer after which the consumer leaves the queue alone until its next rebalance. Null means no answer at all.
   *
   * <p>Java 4.x takes every error for "no offset", but understands a timeout. C++ misreads a timeout too, but hands a negative
   * offset on as a failure. Java 4.x must not get that offset, because its lite pull consumer would keep it for good.
   */
  static RemotingCommand askAgainLater(RemotingCommand query, String reason) {
    switch (ClientLibrary.of(query)) {
      case JAVA_5:
        return HeldAnswer.refusal(reason);
      case CPP:
        RemotingCommand answer = RemotingCommand.createResponseCommand(QueryConsumerOffsetResponseHeader.class);
        answer.setCode(ResponseCode.SUCCESS);
        answer.setRemark("pollux: " + reason);
        ((QueryConsumerOffsetResponseHeader) answer.readCustomHeader()).setOffset(CPP_QUERY_FAILED);
        return answer;
      default:
        return null;
    }
  }
}
