import java.util.HexFormat;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;

/** An unmodified push consumer whose handler can be made slow, stuck or failing, and one producer for all topics. */
final class Workload {
  private static final long HANGS = -1;
  private static final long FAILS = -2;
  private static final Map<String, Workload> MEMBERS = new ConcurrentHashMap<>();
  private static DefaultMQProducer producer;

  private final DefaultMQPushConsumer consumer;
  private final AtomicLong handled = new AtomicLong();
  /** The time that a message takes, or HANGS, or FAILS. */
  private volatile long handlingMs = 0;

  private Workload(String nameServers, String name, String group, String topic) throws Exception {
    consumer = new DefaultMQPushConsumer(group);
    consumer.setNamesrvAddr(nameServers);
    Periods.applyTo(consumer);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    consumer.setConsumeThreadMin(1);
    consumer.setConsumeThreadMax(1);
    // The first failure makes a dead letter.
    consumer.setMaxReconsumeTimes(0);
    consumer.setAwaitTerminationMillisWhenShutdown(1_000);
    consumer.subscribe(topic, "*");
    consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> handle(name));
    synchronized (Receiver.class) {
      consumer.start();
    }
  }

  private ConsumeConcurrentlyStatus handle(String name) {
    try {
      while (handlingMs == HANGS) Thread.sleep(100);
      long takesMs = handlingMs;
      if (takesMs > 0) Thread.sleep(takesMs);
      tellHandled(name, handled.getAndIncrement());
      return takesMs == FAILS ? ConsumeConcurrentlyStatus.RECONSUME_LATER : ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
    } catch (InterruptedException stopped) {
      return ConsumeConcurrentlyStatus.RECONSUME_LATER;
    }
  }

  static void tellHandled(String name, long nth) {
    Say.line("{\"got\":" + Say.text(name) + ",\"of\":\"\",\"n\":" + nth
        + ",\"key\":\"\",\"atMs\":" + System.currentTimeMillis() + ",\"afterMs\":0}");
  }

  private static synchronized DefaultMQProducer producer(String nameServers) throws Exception {
    if (producer != null) return producer;
    DefaultMQProducer started = new DefaultMQProducer("workload");
    started.setNamesrvAddr(nameServers);
    Periods.applyTo(started);
    // A message has the same size at the broker as here.
    started.setCompressMsgBodyOverHowmuch(Integer.MAX_VALUE);
    started.start();
    producer = started;
    return producer;
  }

  /** A message with a key goes to the queue of that key. The answer is the status of the send. */
  private static String send(String nameServers, String topic, int bytes, String key, int delayLevel) throws Exception {
    Message message = new Message(topic, new byte[bytes]);
    if (delayLevel > 0) message.setDelayTimeLevel(delayLevel);
    if (!key.isEmpty()) message.setKeys(key);
    SendResult result = key.isEmpty()
        ? producer(nameServers).send(message)
        : producer(nameServers)
            .send(message, (queues, one, chosen) -> queues.get(Math.floorMod(key.hashCode(), queues.size())), null);
    return Say.text(result.getSendStatus().name());
  }

  /** The answer in JSON. */
  static String perform(String nameServers, String[] of) throws Exception {
    switch (of[0]) {
      case "send":
        return send(nameServers, of[1], Integer.parseInt(of[2]), of[3], Integer.parseInt(of[4]));
      case "send-hex":
        Message message = new Message(of[1], "", of[2], HexFormat.of().parseHex(of[3]));
        return Say.text(producer(nameServers).send(message).getSendStatus().name());
      case "join":
        MEMBERS.put(of[1], new Workload(nameServers, of[1], of[2], of[3]));
        return "null";
      case "handle":
        MEMBERS.get(of[1]).handlingMs =
            of[2].equals("hangs") ? HANGS : of[2].equals("fails") ? FAILS : Long.parseLong(of[2]);
        return "null";
      case "leave":
        MEMBERS.remove(of[1]).consumer.shutdown();
        return "null";
      case "pull":
        Batching.join(nameServers, of[1], of[2], Long.parseLong(of[3]));
        return "null";
      case "end-pull":
        Batching.leave(of[1]);
        return "null";
      default:
        throw new IllegalArgumentException(of[0]);
    }
  }
}
