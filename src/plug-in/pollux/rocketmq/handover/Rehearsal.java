package pollux.rocketmq.handover;

import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.embedded.EmbeddedChannel;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.header.SendMessageRequestHeader;
import org.apache.rocketmq.remoting.protocol.header.SendMessageRequestHeaderV2;
import pollux.rocketmq.membership.Membership;
import pollux.rocketmq.support.BrokerLog;
import pollux.rocketmq.support.Clock;

/**
 * Runs the code of a promotion and of a forwarded send once at the broker's start. Otherwise a successor would load those classes
 * while its clients wait.
 *
 * <p>Invariant: nothing is stored, because the broker has no role yet and so refuses the send.
 */
final class Rehearsal {
  private Rehearsal() {}

  static void run(BrokerController broker) {
    EmbeddedChannel client = new EmbeddedChannel(new ChannelInboundHandlerAdapter()) {
      @Override
      protected SocketAddress remoteAddress0() {
        return new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
      }
    };
    try {
      Membership.rehearse();
      RemotingCommand send = sendTo(broker.getBrokerConfig().getBrokerName());
      ClientRequest request = new ClientRequest(RequestKind.SEND, client.pipeline().lastContext(), send, null, Clock.monotonicMs());
      Envelope envelope = new Envelope(Envelope.around(request, null, 0, 1));
      ForwardedChannel channel = new ForwardedChannel(envelope, new ForwardedChannel.Connection(), frame -> {});
      broker.getSendMessageProcessor().processRequest(channel.context(), envelope.request);
    } catch (Exception failure) {
      BrokerLog.LOG.warn("pollux: the rehearsal of a send has failed, so this broker's first sends as a master may be slow.", failure);
    }
  }

  /** The send names no default topic, so it cannot create one. */
  private static RemotingCommand sendTo(String topic) {
    SendMessageRequestHeader header = new SendMessageRequestHeader();
    header.setProducerGroup("pollux-rehearsal");
    header.setTopic(topic);
    header.setDefaultTopic("");
    header.setDefaultTopicQueueNums(0);
    header.setQueueId(0);
    header.setSysFlag(0);
    header.setBornTimestamp(0L);
    header.setFlag(0);
    header.setProperties("");
    RemotingCommand send =
        RemotingCommand.createRequestCommand(RequestCode.SEND_MESSAGE_V2, SendMessageRequestHeaderV2.createSendMessageRequestHeaderV2(header));
    send.setBody(new byte[1]);
    return send;
  }
}
