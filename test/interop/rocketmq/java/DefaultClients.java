import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/** An application of 4.9 or 5.x that sets nothing but its name servers and its account, and that never repeats a failed send. */
final class DefaultClients implements TransactionListener {
  private static final int KEYS = 8;
  private static final int BATCH_SIZE = 3;
  private static final long PAUSE_MS = Long.getLong("agent.pauseMs", 100);
  /** The other kinds are due only later. */
  private static final Set<String> DUE_AT_ONCE = Set.of("plain", "async", "batch", "ordered", "transaction");
  private static DefaultClients running;

  private final String nameServers;
  private final String topic;
  private final TransactionMQProducer producer;
  private final List<Thread> senders = new ArrayList<>();
  private final AtomicLong serial = new AtomicLong();
  private final Queue<String> faults = new ConcurrentLinkedQueue<>();
  /** The kind of each acknowledged message, by its number. */
  private final Map<Long, String> acknowledged = new ConcurrentHashMap<>();
  /** The numbers that each group has handled. */
  private final Map<String, Set<Long>> handled = new ConcurrentHashMap<>();
  private final Map<String, String> queueOfKey = new ConcurrentHashMap<>();
  private final Map<String, Long> newestOfKey = new ConcurrentHashMap<>();
  /** The longest send, and each group's longest delay, since the last report. */
  private final Map<String, Long> longestMs = new ConcurrentHashMap<>();
  private volatile boolean isStopped;

  private DefaultClients(String nameServers, String topic) throws Exception {
    this.nameServers = nameServers;
    this.topic = topic;
    producer = new TransactionMQProducer(topic, Account.hook());
    producer.setNamesrvAddr(nameServers);
    producer.setTransactionListener(this);
    producer.start();
  }

