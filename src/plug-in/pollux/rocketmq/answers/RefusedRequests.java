package pollux.rocketmq.answers;

import io.netty.channel.ChannelHandlerContext;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.common.attribute.AttributeParser;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RemotingSerializable;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import pollux.rocketmq.metadata.UnprotectedTopics;
import pollux.rocketmq.release.UnprotectedSettings;
import pollux.rocketmq.requests.HeldAnswer;
import pollux.rocketmq.requests.Processors;

/** Refuses the requests of operators after which the plug-in could no longer protect messages. {@code mqadmin} prints the reason. */
public final class RefusedRequests implements Processors.Interceptor {
  /** The request by which RocketMQ creates or changes several topics, from 5.3.0 on. */
  static final int UPDATE_TOPICS = 18;
  private static final String RESTARTS_QUEUES = "This request would let idle queues begin at 0 again on one broker, and consumers would "
      + "then skip new messages. To remove the queues of a topic, use mqadmin deleteTopic.";

  /** The body of that request. It is public so that RocketMQ's JSON library can fill it. */
  public static final class TopicList {
    public List<ListedTopic> topicConfigList;
  }

  public static final class ListedTopic {
    public String topicName;
    public Map<String, String> attributes;
  }

  public void installIn(BrokerController broker) {
    Processors.intercept(broker, this, RequestCode.UPDATE_AND_CREATE_TOPIC, UPDATE_TOPICS, RequestCode.UPDATE_BROKER_CONFIG,
        RequestCode.CLEAN_EXPIRED_CONSUMEQUEUE, RequestCode.CLEAN_UNUSED_TOPIC);
  }

  @Override
  public RemotingCommand intercept(ChannelHandlerContext connection, RemotingCommand request, Processors.Stock stock) throws Exception {
    Optional<String> reason = whyRefused(request);
    return reason.isPresent() ? HeldAnswer.refusal(reason.get()) : stock.processor.processRequest(connection, request);
  }

  static Optional<String> whyRefused(RemotingCommand request) {
    switch (request.getCode()) {
      case RequestCode.UPDATE_AND_CREATE_TOPIC:
        Map<String, String> attributes = AttributeParser.parseToMap(Processors.fieldOf(request, "attributes"));
        return whyTopicRefused(Processors.fieldOf(request, "topic"), attributes);
      case UPDATE_TOPICS:
        return whyListRefused(request.getBody());
      case RequestCode.UPDATE_BROKER_CONFIG:
        return whySettingsRefused(request.getBody());
      case RequestCode.CLEAN_EXPIRED_CONSUMEQUEUE:
      case RequestCode.CLEAN_UNUSED_TOPIC:
        // Both remove queues without a tombstone, and keep the consumer groups' offsets.
        return Optional.of(RESTARTS_QUEUES);
      default:
        return Optional.empty();
    }
  }

  /** An update keeps the attributes that it omits. So an operator can still close such a topic that exists, in order to leave it. */
  private static Optional<String> whyTopicRefused(String topic, Map<String, String> attributes) {
    return UnprotectedTopics.kindOf(attributes)
        .map(kind -> "A failover can lose the messages of a topic with " + kind + ". Create " + topic + " without that attribute.");
  }

  private static Optional<String> whyListRefused(byte[] json) {
    TopicList body = json == null ? null : RemotingSerializable.decode(json, TopicList.class);
    if (body == null || body.topicConfigList == null) return Optional.empty();
    for (ListedTopic topic : body.topicConfigList) {
      Optional<String> reason = whyTopicRefused(topic.topicName, topic.attributes);
      if (reason.isPresent()) return reason;
    }
    return Optional.empty();
  }

  /** Some of these settings take effect at once, and the broker would write each into its file and not start again. */
  private static Optional<String> whySettingsRefused(byte[] text) {
    Properties changes = text == null ? null : MixAll.string2Properties(new String(text, StandardCharsets.UTF_8));
    if (changes == null) return Optional.empty();
    return UnprotectedSettings.firstCorrection(changes).map(line -> "The plug-in needs " + line + ", so no setting was changed.");
  }
}
