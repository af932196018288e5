import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.Consumer;
import org.apache.rocketmq.client.hook.SendMessageContext;
import org.apache.rocketmq.client.hook.SendMessageHook;
import org.apache.rocketmq.client.impl.MQClientAPIImpl;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageDecoder;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageId;

/** A stock producer with one thread for each kind of message. It records the result of every send, and repeats none. */
final class SoakProducers implements TransactionListener, SendMessageHook {
  private static final List<String> UNORDERED_KINDS = List.of("plain", "batched", "transactional", "delayed", "timer");
  /** RocketMQ 4.9 has no timers, and a crash would lose the outcomes of that producer's transactions. */
  private static final List<String> OLD_CLIENT_KINDS = List.of("plain", "batched", "delayed");
  private static final int SMALL_BYTES = 200;
  private static final int BATCH_SIZE = 3;
  private static final int BURST_SIZE = 12;
  private static final int KEYS = 4;
  private static final int LONGEST_OPEN_MS = 5_000;
  private static final int LONGEST_TIMER_MS = 5_000;
  private static final int IDLE_PAUSE_MS = 100;

  /** The outcome of a local transaction, and the time from which the producer tells it. */
  private record Decision(boolean commits, long knownFromMs) {}

  private static final Decision SENDING = new Decision(false, Long.MAX_VALUE);

  private final TransactionMQProducer producer = new TransactionMQProducer("soak-" + Soak.SENDER);
  private final Random seeds;
  /** A transaction that is missing here has been rolled back. */
  private final Map<String, Decision> decisions = new ConcurrentHashMap<>();
  /** The result of a transactional send lacks the position in the commit log, so a hook takes the broker's own answer. */
  private final ThreadLocal<SendResult> lastAnswer = new ThreadLocal<>();
  private final ReadWriteLock scratchLock = new ReentrantReadWriteLock();
  private boolean isScratchOpen = true;
  private volatile String traffic = "steady";

  SoakProducers(String nameServers, long seed) throws Exception {
    seeds = new Random(seed + Soak.IDC.hashCode());
    Soak.configure(producer, nameServers);
    producer.setTransactionListener(this);
    if (!Soak.KEEPS_DEFAULTS) producer.setCompressMsgBodyOverHowmuch(Integer.MAX_VALUE);
    producer.getDefaultMQProducerImpl().registerSendMessageHook(this);
    producer.start();
    for (String kind : Soak.KEEPS_DEFAULTS ? OLD_CLIENT_KINDS : UNORDERED_KINDS) {
      int pauseMs = kind.equals("plain") ? 500 : kind.equals("batched") ? 2_500 : 1_000;
      repeat(pauseMs, random -> send(kind, "orders", SMALL_BYTES, SoakMessages.drawFailures(random), random));
    }
    if (!Soak.KEEPS_DEFAULTS) sendToOtherTopics();
  }

  private void sendToOtherTopics() {
    repeat(700, random -> send("ordered", "steps", SMALL_BYTES, SoakMessages.drawFailures(random), random));
    repeat(1_000, this::sendToScratch);
    repeat(8_000, this::sendLarge);
    repeat(IDLE_PAUSE_MS, random -> {
      if (traffic.equals("bulk")) send("plain", "files", random.nextInt(400_000, 900_000), 0, random);
    });
  }

  MQClientAPIImpl api() {
    return producer.getDefaultMQProducerImpl().getMqClientFactory().getMQClientAPIImpl();
  }

  void setTraffic(String traffic) {
    this.traffic = traffic;
  }

  /** Returns once no send to the topic "scratch" is in flight. */
  void setScratchOpen(boolean isOpen) {
    scratchLock.writeLock().lock();
    isScratchOpen = isOpen;
    scratchLock.writeLock().unlock();
  }

  /** Sends some messages at once, also in a quiet period, and returns when each has its result. */
  void burst() throws InterruptedException {
    List<Thread> senders = new ArrayList<>();
    while (senders.size() < BURST_SIZE) senders.add(new Thread(() -> sendToScratch(seeds)));
    for (Thread sender : senders) sender.start();
    for (Thread sender : senders) sender.join();
  }

  private void repeat(int meanPauseMs, Consumer<Random> step) {
    Random random = new Random(seeds.nextLong());
    new Thread(() -> {
      try {
        while (true) {
          if (!traffic.equals("quiet")) step.accept(random);
          Thread.sleep(random.nextInt(meanPauseMs / 2, meanPauseMs * 3 / 2));
        }
      } catch (InterruptedException ended) {
        Thread.currentThread().interrupt();
      }
    }).start();
  }

