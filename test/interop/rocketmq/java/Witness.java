import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/** Sends numbered messages in one of the stock client's styles until the agent ends, and reports each result. */
final class Witness implements Runnable {
  /** The key of a transaction that is never decided. */
  private static final String OPEN = "open";
  /** A new master can check a transaction only with a producer that has sent it a heartbeat. */
  private static final int HEARTBEAT_INTERVAL_MS = 5_000;
  private static final int CALLBACK_TIMEOUT_SECONDS = 15;
  /** All witnesses of a JVM share this producer, as the threads of an application do. */
  private static TransactionMQProducer producer;

  private final String name;
  private final String topic;
  private final String style;
  private long sent = 0;

  private Witness(String name, String topic, String style) {
    this.name = name;
    this.topic = topic;
    this.style = style;
  }

  private static final class Decisions implements TransactionListener {
    @Override
    public LocalTransactionState executeLocalTransaction(Message message, Object unused) {
      return OPEN.equals(message.getKeys()) ? LocalTransactionState.UNKNOW : LocalTransactionState.COMMIT_MESSAGE;
    }

    @Override
    public LocalTransactionState checkLocalTransaction(MessageExt message) {
      return executeLocalTransaction(message, null);
    }
  }

  private static synchronized void startProducer(String nameServers) throws Exception {
    if (producer != null) return;
    producer = new TransactionMQProducer("witnesses");
    producer.setNamesrvAddr(nameServers);
    Periods.applyTo(producer);
    producer.setHeartbeatBrokerInterval(HEARTBEAT_INTERVAL_MS);
    producer.setTransactionListener(new Decisions());
    producer.start();
  }

  private SendResult send(Message message) throws Exception {
    switch (style) {
      case "synchronous":
        return producer.send(message);
      case "asynchronous":
        return sendWithCallback(message);
      case "ordered":
        return producer.send(message, (queues, one, key) -> queues.get(0), null);
      case "transactional":
        return producer.sendMessageInTransaction(message, null);
      default:
        throw new IllegalArgumentException(style);
    }
  }

  private static SendResult sendWithCallback(Message message) throws Exception {
    CompletableFuture<SendResult> answer = new CompletableFuture<>();
    producer.send(message, new SendCallback() {
      @Override
      public void onSuccess(SendResult result) {
        answer.complete(result);
      }

      @Override
      public void onException(Throwable error) {
        answer.completeExceptionally(error);
      }
    });
    return answer.get(CALLBACK_TIMEOUT_SECONDS, TimeUnit.SECONDS);
  }

  @Override
  public void run() {
    Load.report(name, sent, () -> send(Load.numbered(name, topic, sent)));
    sent += 1;
  }

  /** Takes `start NAME TOPIC STYLE PAUSE-MS` or `open TOPIC`. The answer is in JSON. */
  static String perform(String nameServers, String[] of) throws Exception {
    startProducer(nameServers);
    switch (of[0]) {
      case "start":
        Executors.newSingleThreadScheduledExecutor()
            .scheduleWithFixedDelay(new Witness(of[1], of[2], of[3]), 0, Long.parseLong(of[4]), TimeUnit.MILLISECONDS);
        return "null";
      case "open":
        Message message = Load.numbered(OPEN, of[1], 0);
        message.setKeys(OPEN);
        return Say.text(producer.sendMessageInTransaction(message, null).getSendStatus().name());
      default:
        throw new IllegalArgumentException(of[0]);
    }
  }
}
