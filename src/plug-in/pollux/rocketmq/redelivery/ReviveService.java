package pollux.rocketmq.redelivery;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.List;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.processor.PopReviveService;
import org.apache.rocketmq.common.PopAckConstants;
import org.apache.rocketmq.common.message.MessageExt;
import pollux.rocketmq.release.Requirements;

/** RocketMQ's service that redelivers unacknowledged POP messages, with {@link CheckpointKeys}. The stored records do not change. */
public final class ReviveService extends PopReviveService {
  private final CheckpointKeys keys = new CheckpointKeys();

  private ReviveService(BrokerController broker, int queueId) {
    super(broker, PopAckConstants.buildClusterReviveTopic(broker.getBrokerConfig().getBrokerClusterName()), queueId);
  }

  /** The new services are switched off until the broker is a master, also if its file has brokerId=0. */
  public static void installIn(BrokerController broker) {
    PopReviveService[] services = broker.getAckMessageProcessor().getPopReviveServices();
    for (int queueId = 0; queueId < services.length; queueId++) services[queueId] = new ReviveService(broker, queueId);
    if (!(broker.getAckMessageProcessor().getPopReviveServices()[0] instanceof ReviveService)) {
      throw Requirements.unfitRelease("its revive services cannot be replaced");
    }
    broker.getAckMessageProcessor().setPopReviveServiceStatus(false);
  }

  @Override
  protected List<MessageExt> getReviveMessage(long offset, int queueId) {
    List<MessageExt> records = super.getReviveMessage(offset, queueId);
    if (records == null) return null;
    for (MessageExt record : records) record.setBody(keys.separate(new String(record.getBody(), UTF_8)).getBytes(UTF_8));
    return records;
  }

  /** The service waits before each scan, and never during one. */
  @Override
  protected void onWaitEnd() {
    keys.beginScan();
  }
}
