import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.rocketmq.client.producer.DefaultMQProducer;

/** A producer that adds no delay of its own to a failover: it polls one name server in each interval, and no send waits for the one before. */
final class RouteChaser {
  /** It bounds the threads that hang on a lost master. */
  private static final int SEND_TIMEOUT_MS = 1_000;

  private final DefaultMQProducer producer;
  private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
  private final ExecutorService senders = Executors.newCachedThreadPool();
  private final AtomicLong sent = new AtomicLong();

  RouteChaser(String nameServer, String name, String topic, long intervalMs) throws Exception {
    producer = new DefaultMQProducer("sends-" + name);
    producer.setNamesrvAddr(nameServer);
    producer.setPollNameServerInterval((int) intervalMs);
    producer.setRetryTimesWhenSendFailed(0);
    producer.setSendMsgTimeout(SEND_TIMEOUT_MS);
    producer.start();
    Runnable send = () -> {
      long n = sent.getAndIncrement();
      Load.report(name, n, () -> producer.send(Load.numbered(name, topic, n)));
    };
    timer.scheduleWithFixedDelay(() -> senders.execute(send), 0, intervalMs, TimeUnit.MILLISECONDS);
  }

  void halt() throws InterruptedException {
    timer.shutdown();
    timer.awaitTermination(1, TimeUnit.MINUTES);
    senders.shutdown();
    senders.awaitTermination(1, TimeUnit.MINUTES);
    producer.shutdown();
  }
}
