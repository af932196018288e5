import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;
import pollux.rocketmq.RateLimits;

/** A producer that sends up to 500 messages a second, with or without our library's rate limits. */
final class Flood {
  private static final long PAUSE_MS = 2;
  private static final Map<String, Flood> FLOODS = new ConcurrentHashMap<>();

  private final AtomicLong sent = new AtomicLong();
  private final AtomicLong failed = new AtomicLong();
  private volatile boolean isStopped;

  private Flood(String nameServers, String name, String topic, boolean hasLibrary) throws Exception {
    DefaultMQProducer producer = new DefaultMQProducer(name);
    producer.setNamesrvAddr(nameServers);
    producer.setPollNameServerInterval(1_000);
    if (hasLibrary) RateLimits.install(producer);
    synchronized (Receiver.class) {
      producer.start();
    }
    new Thread(() -> {
      while (!isStopped) sendOne(producer, topic);
      producer.shutdown();
    }).start();
  }

  private void sendOne(DefaultMQProducer producer, String topic) {
    try {
      Thread.sleep(PAUSE_MS);
      producer.send(new Message(topic, new byte[16]));
      sent.incrementAndGet();
    } catch (Exception refused) {
      failed.incrementAndGet();
    }
  }

  /** The answer in JSON. */
  static String perform(String nameServers, String[] of) throws Exception {
    switch (of[0]) {
      case "start":
        FLOODS.put(of[1], new Flood(nameServers, of[1], of[2], of[3].equals("library")));
        return "null";
      case "counts":
        return "{\"sent\":" + FLOODS.get(of[1]).sent + ",\"failed\":" + FLOODS.get(of[1]).failed + "}";
      case "stop":
        FLOODS.remove(of[1]).isStopped = true;
        return "null";
      default:
        throw new IllegalArgumentException(of[0]);
    }
  }
}
