package pollux.rocketmq.requests;

import io.netty.channel.ChannelHandlerContext;
import java.util.concurrent.CompletableFuture;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import org.apache.rocketmq.store.PutMessageStatus;

/** The answer to a request whose processor has already returned, so that no thread waits for the slaves. */
public final class HeldAnswer {
  public static final String NOT_MASTER = "This broker is not the master.";
  public static final String LOG_UNCONFIRMED = "The slaves have not confirmed the log.";

  private final ChannelHandlerContext connection;
  private final int requestId;
  private final boolean isOneWay;
  private final boolean hidesErrors;

  public HeldAnswer(ChannelHandlerContext connection, RemotingCommand request) {
    this.connection = connection;
    requestId = request.getOpaque();
    isOneWay = request.isOnewayRPC();
    hidesErrors = ClientLibrary.takesAnyAnswerForSuccess(request);
  }

  /** Sends {@code answer} once the slaves have confirmed, and otherwise refuses with {@code reason}. */
  public void sendAfter(CompletableFuture<PutMessageStatus> confirmation, RemotingCommand answer, String reason) {
    confirmation.thenAccept(status -> {
      if (status == PutMessageStatus.PUT_OK) send(answer);
      else refuse(reason);
    });
  }

  public void refuse(String reason) {
    send(refusal(reason));
  }

  public static RemotingCommand refusal(String reason) {
    return RemotingCommand.createResponseCommand(ResponseCode.SYSTEM_ERROR, "pollux: " + reason);
  }

  public void send(RemotingCommand answer) {
    if (isOneWay || (hidesErrors && answer.getCode() != ResponseCode.SUCCESS)) return;
    answer.setOpaque(requestId);
    answer.markResponseType();
    connection.writeAndFlush(answer);
  }
}
