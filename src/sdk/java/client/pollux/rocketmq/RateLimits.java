package pollux.rocketmq;

import java.util.Collections;
import java.util.Set;
import java.util.WeakHashMap;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.hook.ConsumeMessageContext;
import org.apache.rocketmq.client.hook.ConsumeMessageHook;
import org.apache.rocketmq.client.producer.DefaultMQProducer;

/**
 * Holds a producer to its share of each topic's rate limit, and a consumer to its share of its group's. The limits are in
 * the application's file at the pollux tier, which also learns how many sends and listener calls are slow. Call
 * {@code RateLimits.install} before the client's start. A second call for the same client does nothing.
 */
@SuppressWarnings("deprecation") // Only the implementation classes take hooks, in every release.
public final class RateLimits {
  /** What a send does beyond the producer's share. Either way it ends with an {@code MQClientException} if it cannot pass. */
  public enum WhenLimited { WAIT, REFUSE }

  /**
   * The response code of the {@code MQClientException} with which a rate-limited send fails, or of that exception's
   * cause.
   */
  public static final int RATE_LIMITED = 29_429;

  static final String HOOK_NAME = "pollux-rate-limits";
  private static final Set<ClientConfig> INSTALLED = Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));

  private RateLimits() {}

  /**
   * Installs the rate limits in a producer. A send beyond the limit waits, for at most half of the producer's send
   * timeout.
   */
  public static void install(DefaultMQProducer producer) {
    install(producer, WhenLimited.WAIT);
  }

  public static void install(DefaultMQProducer producer, WhenLimited whenLimited) {
    if (!INSTALLED.add(producer)) return;
    SendHooks hooks = new SendHooks(producer, whenLimited);
    producer.getDefaultMQProducerImpl().registerCheckForbiddenHook(hooks);
    producer.getDefaultMQProducerImpl().registerSendMessageHook(hooks);
  }

  /** Installs the rate limit in a consumer. Beyond the limit, its threads wait before they call the listener. */
  public static void install(DefaultMQPushConsumer consumer) {
    if (!INSTALLED.add(consumer)) return;
    Shares shares = new Shares(consumer, "consumerGroup");
    ThreadLocal<Long> startNanos = ThreadLocal.withInitial(System::nanoTime);
    consumer.getDefaultMQPushConsumerImpl().registerConsumeMessageHook(new ConsumeMessageHook() {
      @Override
      public String hookName() {
        return HOOK_NAME;
      }

      @Override
      public void consumeMessageBefore(ConsumeMessageContext context) {
        String group = consumer.getConsumerGroup();
        shares.of(group, group).pass(context.getMsgList().size(), Long.MAX_VALUE, true);
        startNanos.set(System.nanoTime());
      }

      @Override
      public void consumeMessageAfter(ConsumeMessageContext context) {
        shares.countCall(startNanos.get());
      }
    });
  }
}
