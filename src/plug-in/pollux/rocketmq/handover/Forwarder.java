package pollux.rocketmq.handover;

import io.netty.buffer.Unpooled;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.apache.rocketmq.remoting.InvokeCallback;
import org.apache.rocketmq.remoting.RemotingClient;
import org.apache.rocketmq.remoting.netty.ResponseFuture;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.support.BrokerLog;

/** A replaced master's end of forwarding: it sends a client's request to the successor, and passes the answer on unchanged. */
final class Forwarder {
  /** The successor holds a forwarded long poll for up to 5 s. */
  private static final long TIMEOUT_MS = 10_000;

  private static final class Answer extends CompletableFuture<RemotingCommand> implements InvokeCallback {
    @Override
    public void operationComplete(ResponseFuture response) {
      if (response.getResponseCommand() != null) complete(response.getResponseCommand());
      else operationFail(response.getCause() == null ? new IllegalStateException("no answer has come") : response.getCause());
    }

    /** From 5.2 on, RocketMQ reports a failed connection only through this method. */
    public void operationFail(Throwable failure) {
      completeExceptionally(failure);
    }
  }

  private final RemotingClient client;
  private final Supplier<Long> ownId;

  Forwarder(RemotingClient client, Supplier<Long> ownId) {
    this.client = client;
    this.ownId = ownId;
  }

  /** Opens the connection to a possible successor while the election runs, because a TLS handshake can take as long as that. */
  void connectTo(String address) {
    try {
      client.invokeAsync(address, RemotingCommand.createRequestCommand(RequestCode.GET_BROKER_EPOCH_CACHE, null), TIMEOUT_MS, new Answer());
    } catch (Exception failure) {
      BrokerLog.LOG.info("pollux: this master cannot connect to {} before its handover: {}", address, failure.toString());
    }
  }

  /** Completes once the client has the successor's answer, or exceptionally if there is none. */
  CompletableFuture<Void> forward(ClientRequest request, Subscription subscription, Successor successor) {
    Answer answer = new Answer();
    try {
      client.invokeAsync(successor.address, Envelope.around(request, subscription, ownId.get(), successor.epoch), TIMEOUT_MS, answer);
    } catch (Exception failure) {
      answer.operationFail(failure);
    }
    return answer.thenAccept(envelope -> {
      if (Processors.fieldOf(envelope, Envelope.EPOCH) == null) throw new IllegalStateException(envelope.getRemark());
      if (envelope.getBody() != null) request.connection.channel().writeAndFlush(Unpooled.wrappedBuffer(envelope.getBody()));
    });
  }
}
