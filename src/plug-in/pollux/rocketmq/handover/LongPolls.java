package pollux.rocketmq.handover;

import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.longpolling.PopRequest;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import org.apache.rocketmq.remoting.protocol.header.PopMessageResponseHeader;
import pollux.rocketmq.release.PrivateFields;
import pollux.rocketmq.requests.HeldAnswer;
import pollux.rocketmq.requests.Processors;

/** Keeps consumers' long polls from waiting at a broker that gets no new messages, or that is about to exit. */
final class LongPolls {
  /** RocketMQ looks for expired pulls every 5 s, so a pull still waits for that moment. */
  private static final long FORWARDED_PULL_MS = 1;
  private static final long FORWARDED_POP_MS = 3_000;

  private LongPolls() {}

  /** Answers the polls that wait at a replaced master. Their consumers ask again at once, and are then forwarded. */
  static void endAll(BrokerController broker) {
    broker.getPullRequestHoldService().notifyMasterOnline();
    for (PopRequest pop : PrivateFields.waitingPopsOf(broker.getPopMessageProcessor())) {
      if (!pop.complete()) continue;
      RemotingCommand answer = RemotingCommand.createResponseCommand(PopMessageResponseHeader.class);
      answer.setCode(ResponseCode.POLLING_TIMEOUT);
      answer.setRemark(null);
      new HeldAnswer(pop.getCtx(), pop.getRemotingCommand()).send(answer);
    }
  }

  /** Shortens a forwarded poll, so that it has ended when a stopping broker closes the consumer's connection. */
  static void shorten(RemotingCommand request) {
    if (request.getCode() == RequestCode.POP_MESSAGE && Processors.numberOf(request, "pollTime") > FORWARDED_POP_MS) {
      request.addExtField("pollTime", String.valueOf(FORWARDED_POP_MS));
      // The poll's end counts from this time, which the client has taken from its own clock.
      request.addExtField("bornTime", String.valueOf(System.currentTimeMillis()));
    } else if (Processors.numberOf(request, "suspendTimeoutMillis") > FORWARDED_PULL_MS) {
      request.addExtField("suspendTimeoutMillis", String.valueOf(FORWARDED_PULL_MS));
    }
  }
}
