import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;

/** An unmodified pull consumer that commits only now and then, as a stream processor does at its checkpoints. */
final class Batching {
  private static final long POLL_MS = 200;
  private static final Map<String, Batching> BY_GROUP = new ConcurrentHashMap<>();

  private final DefaultLitePullConsumer consumer;
  private final Thread polling;
  private volatile boolean isLeaving = false;

  private Batching(String nameServers, String group, String topic, long commitEveryMs) throws Exception {
    consumer = new DefaultLitePullConsumer(group);
    consumer.setNamesrvAddr(nameServers);
    Periods.applyTo(consumer);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    consumer.setAutoCommit(false);
    consumer.subscribe(topic, "*");
    synchronized (Receiver.class) {
      consumer.start();
    }
    polling = new Thread(() -> poll(group, commitEveryMs));
    polling.start();
  }

  @SuppressWarnings("deprecation") // Release 4 has only commitSync.
  private void poll(String group, long commitEveryMs) {
    long handled = 0;
    long commitAtMs = System.currentTimeMillis() + commitEveryMs;
    while (!isLeaving) {
      for (int left = consumer.poll(POLL_MS).size(); left > 0; left--) Workload.tellHandled(group, handled++);
      if (System.currentTimeMillis() < commitAtMs) continue;
      consumer.commitSync();
      commitAtMs += commitEveryMs;
    }
  }

  static void join(String nameServers, String group, String topic, long commitEveryMs) throws Exception {
    BY_GROUP.put(group, new Batching(nameServers, group, topic, commitEveryMs));
  }

  static void leave(String group) throws InterruptedException {
    Batching member = BY_GROUP.remove(group);
    member.isLeaving = true;
    member.polling.join();
    member.consumer.shutdown();
  }
}
