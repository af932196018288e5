import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;
import pollux.rocketmq.RateLimits;

/** A producer that sends in a loop, with or without our library's rate limits. */
final class Flood {
  private static final Map<String, Flood> FLOODS = new ConcurrentHashMap<>();

  private final AtomicLong sent = new AtomicLong();
  private final AtomicLong failed = new AtomicLong();
  /** The response codes of its failures, or the names of exceptions without one. */
  private final Set<String> causes = ConcurrentHashMap.newKeySet();
  private final long pauseMs;
  private final int batch;
  private volatile boolean isStopped;

  /** Takes "start", a name, a topic, and "stock" or "library". The pause between two sends and the size of a batch may follow. */
  private Flood(String nameServers, String[] of) throws Exception {
    pauseMs = of.length > 4 ? Long.parseLong(of[4]) : 2;
    batch = of.length > 5 ? Integer.parseInt(of[5]) : 1;
    DefaultMQProducer producer = new DefaultMQProducer(of[1], Account.hook());
    producer.setNamesrvAddr(nameServers);
    producer.setPollNameServerInterval(1_000);
    producer.setHeartbeatBrokerInterval(1_000);
    if (of[3].equals("library")) RateLimits.install(producer);
    synchronized (Receiver.class) {
      producer.start();
    }
    new Thread(() -> {
      while (!isStopped) sendOnce(producer, of[2]);
      producer.shutdown();
    }).start();
  }

  private void sendOnce(DefaultMQProducer producer, String topic) {
    try {
      if (pauseMs > 0) Thread.sleep(pauseMs);
      List<Message> messages = new ArrayList<>();
      while (messages.size() < batch) messages.add(new Message(topic, new byte[16]));
      if (batch == 1) producer.send(messages.get(0));
      else producer.send(messages);
      sent.addAndGet(batch);
    } catch (Exception refused) {
      causes.add(causeOf(refused));
      failed.incrementAndGet();
    }
  }

  private static String causeOf(Throwable failure) {
    if (failure.getCause() != null) return causeOf(failure.getCause());
    if (failure instanceof MQBrokerException) return Integer.toString(((MQBrokerException) failure).getResponseCode());
    if (failure instanceof MQClientException) return Integer.toString(((MQClientException) failure).getResponseCode());
    return failure.getClass().getSimpleName();
  }

  private String counts() {
    String listed = causes.stream().map(Say::text).collect(Collectors.joining(","));
    return "{\"sent\":" + sent + ",\"failed\":" + failed + ",\"causes\":[" + listed + "],\"atMs\":" + System.nanoTime() / 1_000_000 + "}";
  }

  /** The answer in JSON. */
  static String perform(String nameServers, String[] of) throws Exception {
    switch (of[0]) {
      case "start":
        FLOODS.put(of[1], new Flood(nameServers, of));
        return "null";
      case "counts":
        return FLOODS.get(of[1]).counts();
      case "stop":
        FLOODS.remove(of[1]).isStopped = true;
        return "null";
      default:
        throw new IllegalArgumentException(of[0]);
    }
  }
}
