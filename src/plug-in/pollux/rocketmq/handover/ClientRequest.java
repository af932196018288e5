package pollux.rocketmq.handover;

import io.netty.channel.ChannelHandlerContext;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import pollux.rocketmq.requests.Processors;

/** A client's request that has passed the broker's ACL, and has yet to be served. */
final class ClientRequest {
  final RequestKind kind;
  final ChannelHandlerContext connection;
  final RemotingCommand command;
  final Processors.Stock stock;
  /** When the request reached its first broker. */
  final long arrivedMs;
  /** Null if the request comes from the client itself. */
  final ForwardedChannel forwardedBy;
  /** The highest master epoch in which a broker has forwarded the request, or 0. It is forwarded again only in a higher one, so it cannot circle. */
  volatile int forwardedInEpoch;

  ClientRequest(RequestKind kind, ChannelHandlerContext connection, RemotingCommand command, Processors.Stock stock, long nowMs) {
    this.kind = kind;
    this.connection = connection;
    this.command = command;
    this.stock = stock;
    forwardedBy = connection.channel() instanceof ForwardedChannel ? (ForwardedChannel) connection.channel() : null;
    arrivedMs = forwardedBy == null ? nowMs : nowMs - forwardedBy.waitedMs;
    forwardedInEpoch = forwardedBy == null ? 0 : forwardedBy.epoch;
  }
}