  /** The group of the style "pop" needs `mqadmin setConsumeMode`. */
  private void consume(String style) throws Exception {
    handled.put(style, ConcurrentHashMap.newKeySet());
    DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(topic + "-" + style, Account.hook(), new AllocateMessageQueueAveragely());
    consumer.setNamesrvAddr(nameServers);
    consumer.subscribe(topic, "*");
    if (style.equals("pop")) consumer.setClientRebalance(false);
    if (style.equals("orderly")) {
      consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
        messages.forEach(message -> handle(style, message));
        return ConsumeOrderlyStatus.SUCCESS;
      });
    } else {
      consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
        MessageExt message = messages.get(0);
        if ("retried".equals(message.getTags()) && message.getReconsumeTimes() == 0) return ConsumeConcurrentlyStatus.RECONSUME_LATER;
        handle(style, message);
        return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
      });
    }
    consumer.start();
  }

  private void handle(String style, MessageExt message) {
    // Only the nodes' probe messages have no tag.
    if (message.getTags() == null) return;
    long number = numberOf(message);
    if (!handled.get(style).add(number)) return;
    if (!DUE_AT_ONCE.contains(message.getTags())) return;
    longestMs.merge(style, System.currentTimeMillis() - message.getBornTimestamp(), Math::max);
    // A message that POP has redelivered is born at the broker.
    if (message.getReconsumeTimes() == 0 && !message.getBornHostString().equals(System.getProperty("agent.address"))) faults.add(number + " was born at " + message.getBornHostString());
    if (!style.equals("orderly") || !message.getTags().equals("ordered")) return;
    long newest = newestOfKey.merge(message.getKeys(), number, Math::max);
    if (newest > number) faults.add(message.getKeys() + " is out of order: " + number + " follows " + newest);
  }

  private void startSender(String kind) {
    Thread sender = new Thread(() -> {
      for (int nth = 0; !isStopped; nth++) {
        try {
          Thread.sleep(DUE_AT_ONCE.contains(kind) ? PAUSE_MS : 3 * PAUSE_MS);
          sendOne(kind, "key-" + nth % KEYS);
        } catch (Exception failure) {
          faults.add("a send of the kind " + kind + " has failed at " + java.time.LocalTime.now() + ": " + failure + ", " + failure.getCause());
        }
      }
    });
    senders.add(sender);
    sender.start();
  }

  private void sendOne(String kind, String key) throws Exception {
    List<Message> messages = new ArrayList<>();
    while (messages.size() < (kind.equals("batch") ? BATCH_SIZE : 1)) {
      Message message = new Message(topic, kind, key, new byte[64]);
      message.putUserProperty("number", Long.toString(serial.incrementAndGet()));
      messages.add(message);
    }
    long beganMs = System.currentTimeMillis();
    SendResult result = send(kind, messages);
    longestMs.merge("send", System.currentTimeMillis() - beganMs, Math::max);
    if (result.getSendStatus() != SendStatus.SEND_OK) throw new IllegalStateException(result.getSendStatus().name());
    for (Message message : messages) acknowledged.put(numberOf(message), kind);
    if (!kind.equals("ordered")) return;
    String queue = result.getMessageQueue().getBrokerName() + "/" + result.getMessageQueue().getQueueId();
    String before = queueOfKey.put(key, queue);
    if (before != null && !before.equals(queue)) faults.add(key + " has moved from " + before + " to " + queue);
  }

  private SendResult send(String kind, List<Message> messages) throws Exception {
    Message message = messages.get(0);
    switch (kind) {
      case "batch":
        return producer.send(messages);
      case "ordered":
        return producer.send(message, (queues, one, key) -> queues.get(Math.floorMod(key.hashCode(), queues.size())), message.getKeys());
      case "transaction":
        return producer.sendMessageInTransaction(message, null);
      case "async":
        return sendAsynchronously(message);
      case "delayed":
        message.setDelayTimeLevel(1);
        return producer.send(message);
      case "timer":
        message.getProperties().put("TIMER_DELAY_SEC", "2");
        return producer.send(message);
      default:
        return producer.send(message);
    }
  }

  private SendResult sendAsynchronously(Message message) throws Exception {
    CompletableFuture<SendResult> result = new CompletableFuture<>();
    producer.send(message, new SendCallback() {
      @Override
      public void onSuccess(SendResult sent) {
        result.complete(sent);
      }

      @Override
      public void onException(Throwable failure) {
        result.completeExceptionally(failure);
      }
    });
    return result.get();
  }

  private static long numberOf(Message message) {
    return Long.parseLong(message.getUserProperty("number"));
  }

  @Override
  public LocalTransactionState executeLocalTransaction(Message message, Object unused) {
    return LocalTransactionState.COMMIT_MESSAGE;
  }

  @Override
  public LocalTransactionState checkLocalTransaction(MessageExt message) {
    long number = numberOf(message);
    if (handled.values().stream().anyMatch(numbers -> numbers.contains(number))) faults.add("transaction " + number + " is committed again");
    return LocalTransactionState.COMMIT_MESSAGE;
  }

  private String report() {
    List<String> found = new ArrayList<>();
    for (String fault = faults.poll(); fault != null; fault = faults.poll()) found.add(Say.text(fault));
    String times = List.copyOf(longestMs.keySet()).stream().map(name -> Say.text(name) + ":" + longestMs.remove(name)).collect(Collectors.joining(","));
    return "{\"acknowledged\":" + acknowledged.size() + ",\"faults\":" + found + ",\"longestMs\":{" + times + "}}";
  }

  /** One sentence for each group and kind with acknowledged messages that no handler has got. */
  private String missing() {
    List<String> sentences = new ArrayList<>();
    handled.forEach((style, numbers) -> acknowledged.entrySet().stream()
        .filter(sent -> !numbers.contains(sent.getKey()))
        .collect(Collectors.groupingBy(Map.Entry::getValue, Collectors.counting()))
        .forEach((kind, count) -> sentences.add(Say.text(style + " lacks " + count + " " + kind))));
    return sentences.toString();
  }

  /** Runs one command of the test, and returns the answer as JSON. */
  static String perform(String nameServers, String[] of) throws Exception {
    switch (of[0]) {
      case "open":
        running = new DefaultClients(nameServers, of[1]);
        return "null";
      case "queues":
        return String.valueOf(running.producer.fetchPublishMessageQueues(running.topic).size());
      case "join":
        for (String style : of[1].split(",")) running.consume(style);
        return "null";
      case "produce":
        for (String kind : of[1].split(",")) running.startSender(kind);
        return "null";
      case "report":
        return running.report();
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
