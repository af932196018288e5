import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.stream.Collectors;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyContext;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import pollux.rocketmq.RateLimits;

/** Clients with tracing switched on, which remember the id of each message, so that a search can be compared with them. */
final class Tracked {
  /** Two hours. */
  private static final int LONGEST_DELAY_LEVEL = 18;
  private static final Map<String, Tracked> MEMBERS = new ConcurrentHashMap<>();
  private static DefaultMQProducer producer;

  private final DefaultMQPushConsumer consumer;
  private final Queue<String> seen = new ConcurrentLinkedQueue<>();

  /** `conduct` is one of `Conduct` in test/interop/governance/protection/tracking.ts, or `limited` for our library. */
  private Tracked(String nameServers, String group, String topic, String conduct) throws Exception {
    consumer = new DefaultMQPushConsumer(group, conduct.equals("retries"), null);
    consumer.setNamesrvAddr(nameServers);
    consumer.setPollNameServerInterval(1_000);
    consumer.setPersistConsumerOffsetInterval(1_000);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    if (conduct.equals("dies")) consumer.setMaxReconsumeTimes(0);
    if (conduct.equals("limited")) RateLimits.install(consumer);
    consumer.subscribe(topic, "*");
    consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
      messages.forEach(message -> seen.add(message.getMsgId()));
      return handle(conduct, context);
    });
    synchronized (Receiver.class) {
      consumer.start();
    }
  }

  private static ConsumeConcurrentlyStatus handle(String conduct, ConsumeConcurrentlyContext context) {
    try {
      if (conduct.equals("holds")) Thread.sleep(Long.MAX_VALUE);
    } catch (InterruptedException stopped) {
      return ConsumeConcurrentlyStatus.RECONSUME_LATER;
    }
    if (conduct.equals("retries")) context.setDelayLevelWhenNextConsume(LONGEST_DELAY_LEVEL);
    return conduct.equals("retries") || conduct.equals("dies")
        ? ConsumeConcurrentlyStatus.RECONSUME_LATER
        : ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
  }

  private static synchronized DefaultMQProducer producer(String nameServers) throws Exception {
    if (producer != null) return producer;
    DefaultMQProducer started = new DefaultMQProducer("tracked", true, null);
    started.setNamesrvAddr(nameServers);
    started.setPollNameServerInterval(1_000);
    started.start();
    producer = started;
    return producer;
  }

  /** The answer in JSON. */
  static String perform(String nameServers, String[] of) throws Exception {
    switch (of[0]) {
      case "send":
        Message message = new Message(of[1], "", of[2], of[3].getBytes(StandardCharsets.UTF_8));
        message.putUserProperty("traceparent", of[4]);
        if (Boolean.parseBoolean(of[5])) message.setDelayTimeLevel(LONGEST_DELAY_LEVEL);
        return Say.text(producer(nameServers).send(message).getMsgId());
      case "join":
        MEMBERS.put(of[1], new Tracked(nameServers, of[1], of[2], of[3]));
        return "null";
      case "seen":
        return MEMBERS.get(of[1]).seen.stream().map(Say::text).collect(Collectors.joining(",", "[", "]"));
      case "leave":
        MEMBERS.remove(of[1]).consumer.shutdown();
        return "null";
      default:
        throw new IllegalArgumentException(of[0]);
    }
  }
}
