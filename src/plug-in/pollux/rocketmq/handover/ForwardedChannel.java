package pollux.rocketmq.handover;

import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelId;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.ChannelOutboundHandlerAdapter;
import io.netty.channel.ChannelPromise;
import io.netty.channel.DefaultChannelId;
import io.netty.channel.FileRegion;
import io.netty.channel.embedded.EmbeddedChannel;
import io.netty.util.Attribute;
import io.netty.util.AttributeKey;
import io.netty.util.AttributeMap;
import io.netty.util.DefaultAttributeMap;
import io.netty.util.ReferenceCountUtil;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.SocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.WritableByteChannel;
import java.util.function.Consumer;
import org.apache.rocketmq.remoting.netty.AttributeKeys;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;

/** Stands for the client's connection while a successor serves one forwarded request. */
final class ForwardedChannel extends EmbeddedChannel {
  /** What all requests of one client's connection share. The ACL caches by the id, and {@code StalePositions} keeps its checks in an attribute. */
  static final class Connection {
    final ChannelId id = DefaultChannelId.newInstance();
    final AttributeMap attributes = new DefaultAttributeMap();
  }

  /** The master epoch in which the request was forwarded. */
  final int epoch;
  final long waitedMs;
  final Subscription subscription;
  private final SocketAddress client;
  private final AttributeMap attributes;

  /** {@code onAnswer} gets the frame that the broker writes. */
  ForwardedChannel(Envelope envelope, Connection connection, Consumer<byte[]> onAnswer) {
    super(connection.id);
    epoch = envelope.epoch;
    waitedMs = envelope.waitedMs;
    subscription = envelope.subscription;
    client = envelope.socketAddress;
    attributes = connection.attributes;
    attr(AttributeKeys.REMOTE_ADDR_KEY).set(envelope.clientAddress);
    pipeline().addLast(new ChannelOutboundHandlerAdapter() {
      @Override
      public void write(ChannelHandlerContext context, Object answer, ChannelPromise written) throws IOException {
        try {
          onAnswer.accept(frameOf(answer));
        } finally {
          ReferenceCountUtil.release(answer);
        }
        written.setSuccess();
      }
    }, new ChannelInboundHandlerAdapter());
  }

  ChannelHandlerContext context() {
    return pipeline().lastContext();
  }

  /** The answer to a pull is a region of the log if {@code transferMsgByHeap} is off. That of a further successor is a frame already. */
  private static byte[] frameOf(Object answer) throws IOException {
    if (answer instanceof RemotingCommand) return ((RemotingCommand) answer).encode().array();
    if (answer instanceof ByteBuf) return ByteBufUtil.getBytes((ByteBuf) answer);
    FileRegion region = (FileRegion) answer;
    ByteArrayOutputStream frame = new ByteArrayOutputStream((int) region.count());
    WritableByteChannel target = Channels.newChannel(frame);
    while (region.transferred() < region.count()) region.transferTo(target, region.transferred());
    return frame.toByteArray();
  }

  @Override
  protected SocketAddress remoteAddress0() {
    return client;
  }

  @Override
  public <T> Attribute<T> attr(AttributeKey<T> key) {
    return attributes.attr(key);
  }

  @Override
  public <T> boolean hasAttr(AttributeKey<T> key) {
    return attributes.hasAttr(key);
  }
}
