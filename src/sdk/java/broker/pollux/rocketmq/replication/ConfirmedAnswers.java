package pollux.rocketmq.replication;

import io.netty.channel.ChannelHandlerContext;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.ExecutorService;
import org.apache.rocketmq.common.Pair;
import org.apache.rocketmq.remoting.RemotingServer;
import org.apache.rocketmq.remoting.netty.NettyRequestProcessor;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import org.apache.rocketmq.store.PutMessageStatus;

/**
 * Holds back two kinds of answer until the slaves have the master's whole log. Both rely on messages that RocketMQ stores
 * without waiting for slaves, and that a failover would lose:
 *
 * <ul>
 *   <li>A consumer that has returned a failed message commits an offset beyond it, and relies on the stored retry.
 *   <li>A slave that has copied the master's progress with delayed messages, timers and transactions will not deliver
 *       them again after its promotion.
 * </ul>
 *
 * <p>No thread waits here, because the broker handles retries on the few threads that also handle sends.
 */
final class ConfirmedAnswers implements NettyRequestProcessor {
  /** The requests with which a slave copies that progress. */
  static final List<Integer> PROGRESS_REQUESTS =
      Arrays.asList(RequestCode.GET_ALL_DELAY_OFFSET, RequestCode.GET_TIMER_CHECK_POINT, RequestCode.GET_ALL_CONSUMER_OFFSET);

  private final NettyRequestProcessor next;
  private final ConsentHAService replication;

  private ConfirmedAnswers(NettyRequestProcessor next, ConsentHAService replication) {
    this.next = next;
    this.replication = replication;
  }

  static void installIn(RemotingServer server, ConsentHAService replication) {
    wrap(server, RequestCode.CONSUMER_SEND_MSG_BACK, replication);
    for (int code : PROGRESS_REQUESTS) wrap(server, code, replication);
  }

  private static void wrap(RemotingServer server, int code, ConsentHAService replication) {
    Pair<NettyRequestProcessor, ExecutorService> stock = server.getProcessorPair(code);
    if (stock == null) stock = server.getDefaultProcessorPair();
    server.registerProcessor(code, new ConfirmedAnswers(stock.getObject1(), replication), stock.getObject2());
  }

  @Override
  public RemotingCommand processRequest(ChannelHandlerContext connection, RemotingCommand request) throws Exception {
    MasterEpoch epoch = replication.masterEpoch();
    RemotingCommand answer = next.processRequest(connection, request);
    boolean hasSucceeded = answer != null && answer.getCode() == ResponseCode.SUCCESS;
    // Operators and the nodes have to read the progress also while the master waits for a slave.
    boolean reliesOnLog = request.getCode() == RequestCode.CONSUMER_SEND_MSG_BACK || RequestMarks.isMarked(request);
    if (!hasSucceeded || !reliesOnLog || request.isOnewayRPC()) return answer;
    if (epoch == null) return refusal("This broker is not the master.");
    epoch.awaitWholeLog().thenAccept(status -> {
      RemotingCommand reply = status == PutMessageStatus.PUT_OK ? answer : refusal("The slaves have not confirmed the log.");
      reply.setOpaque(request.getOpaque());
      reply.markResponseType();
      connection.writeAndFlush(reply);
    });
    return null;
  }

  private static RemotingCommand refusal(String reason) {
    return RemotingCommand.createResponseCommand(ResponseCode.SYSTEM_ERROR, "pollux: " + reason);
  }

  @Override
  public boolean rejectRequest() {
    return next.rejectRequest();
  }
}
