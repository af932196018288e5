package pollux.rocketmq.handover;

import com.google.common.cache.Cache;
import com.google.common.cache.CacheBuilder;
import io.netty.channel.ChannelHandlerContext;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.remoting.netty.NettyRemotingAbstract;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import pollux.rocketmq.membership.SlaveHosts;
import pollux.rocketmq.membership.SlaveKey;
import pollux.rocketmq.peers.MasterClient;
import pollux.rocketmq.requests.ClientLibrary;
import pollux.rocketmq.requests.HeldAnswer;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.role.ControllerLink;

/**
 * A successor's end of forwarding. It gives the request in an {@link Envelope} to the broker as if the client had sent it directly. So the
 * ACL, the rate limits and the stored message see the client's account and address, and not those of the replaced master.
 *
 * <p>Invariant: only a sender with a key that the nodes have accepted for a broker of this set can name another client's address.
 */
final class ForwardedRequests implements Processors.Interceptor {
  private static final int MOST_CONNECTIONS = 10_000;
  /** A consumer that is still forwarded pulls well within this time. */
  private static final long CONNECTION_KEPT_SECONDS = 60;

  private final BrokerController broker;
  private final SlaveHosts hosts;
  private final ControllerLink link;
  /** The clients' connections to the replaced master, by their ids there. */
  private final Cache<String, ForwardedChannel.Connection> connections =
      CacheBuilder.newBuilder().maximumSize(MOST_CONNECTIONS).expireAfterAccess(CONNECTION_KEPT_SECONDS, TimeUnit.SECONDS).build();

  ForwardedRequests(BrokerController broker, SlaveHosts hosts, ControllerLink link) {
    this.broker = broker;
    this.link = link;
    this.hosts = hosts;
  }

  void install() {
    Processors.intercept(broker, this, Envelope.CODE);
  }

  @Override
  public RemotingCommand intercept(ChannelHandlerContext connection, RemotingCommand request, Processors.Stock stock) throws Exception {
    if (Processors.fieldOf(request, Envelope.EPOCH) == null) return stock.processor.processRequest(connection, request);
    String key = Processors.fieldOf(request, SlaveKey.FIELD);
    if (key == null || !hosts.isKeyOf(Processors.numberOf(request, MasterClient.SLAVE_ID), key)) {
      return HeldAnswer.refusal("Only a broker of this set may forward a request.");
    }
    Envelope envelope = new Envelope(request);
    if (!RequestKind.isForwardable(envelope.request.getCode())) return HeldAnswer.refusal("That request is not forwarded.");
    if (envelope.epoch > broker.getReplicasManager().getMasterEpoch()) link.expectElection();

    HeldAnswer held = new HeldAnswer(connection, request);
    boolean awaitsAnswer = ClientLibrary.awaitsAnswer(envelope.request);
    ForwardedChannel channel = new ForwardedChannel(envelope, connections.get(envelope.connectionId, ForwardedChannel.Connection::new), frame -> {
      if (awaitsAnswer) held.send(answerWith(envelope, frame));
    });
    ((NettyRemotingAbstract) broker.getRemotingServer()).processRequestCommand(channel.context(), envelope.request);
    return awaitsAnswer ? null : answerWith(envelope, null);
  }

  private static RemotingCommand answerWith(Envelope envelope, byte[] frame) {
    RemotingCommand answer = RemotingCommand.createResponseCommand(ResponseCode.SUCCESS, null);
    answer.addExtField(Envelope.EPOCH, String.valueOf(envelope.epoch));
    answer.setBody(frame);
    return answer;
  }
}
