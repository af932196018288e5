package pollux.rocketmq.metadata;

import io.netty.channel.ChannelHandlerContext;
import java.io.ByteArrayOutputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.util.Map;
import java.util.Objects;
import java.util.zip.DeflaterOutputStream;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RemotingSerializable;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import org.apache.rocketmq.remoting.protocol.body.MessageRequestModeSerializeWrapper;
import org.apache.rocketmq.remoting.protocol.body.SetMessageRequestModeRequestBody;
import org.apache.rocketmq.remoting.protocol.body.SubscriptionGroupWrapper;
import org.apache.rocketmq.remoting.protocol.body.TopicConfigSerializeWrapper;
import pollux.rocketmq.membership.Mastership;
import pollux.rocketmq.membership.SlaveConnections;
import pollux.rocketmq.peers.SlaveRequests;
import pollux.rocketmq.requests.HeldAnswer;

/** Gives a master's topics, consumer groups and request modes to the {@link MetadataCopier} of a slave. */
public final class MetadataFeed {
  private final BrokerController broker;
  private final Mastership mastership;
  private final SlaveRequests requests;

  public MetadataFeed(BrokerController broker, Mastership mastership, SlaveConnections slaves) {
    this.broker = broker;
    this.mastership = mastership;
    requests = new SlaveRequests(slaves, "pollux-metadata-feed");
  }

  /** A text that changes with the metadata. The request modes, which say whether a group pulls or pops, have no version of their own. */
  public static String versionOf(BrokerController broker) {
    int modes = 0;
    for (Map<String, SetMessageRequestModeRequestBody> ofTopic : MetadataCopier.modesOf(broker).getMessageRequestModeMap().values()) {
      for (SetMessageRequestModeRequestBody mode : ofTopic.values()) {
        modes += Objects.hash(mode.getTopic(), mode.getConsumerGroup(), String.valueOf(mode.getMode()), mode.getPopShareQueueNum());
      }
    }
    return broker.getTopicConfigManager().getDataVersion() + " " + broker.getSubscriptionGroupManager().getDataVersion() + " " + modes;
  }

  public RemotingCommand take(ChannelHandlerContext connection, RemotingCommand request) {
    return requests.take(connection, request, this::serve);
  }

  public void shutdown() {
    requests.shutdown();
  }

  private void serve(long slaveId, RemotingCommand request, HeldAnswer held) throws IOException {
    if (mastership.masterEpoch() == null) {
      held.refuse(HeldAnswer.NOT_MASTER);
      return;
    }
    TopicConfigSerializeWrapper topics = new TopicConfigSerializeWrapper();
    topics.setTopicConfigTable(broker.getTopicConfigManager().getTopicConfigTable());
    SubscriptionGroupWrapper groups = new SubscriptionGroupWrapper();
    groups.setSubscriptionGroupTable(broker.getSubscriptionGroupManager().getSubscriptionGroupTable());
    MessageRequestModeSerializeWrapper modes = new MessageRequestModeSerializeWrapper();
    modes.setMessageRequestModeMap(MetadataCopier.modesOf(broker).getMessageRequestModeMap());

    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    // Compressed, so that the tables of a large broker fit into one frame.
    try (DataOutputStream body = new DataOutputStream(new DeflaterOutputStream(bytes))) {
      for (RemotingSerializable table : new RemotingSerializable[] {topics, groups, modes}) {
        byte[] json = table.encode();
        body.writeInt(json.length);
        body.write(json);
      }
    }
    RemotingCommand answer = RemotingCommand.createResponseCommand(ResponseCode.SUCCESS, null);
    answer.setBody(bytes.toByteArray());
    held.send(answer);
  }
}