  /** These messages never fail, because a retry would outlive the deletion of its topic. */
  private void sendToScratch(Random random) {
    scratchLock.readLock().lock();
    try {
      if (isScratchOpen) send("plain", "scratch", SMALL_BYTES, 0, random);
    } finally {
      scratchLock.readLock().unlock();
    }
  }

  private void sendLarge(Random random) {
    String kind = UNORDERED_KINDS.get(random.nextInt(UNORDERED_KINDS.size()));
    send(kind, "files", random.nextInt(40_000, 200_000), SoakMessages.drawFailures(random), random);
  }

  private void send(String kind, String topic, int bytes, int failures, Random random) {
    List<Message> messages = new ArrayList<>();
    while (messages.size() < (kind.equals("batched") ? BATCH_SIZE : 1)) {
      messages.add(SoakMessages.create(topic, bytes, failures));
    }
    int key = random.nextInt(KEYS);
    long fromMs = System.currentTimeMillis();
    String status;
    lastAnswer.remove();
    try {
      status = sendAs(kind, messages, key, random).getSendStatus().name();
    } catch (Exception failed) {
      Throwable cause = failed.getCause() == null ? failed : failed.getCause();
      status = cause.toString().replaceFirst("^[a-z.]*", "").lines().findFirst().orElse("");
      lastAnswer.remove();
    }
    for (int index = 0; index < messages.size(); index++) {
      String id = SoakMessages.idOf(messages.get(index));
      decisions.remove(id, SENDING);
      boolean isRolledBack = kind.equals("transactional") && !decisions.getOrDefault(id, SENDING).commits();
      Soak.record("type", "send", "id", id, "kind", kind, "topic", topic, "bytes", bytes,
          "key", kind.equals("ordered") ? Soak.IDC + "/" + key : null, "fromMs", fromMs, "atMs", System.currentTimeMillis(),
          "status", status, "isRolledBack", isRolledBack, "position", positionOf(lastAnswer.get(), index));
    }
  }

  private SendResult sendAs(String kind, List<Message> messages, int key, Random random) throws Exception {
    Message message = messages.get(0);
    switch (kind) {
      case "batched":
        return producer.send(messages);
      case "ordered":
        return producer.send(message, (queues, unused, argument) -> queues.get(key % queues.size()), null);
      case "transactional":
        decisions.put(SoakMessages.idOf(message), SENDING);
        return producer.sendMessageInTransaction(message, random);
      case "delayed":
        message.setDelayTimeLevel(random.nextInt(1, 3));
        return producer.send(message);
      case "timer":
        message.setDelayTimeMs(random.nextInt(1_000, LONGEST_TIMER_MS));
        return producer.send(message);
      default:
        return producer.send(message);
    }
  }

  /** Where the broker says that it has stored a message of a batch. The result prints as JSON. */
  private static Object positionOf(SendResult answer, int index) {
    if (answer == null) return null;
    try {
      MessageId stored = MessageDecoder.decodeMessageId(answer.getOffsetMsgId().split(",")[index]);
      InetSocketAddress broker = (InetSocketAddress) stored.getAddress();
      return new StringBuilder(String.format("{\"broker\":\"%s:%d\",\"queue\":%d,\"offset\":%d,\"logOffset\":%d}",
          broker.getAddress().getHostAddress(), broker.getPort(), answer.getMessageQueue().getQueueId(),
          answer.getQueueOffset() + index, stored.getOffset()));
    } catch (Exception unreadable) {
      return null;
    }
  }

  /** A quarter of the transactions roll back. Half of all stay open for a while, so that only a check can end them. */
  @Override
  public LocalTransactionState executeLocalTransaction(Message message, Object argument) {
    Random random = (Random) argument;
    long openMs = random.nextBoolean() ? 0 : random.nextInt(LONGEST_OPEN_MS);
    decisions.put(SoakMessages.idOf(message), new Decision(random.nextInt(4) > 0, System.currentTimeMillis() + openMs));
    return stateOf(message);
  }

  @Override
  public LocalTransactionState checkLocalTransaction(MessageExt message) {
    return stateOf(message);
  }

  private LocalTransactionState stateOf(Message message) {
    Decision decision = decisions.get(SoakMessages.idOf(message));
    if (decision == null) return LocalTransactionState.ROLLBACK_MESSAGE;
    if (System.currentTimeMillis() < decision.knownFromMs()) return LocalTransactionState.UNKNOW;
    return decision.commits() ? LocalTransactionState.COMMIT_MESSAGE : LocalTransactionState.ROLLBACK_MESSAGE;
  }

  @Override
  public String hookName() {
    return "soak";
  }

  @Override
  public void sendMessageBefore(SendMessageContext context) {}

  @Override
  public void sendMessageAfter(SendMessageContext context) {
    lastAnswer.set(context.getSendResult());
  }
}
