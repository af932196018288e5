import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.client.impl.MQClientManager;
import org.apache.rocketmq.client.impl.factory.MQClientInstance;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.message.MessageQueue;

/**
 * A producer that adds no delay of its own to a failover. It polls one name server in each interval, and a send that hangs on one broker
 * holds up none to another. Each broker gets one send at a time, because a flood of attempts would take the servers' processor time.
 */
final class RouteChaser {
  private static final int SEND_TIMEOUT_MS = 1_000;
  /** The pause before another attempt at a broker that has not answered. */
  private static final long REDIAL_MS = 200;

  private final DefaultMQProducer producer;
  private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
  private final ExecutorService senders = Executors.newCachedThreadPool();
  private final Set<String> busyBrokers = ConcurrentHashMap.newKeySet();
  private final AtomicLong sent = new AtomicLong();

  RouteChaser(String nameServer, String name, String topic, long intervalMs) throws Exception {
    producer = new DefaultMQProducer("sends-" + name);
    producer.setNamesrvAddr(nameServer);
    producer.setPollNameServerInterval((int) intervalMs);
    producer.setSendMsgTimeout(SEND_TIMEOUT_MS);
    producer.start();
    MessageQueue queue = producer.fetchPublishMessageQueues(topic).get(0);
    MQClientInstance client = MQClientManager.getInstance().getOrCreateMQClientInstance(producer);
    client.updateTopicRouteInfoFromNameServer(topic);
    timer.scheduleWithFixedDelay(() -> {
      String master = String.valueOf(client.findBrokerAddressInPublish(queue.getBrokerName()));
      if (!busyBrokers.add(master)) return;
      senders.execute(() -> {
        long n = sent.getAndIncrement();
        Load.report(name, n, () -> send(name, queue, n));
        busyBrokers.remove(master);
      });
    }, 0, intervalMs, TimeUnit.MILLISECONDS);
  }

  private SendResult send(String name, MessageQueue queue, long n) throws Exception {
    try {
      return producer.send(Load.numbered(name, queue.getTopic(), n), queue);
    } catch (MQBrokerException refused) {
      throw refused;
    } catch (Exception unanswered) {
      Thread.sleep(REDIAL_MS);
      throw unanswered;
    }
  }

  void halt() throws InterruptedException {
    timer.shutdown();
    timer.awaitTermination(1, TimeUnit.MINUTES);
    senders.shutdown();
    senders.awaitTermination(1, TimeUnit.MINUTES);
    producer.shutdown();
  }
}
