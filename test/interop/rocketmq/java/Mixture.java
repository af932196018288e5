import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/** Stock clients that send every kind of message at once, and compare the acknowledged ones with what two groups handle. */
final class Mixture implements TransactionListener {
  /** These kinds have one thread each, which pauses between its sends. The threads of the kind "plain" never pause. */
  private static final List<String> PACED_KINDS = List.of("batch", "transaction", "checked", "timer", "delayed");
  private static final int BUSY_THREADS = 8;
  private static final long PAUSE_MS = 50;
  private static final int BATCH_SIZE = 20;
  private static final byte[] BODY = new byte[256];
  private static Mixture running;

  private final String topic;
  private final TransactionMQProducer producer = new TransactionMQProducer("mixture", Account.hook());
  private final List<Thread> senders = new ArrayList<>();
  private final AtomicLong serial = new AtomicLong();
  /** The numbers of the messages with SEND_OK, by kind. */
  private final Map<String, Set<Long>> acknowledged = new ConcurrentHashMap<>();
  /** The numbers of the messages that reached a handler, by consumer group. */
  private final Map<String, Set<Long>> handled = new ConcurrentHashMap<>();
  private volatile boolean isStopped;

  /** For the highest rate, a flood has only batches that never pause, and only the push consumer. */
  private Mixture(String nameServers, String topic, boolean isFlood) throws Exception {
    this.topic = topic;
    producer.setNamesrvAddr(nameServers);
    Periods.applyTo(producer);
    producer.setTransactionListener(this);
    producer.start();
    consume(nameServers, "push");
    for (int thread = 0; thread < BUSY_THREADS; thread++) startSender(isFlood ? "batch" : "plain", 0);
    if (isFlood) return;
    consume(nameServers, "pop");
    for (String kind : PACED_KINDS) startSender(kind, PAUSE_MS);
  }

  /** The group "pop" lets the broker assign its queues, which needs defaultMessageRequestMode=POP there. */
  private void consume(String nameServers, String group) throws Exception {
    Set<Long> numbers = ConcurrentHashMap.newKeySet();
    handled.put(group, numbers);
    DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(group, Account.hook(), new AllocateMessageQueueAveragely());
    consumer.setNamesrvAddr(nameServers);
    Periods.applyTo(consumer);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    consumer.setClientRebalance(group.equals("push"));
    consumer.setPopInvisibleTime(10_000);
    consumer.subscribe(topic, "*");
    consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
      for (MessageExt message : messages) {
        // Only the nodes' probe messages have no tag.
        if (message.getTags() == null) continue;
        boolean wasPopped = message.getProperty("POP_CK") != null;
        if (wasPopped == group.equals("pop")) numbers.add(numberOf(message));
      }
      return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
    });
    consumer.start();
  }

  private void startSender(String kind, long pauseMs) {
    acknowledged.putIfAbsent(kind, ConcurrentHashMap.newKeySet());
    Thread sender = new Thread(() -> {
      try {
        while (!isStopped) Thread.sleep(trySend(kind) ? pauseMs : PAUSE_MS);
      } catch (InterruptedException ended) {
        Thread.currentThread().interrupt();
      }
    });
    senders.add(sender);
    sender.start();
  }

  private boolean trySend(String kind) {
    List<Message> messages = new ArrayList<>();
    while (messages.size() < (kind.equals("batch") ? BATCH_SIZE : 1)) {
      Message message = new Message(topic, kind, BODY);
      message.putUserProperty("number", Long.toString(serial.incrementAndGet()));
      messages.add(message);
    }
    try {
      if (send(kind, messages).getSendStatus() != SendStatus.SEND_OK) return false;
    } catch (Exception failed) {
      return false;
    }
    for (Message message : messages) acknowledged.get(kind).add(numberOf(message));
    return true;
  }

  private SendResult send(String kind, List<Message> messages) throws Exception {
    if (kind.equals("batch")) return producer.send(messages);
    Message message = messages.get(0);
    if (kind.equals("transaction") || kind.equals("checked")) return producer.sendMessageInTransaction(message, null);
    if (kind.equals("timer")) message.setDelayTimeSec(2);
    if (kind.equals("delayed")) message.setDelayTimeLevel(1);
    return producer.send(message);
  }

  private static long numberOf(Message message) {
    return Long.parseLong(message.getUserProperty("number"));
  }

  /** A transaction of the kind "checked" stays open until a broker asks about it. */
  @Override
  public LocalTransactionState executeLocalTransaction(Message message, Object unused) {
    return message.getTags().equals("checked") ? LocalTransactionState.UNKNOW : LocalTransactionState.COMMIT_MESSAGE;
  }

  @Override
  public LocalTransactionState checkLocalTransaction(MessageExt message) {
    return LocalTransactionState.COMMIT_MESSAGE;
  }

  private String counts() {
    return acknowledged.entrySet().stream()
        .map(kind -> Say.text(kind.getKey()) + ":" + kind.getValue().size())
        .collect(Collectors.joining(",", "{", "}"));
  }

  /** One sentence for each group and kind with acknowledged messages that no handler has got. */
  private String missing() {
    List<String> sentences = new ArrayList<>();
    handled.forEach((group, numbers) -> acknowledged.forEach((kind, sent) -> {
      long count = sent.stream().filter(number -> !numbers.contains(number)).count();
      if (count > 0) sentences.add(Say.text(group + " lacks " + count + " of " + sent.size() + " " + kind));
    }));
    return "[" + String.join(",", sentences) + "]";
  }

  /** Runs one command of the test, and returns the answer as JSON. */
  static String perform(String nameServers, String[] of) throws Exception {
    switch (of[0]) {
      case "start":
        running = new Mixture(nameServers, of[1], of[2].equals("flood"));
        return "null";
      case "counts":
        return running.counts();
      case "missing":
        return running.missing();
      case "stop":
        running.isStopped = true;
        for (Thread sender : running.senders) sender.join();
        return "null";
      default:
        throw new IllegalArgumentException(of[0]);
    }
  }
}
