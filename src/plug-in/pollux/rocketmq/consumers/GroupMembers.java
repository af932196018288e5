package pollux.rocketmq.consumers;

import io.netty.channel.ChannelHandlerContext;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RemotingSerializable;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import org.apache.rocketmq.remoting.protocol.header.GetConsumerListByGroupResponseBody;
import pollux.rocketmq.requests.Processors;

/**
 * Lists each member of a consumer group once. RocketMQ lists a member once for each of its connections, and a client that
 * reconnects during a fault can leave several behind for two minutes. The members divide the queues by that list, so nobody
 * would read the shares of the repeated entries.
 */
public final class GroupMembers {
  private GroupMembers() {}

  public static void installIn(BrokerController broker) {
    Processors.intercept(broker, GroupMembers::list, RequestCode.GET_CONSUMER_LIST_BY_GROUP);
  }

  private static RemotingCommand list(ChannelHandlerContext connection, RemotingCommand request, Processors.Stock stock) throws Exception {
    RemotingCommand answer = stock.processor.processRequest(connection, request);
    if (answer == null || answer.getCode() != ResponseCode.SUCCESS) return answer;
    GetConsumerListByGroupResponseBody members = RemotingSerializable.decode(answer.getBody(), GetConsumerListByGroupResponseBody.class);
    members.setConsumerIdList(new ArrayList<>(new LinkedHashSet<>(members.getConsumerIdList())));
    answer.setBody(members.encode());
    return answer;
  }
}
