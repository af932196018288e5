import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.stream.Collectors;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/** Stock clients that use tags and transactions. */
final class Features implements TransactionListener {
  /** What the producer answers for each transaction, by the key of its message. */
  private static final Map<String, LocalTransactionState> DECISIONS = new ConcurrentHashMap<>();
  private static final Queue<String> SEEN = new ConcurrentLinkedQueue<>();
  private static TransactionMQProducer producer;
  private static DefaultMQPushConsumer consumer;

  @Override
  public LocalTransactionState executeLocalTransaction(Message message, Object unused) {
    return DECISIONS.getOrDefault(message.getKeys(), LocalTransactionState.UNKNOW);
  }

  @Override
  public LocalTransactionState checkLocalTransaction(MessageExt message) {
    return executeLocalTransaction(message, null);
  }

  private static synchronized TransactionMQProducer producer(String nameServers) throws Exception {
    if (producer != null) return producer;
    producer = new TransactionMQProducer("features");
    producer.setNamesrvAddr(nameServers);
    producer.setHeartbeatBrokerInterval(1_000);
    producer.setTransactionListener(new Features());
    producer.start();
    return producer;
  }

  /** Starts a consumer with message tracing on, so that a search can tell when it received a message. */
  private static void subscribe(String nameServers, String group, String topic, String tags) throws Exception {
    consumer = new DefaultMQPushConsumer(group, true, null);
    consumer.setNamesrvAddr(nameServers);
    consumer.setHeartbeatBrokerInterval(1_000);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    consumer.subscribe(topic, tags);
    consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
      messages.forEach(message -> SEEN.add(message.getTags() + "/" + message.getKeys()));
      return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
    });
    consumer.start();
  }

  /** Builds a message from the words of a command: the verb, the topic, the tag and the key. */
  private static Message messageOf(String[] of) {
    return new Message(of[1], of[2], of[3], "java 0".getBytes(StandardCharsets.UTF_8));
  }

  /** Runs one command of the test, and returns the answer as JSON. */
  static String perform(String nameServers, String[] of) throws Exception {
    switch (of[0]) {
      case "send":
        return Say.text(producer(nameServers).send(messageOf(of)).getOffsetMsgId());
      case "begin":
        return Say.text(producer(nameServers).sendMessageInTransaction(messageOf(of), null).getMsgId());
      case "decide":
        DECISIONS.put(of[1], LocalTransactionState.valueOf(of[2]));
        return "null";
      case "subscribe":
        subscribe(nameServers, of[1], of[2], of[3]);
        return "null";
      case "seen":
        return SEEN.stream().map(Say::text).collect(Collectors.joining(",", "[", "]"));
      case "leave":
        consumer.shutdown();
        return "null";
      default:
        throw new IllegalArgumentException(of[0]);
    }
  }
}
