package pollux.rocketmq.consumers;

import io.netty.channel.ChannelHandlerContext;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import pollux.rocketmq.requests.ClientLibrary;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.support.BrokerLog;

/**
 * Leaves a refused retry unanswered if the consumer would take the refusal for a success, and commit an offset beyond the failed
 * message. A replaced master refuses retries, and so does a master that lacks members. {@code HeldAnswer} does the same for a retry
 * that the slaves do not confirm.
 */
public final class RefusedRetries implements Processors.Interceptor {
  public void installIn(BrokerController broker) {
    Processors.intercept(broker, this, RequestCode.CONSUMER_SEND_MSG_BACK);
  }

  /** A slave rejects every retry. */
  @Override
  public boolean handlesRejections() {
    return true;
  }

  @Override
  public RemotingCommand intercept(ChannelHandlerContext connection, RemotingCommand retry, Processors.Stock stock) throws Exception {
    if (!ClientLibrary.takesAnyAnswerForSuccess(retry)) return process(connection, retry, stock);
    try {
      RemotingCommand answer = process(connection, retry, stock);
      return answer != null && answer.getCode() == ResponseCode.SUCCESS ? answer : null;
    } catch (Exception failure) {
      BrokerLog.LOG.warn("pollux: a consumer's retry has failed, and gets no answer.", failure);
      return null;
    }
  }

  private static RemotingCommand process(ChannelHandlerContext connection, RemotingCommand retry, Processors.Stock stock) throws Exception {
    if (!stock.processor.rejectRequest()) return stock.processor.processRequest(connection, retry);
    return RemotingCommand.createResponseCommand(ResponseCode.SYSTEM_BUSY, "pollux: This broker is a slave, or its store is busy.");
  }
}
