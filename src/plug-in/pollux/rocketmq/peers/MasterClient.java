package pollux.rocketmq.peers;

import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import pollux.rocketmq.membership.SlaveKey;

/**
 * Sends a slave's requests to the plug-in of its master. Each is one of RocketMQ's own requests with further fields, so the
 * master's ACL applies to it as usual.
 */
public final class MasterClient {
  public static final String SLAVE_ID = "polluxSlaveId";

  public final String address;
  private final BrokerController broker;
  private final long slaveId;

  public MasterClient(BrokerController broker, String address, long slaveId) {
    this.broker = broker;
    this.address = address;
    this.slaveId = slaveId;
  }

  /** A request for all consumer offsets, for which a slave needs no further right. */
  public RemotingCommand newRequest() {
    return newRequest(RequestCode.GET_ALL_CONSUMER_OFFSET);
  }

  public RemotingCommand newRequest(int code) {
    return newRequest(code, slaveId);
  }

  public static RemotingCommand newRequest(int code, long slaveId) {
    RemotingCommand request = RemotingCommand.createRequestCommand(code, null);
    request.addExtField(SLAVE_ID, String.valueOf(slaveId));
    request.addExtField(SlaveKey.FIELD, SlaveKey.OWN);
    return request;
  }

  /** Throws if the master refuses. */
  public RemotingCommand send(RemotingCommand request, long timeoutMs) throws Exception {
    RemotingCommand answer = broker.getBrokerOuterAPI().getRemotingClient().invokeSync(address, request, timeoutMs);
    if (answer.getCode() != ResponseCode.SUCCESS) throw new IllegalStateException(answer.getRemark());
    return answer;
  }
}
