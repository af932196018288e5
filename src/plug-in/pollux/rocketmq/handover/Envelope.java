package pollux.rocketmq.handover;

import io.netty.channel.Channel;
import io.netty.util.NetUtil;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.nio.ByteBuffer;
import org.apache.rocketmq.remoting.common.RemotingHelper;
import org.apache.rocketmq.remoting.exception.RemotingCommandException;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import pollux.rocketmq.peers.MasterClient;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.support.Clock;

/**
 * The request in which a replaced master forwards a client's request. Its body is that request with the client's own signature, and its
 * fields describe the client's connection. The body of a successful answer is the frame that the client gets.
 */
final class Envelope {
  /** From 5.5.1 on, the ACL refuses every code that RocketMQ does not know. */
  static final int CODE = RequestCode.GET_ALL_CONSUMER_OFFSET;
  /** The answer has this field too, so that no answer of RocketMQ's own is taken for a frame. */
  static final String EPOCH = "polluxForwardedInEpoch";
  private static final String WAITED_MS = "polluxWaitedMs";
  private static final String CONNECTION_ID = "polluxClientConnection";
  private static final String CLIENT_HOST = "polluxClientHost";
  private static final String CLIENT_PORT = "polluxClientPort";
  private static final String CLIENT_ADDRESS = "polluxClientAddress";

  final int epoch;
  /** For how long brokers have held the request so far. Their holds share one limit. */
  final long waitedMs;
  final String connectionId;
  /** The other end of the client's connection, which a message records as its born host. */
  final InetSocketAddress socketAddress;
  /** The address that the ACL judges. It differs from the socket's if a load balancer has named the client by the PROXY protocol. */
  final String clientAddress;
  final RemotingCommand request;
  /** Null unless the request is a pull that needs one. */
  final Subscription subscription;

  /** Reads an envelope. */
  Envelope(RemotingCommand envelope) throws RemotingCommandException, UnknownHostException {
    epoch = (int) Processors.numberOf(envelope, EPOCH);
    waitedMs = Math.max(0, Processors.numberOf(envelope, WAITED_MS));
    connectionId = Processors.fieldOf(envelope, CONNECTION_ID);
    InetAddress host = InetAddress.getByAddress(NetUtil.createByteArrayFromIpAddressString(Processors.fieldOf(envelope, CLIENT_HOST)));
    socketAddress = new InetSocketAddress(host, (int) Processors.numberOf(envelope, CLIENT_PORT));
    clientAddress = Processors.fieldOf(envelope, CLIENT_ADDRESS);
    subscription = Subscription.in(envelope);
    byte[] frame = envelope.getBody();
    // RocketMQ's decoder gets a frame without its length.
    request = RemotingCommand.decode(ByteBuffer.wrap(frame, Integer.BYTES, frame.length - Integer.BYTES));
  }

  static RemotingCommand around(ClientRequest request, Subscription subscription, long ownId, int epoch) {
    Channel client = request.connection.channel();
    RemotingCommand envelope = MasterClient.newRequest(CODE, ownId);
    InetSocketAddress socketAddress = (InetSocketAddress) client.remoteAddress();
    envelope.addExtField(EPOCH, String.valueOf(epoch));
    envelope.addExtField(WAITED_MS, String.valueOf(Clock.monotonicMs() - request.arrivedMs));
    envelope.addExtField(CONNECTION_ID, client.id().asLongText());
    envelope.addExtField(CLIENT_HOST, NetUtil.toAddressString(socketAddress.getAddress()));
    envelope.addExtField(CLIENT_PORT, String.valueOf(socketAddress.getPort()));
    envelope.addExtField(CLIENT_ADDRESS, RemotingHelper.parseChannelRemoteAddr(client));
    if (subscription != null) subscription.addToEnvelope(envelope);
    envelope.setBody(request.command.encode().array());
    return envelope;
  }
}
