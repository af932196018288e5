package pollux.rocketmq.status;

import java.util.Arrays;
import java.util.List;
import org.apache.rocketmq.remoting.RPCHook;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.store.config.MessageStoreConfig;
import pollux.rocketmq.requests.Processors;

/**
 * Marks requests that this broker sends. In a heartbeat, the mark tells the nodes that the plug-in guards the broker's
 * acknowledgements. In a slave's request to its master, the mark asks for {@code ConfirmedAnswers}, or for
 * the {@code OffsetFeed}. A heartbeat also carries the {@link StatusReport}.
 */
public final class RequestMarks implements RPCHook {
  /** The requests with which a slave copies its master's progress. */
  public static final List<Integer> PROGRESS_REQUESTS =
      Arrays.asList(RequestCode.GET_ALL_DELAY_OFFSET, RequestCode.GET_TIMER_CHECK_POINT, RequestCode.GET_ALL_CONSUMER_OFFSET);
  private static final String MARK = "polluxPlugIn";

  private final MessageStoreConfig settings;
  private final StatusReport status;

  public RequestMarks(MessageStoreConfig settings, StatusReport status) {
    this.settings = settings;
    this.status = status;
  }

  public static boolean isMarked(RemotingCommand request) {
    return Processors.fieldOf(request, MARK) != null;
  }

  @Override
  public void doBeforeRequest(String address, RemotingCommand request) {
    if (PROGRESS_REQUESTS.contains(request.getCode())) request.addExtField(MARK, "true");
    // An operator can turn allAckInSyncStateSet off in a running broker, and sends then bypass the plug-in.
    if (request.getCode() != RequestCode.BROKER_HEARTBEAT || !settings.isAllAckInSyncStateSet()) return;
    request.addExtField(MARK, "true");
    request.addExtField("minInSyncReplicas", String.valueOf(settings.getMinInSyncReplicas()));
    status.addToHeartbeat(request);
  }

  @Override
  public void doAfterResponse(String address, RemotingCommand request, RemotingCommand response) {}
}
