package pollux.rocketmq.replication;

import org.apache.rocketmq.remoting.RPCHook;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.store.config.MessageStoreConfig;

/** Tells the nodes, in each heartbeat of the broker, that the plug-in guards its acknowledgements. */
final class HeartbeatMark implements RPCHook {
  private final MessageStoreConfig settings;

  HeartbeatMark(MessageStoreConfig settings) {
    this.settings = settings;
  }

  @Override
  public void doBeforeRequest(String address, RemotingCommand request) {
    // An operator can turn allAckInSyncStateSet off in a running broker, and sends then bypass the plug-in.
    if (request.getCode() != RequestCode.BROKER_HEARTBEAT || !settings.isAllAckInSyncStateSet()) return;
    request.addExtField("polluxPlugIn", "true");
    request.addExtField("minInSyncReplicas", String.valueOf(settings.getMinInSyncReplicas()));
  }

  @Override
  public void doAfterResponse(String address, RemotingCommand request, RemotingCommand response) {}
}
