import java.lang.reflect.Field;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.impl.consumer.DefaultMQPushConsumerImpl;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.MessageExt;

/** One member of a consumer group: a stock push, orderly, POP or pull consumer that records each call of its handler. */
final class SoakConsumer {
  private static final int MOST_RETRIES = 2;
  /** A handler that fails takes its time, so that a fault can begin between a delivery and its result. */
  private static final int LONGEST_FAILURE_MS = 2_000;
  private static final int POP_INVISIBLE_MS = 5_000;
  private static final int POP_RETRY_SECONDS = 2;
  private static final int POLL_MS = 300;
  /** After this time, the client interrupts its handlers. It commits the message of one that then fails, without a retry. */
  private static final int SHUTDOWN_MS = 30_000;

  private final String group;
  private final String style;
  private final long startMs = System.currentTimeMillis();
  private final boolean isNewGroup;
  private final AutoCloseable closer;
  private volatile boolean isClosed;

  /** A group starts at the "first" or at the "last" offset of a queue in which it has none. */
  SoakConsumer(String nameServers, String group, String topic, String style, String start) throws Exception {
    this.group = group;
    this.style = style;
    isNewGroup = start.equals("last");
    ConsumeFromWhere from = isNewGroup ? ConsumeFromWhere.CONSUME_FROM_LAST_OFFSET : ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET;
    closer = style.equals("pull") ? startPulling(nameServers, topic, from) : startListening(nameServers, topic, from);
  }

  void close() throws Exception {
    isClosed = true;
    closer.close();
  }

  private AutoCloseable startListening(String nameServers, String topic, ConsumeFromWhere from) throws Exception {
    DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(group);
    Soak.configure(consumer, nameServers);
    if (!Soak.KEEPS_DEFAULTS) {
      consumer.setConsumeFromWhere(from);
      consumer.setMaxReconsumeTimes(MOST_RETRIES);
      consumer.setAwaitTerminationMillisWhenShutdown(SHUTDOWN_MS);
    }
    consumer.subscribe(topic, "*");
    if (style.equals("pop")) usePop(consumer);
    if (style.equals("orderly")) {
      consumer.setSuspendCurrentQueueTimeMillis(100);
      consumer.registerMessageListener((MessageListenerOrderly) (messages, context) ->
          handle(messages.get(0)) ? ConsumeOrderlyStatus.SUCCESS : ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT);
    } else {
      consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) ->
          handle(messages.get(0)) ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS : ConsumeConcurrentlyStatus.RECONSUME_LATER);
    }
    consumer.start();
    return consumer::shutdown;
  }

  /** The broker assigns the queues, which needs defaultMessageRequestMode=POP there. */
  private static void usePop(DefaultMQPushConsumer consumer) throws ReflectiveOperationException {
    consumer.setClientRebalance(false);
    consumer.setPopInvisibleTime(POP_INVISIBLE_MS);
    // This client has no dead letters under POP: it drops a message that has used up its retries.
    consumer.setMaxReconsumeTimes(Integer.MAX_VALUE);
    // The client has no setting for the delays of its retries, which begin with 10 s, 30 s and a minute.
    Field delays = DefaultMQPushConsumerImpl.class.getDeclaredField("popDelayLevel");
    delays.setAccessible(true);
    Arrays.fill((int[]) delays.get(consumer.getDefaultMQPushConsumerImpl()), POP_RETRY_SECONDS);
  }

  private AutoCloseable startPulling(String nameServers, String topic, ConsumeFromWhere from) throws Exception {
    DefaultLitePullConsumer consumer = new DefaultLitePullConsumer(group);
    Soak.configure(consumer, nameServers);
    consumer.setConsumeFromWhere(from);
    consumer.setAutoCommit(false);
    consumer.subscribe(topic, "*");
    consumer.start();
    Thread poller = new Thread(() -> {
      while (!isClosed) {
        List<MessageExt> messages = consumer.poll(POLL_MS);
        for (MessageExt message : messages) handle(message);
        if (!messages.isEmpty()) consumer.commit();
      }
    });
    poller.start();
    return () -> {
      poller.join();
      consumer.shutdown();
    };
  }

  private int failuresOf(MessageExt message) {
    // The broker has no retries for a pull consumer. A new group may get a long backlog, which its failures would hold up.
    if (style.equals("pull") || isNewGroup && message.getBornTimestamp() < startMs) return 0;
    int failures = SoakMessages.failuresOf(message);
    // By default, a message would become a dead letter only after 16 retries.
    return style.equals("pop") || Soak.KEEPS_DEFAULTS ? Math.min(failures, MOST_RETRIES) : failures;
  }

  /** Returns whether the handler has succeeded. */
  private boolean handle(MessageExt message) {
    long atMs = System.currentTimeMillis();
    int retries = message.getReconsumeTimes();
    String outcome = !SoakMessages.isIntact(message) ? "corrupt" : retries < failuresOf(message) ? "failed" : "handled";
    if (outcome.equals("failed") && !style.equals("orderly") && !isClosed) {
      LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(ThreadLocalRandom.current().nextInt(LONGEST_FAILURE_MS)));
    }
    Soak.record("type", "delivery", "id", SoakMessages.idOf(message), "group", group, "idc", Soak.IDC, "atMs", atMs,
        "untilMs", System.currentTimeMillis(), "queue", message.getQueueId(), "offset", message.getQueueOffset(),
        "retries", retries, "outcome", outcome);
    return !outcome.equals("failed");
  }
}
