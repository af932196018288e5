package pollux.rocketmq.consumers;

import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.client.ConsumerGroupInfo;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.common.TopicConfig;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.heartbeat.MessageModel;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.store.QueueName;

/** The fields that a pull, a POP request and a commit have in common. */
final class ConsumerRequest {
  final RemotingCommand command;
  final String group;
  final TopicConfig topic;
  /** A POP request can name -1, which means all queues. */
  final int queueId;
  private final BrokerController broker;

  private ConsumerRequest(BrokerController broker, RemotingCommand command, String group, TopicConfig topic, int queueId) {
    this.broker = broker;
    this.command = command;
    this.group = group;
    this.topic = topic;
    this.queueId = queueId;
  }

  /** Null for a request that the broker will refuse, and for a topic whose offsets are not indexes of its queues at this broker. */
  static ConsumerRequest of(BrokerController broker, RemotingCommand request) {
    String group = Processors.fieldOf(request, "consumerGroup");
    String name = Processors.fieldOf(request, "topic");
    if (group == null || name == null || MixAll.isLmq(name) || Processors.fieldOf(request, "liteTopic") != null) return null;
    TopicConfig topic = broker.getTopicConfigManager().selectTopicConfig(name);
    long queueId = Processors.numberOf(request, "queueId");
    if (topic == null || queueId >= topic.getReadQueueNums()) return null;
    if (broker.getTopicQueueMappingManager().getTopicQueueMapping(name) != null) return null;
    return new ConsumerRequest(broker, request, group, topic, (int) Math.max(-1, queueId));
  }

  QueueName queue() {
    return new QueueName(topic.getTopicName(), queueId);
  }

  /** Names the group's offset in that queue. */
  String keyOf(int id) {
    return topic.getTopicName() + "@" + group + "@" + id;
  }

  /** Negative if the group has no offset in that queue. */
  long committedOffset(int id) {
    return broker.getConsumerOffsetManager().queryOffset(group, topic.getTopicName(), id);
  }

  /** What the group's heartbeats have said. Null for a tool that sends none. */
  ConsumerGroupInfo registeredGroup() {
    return broker.getConsumerManager().getConsumerGroupInfo(group);
  }

  /** The members of a broadcasting group keep their offsets themselves. */
  boolean isBroadcasting() {
    ConsumerGroupInfo registered = registeredGroup();
    return registered != null && registered.getMessageModel() == MessageModel.BROADCASTING;
  }
}
