import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import pollux.rocketmq.NearAllocation;

/** Consumers with the default settings, which begin at the end of a queue unless they find their offsets. */
final class Restarting {
  private static final long POLL_MS = 100;
  private static final long STOP_MS = 10_000;
  private static final int HOUR_MS = 3_600_000;
  private static final Map<String, AutoCloseable> RUNNING = new ConcurrentHashMap<>();

  private Restarting() {}

  /**
   * Starts a consumer. The arguments are a name, a group, a topic, "push" or "pull", and the steps of `configure`.
   * Returns the client id.
   */
  static String start(String nameServers, String[] of) throws Exception {
    String[] steps = Arrays.copyOfRange(of, 4, of.length);
    ClientConfig consumer = of[3].equals("push")
        ? push(nameServers, of[0], of[1], of[2], steps)
        : pull(nameServers, of[0], of[1], of[2], steps);
    return Say.text(consumer.buildMQClientId());
  }

  static void stop(String name) throws Exception {
    RUNNING.remove(name).close();
  }

  private static ClientConfig push(String nameServers, String name, String group, String topic, String[] steps)
      throws Exception {
    DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(group);
    consumer.setNamesrvAddr(nameServers);
    consumer.setAwaitTerminationMillisWhenShutdown(STOP_MS);
    configure(consumer, steps, () -> NearAllocation.install(consumer, "idc-b"));
    consumer.subscribe(topic, "*");
    consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
      Receiver.tell(name, messages);
      return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
    });
    consumer.start();
    RUNNING.put(name, consumer::shutdown);
    return consumer;
  }

  @SuppressWarnings("deprecation") // Release 4 has only commitSync.
  private static ClientConfig pull(String nameServers, String name, String group, String topic, String[] steps)
      throws Exception {
    DefaultLitePullConsumer consumer = new DefaultLitePullConsumer(group);
    consumer.setNamesrvAddr(nameServers);
    configure(consumer, steps, () -> NearAllocation.install(consumer, "idc-b"));
    consumer.subscribe(topic, "*");
    consumer.start();
    AtomicBoolean isStopping = new AtomicBoolean();
    Thread polling = new Thread(() -> {
      while (!isStopping.get()) Receiver.tell(name, consumer.poll(POLL_MS));
    });
    polling.start();
    RUNNING.put(name, () -> {
      isStopping.set(true);
      polling.join();
      consumer.commitSync();
      consumer.shutdown();
    });
    return consumer;
  }

  /**
   * Applies the steps to a consumer in the given order. Each step is "install", "broadcast", "rare-timers", or an
   * instance name to set.
   */
  private static void configure(ClientConfig consumer, String[] steps, Runnable install) throws Exception {
    // Send heartbeats often. If a consumer's first heartbeat collides with the periodic one of its client instance, the
    // consumer would otherwise wait 30 s for the next.
    consumer.setHeartbeatBrokerInterval(1_000);
    for (String step : steps) {
      if (step.equals("install")) install.run();
      else if (step.equals("rare-timers")) {
        consumer.setHeartbeatBrokerInterval(HOUR_MS);
        consumer.setPollNameServerInterval(HOUR_MS);
        consumer.setMqClientApiTimeout(HOUR_MS);
      } else if (step.equals("broadcast")) {
        // This uses reflection, because RocketMQ 4 has the enum `MessageModel` in another package.
        Class<?> model = consumer.getClass().getMethod("getMessageModel").getReturnType();
        Method set = consumer.getClass().getMethod("setMessageModel", model);
        set.invoke(consumer, model.getField("BROADCASTING").get(null));
      } else consumer.setInstanceName(step);
    }
  }
}
