package pollux.rocketmq;

import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.hook.CheckForbiddenContext;
import org.apache.rocketmq.client.hook.CheckForbiddenHook;
import org.apache.rocketmq.client.hook.ConsumeMessageContext;
import org.apache.rocketmq.client.hook.ConsumeMessageHook;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.MessageBatch;

/**
 * Holds a producer to its share of each topic's rate limit, and a consumer to its share of its group's. The limits are in
 * the application's file at the pollux tier. Call {@code RateLimits.install} once, before the client's start.
 */
@SuppressWarnings("deprecation") // Only the implementation classes take hooks, in every release.
public final class RateLimits {
  /** What a send does beyond the producer's share. Either way it ends with an {@code MQClientException} if it cannot pass. */
  public enum WhenLimited { WAIT, REFUSE }

  /** The response code of that exception, or of its cause. */
  public static final int RATE_LIMITED = 29_429;

  private RateLimits() {}

  /** A send waits for its turn, for at most half of the producer's send timeout. */
  public static void install(DefaultMQProducer producer) {
    install(producer, WhenLimited.WAIT);
  }

  public static void install(DefaultMQProducer producer, WhenLimited whenLimited) {
    Shares shares = new Shares(producer, "topic");
    producer.getDefaultMQProducerImpl().registerCheckForbiddenHook(new CheckForbiddenHook() {
      @Override
      public String hookName() {
        return "pollux-rate-limits";
      }

      @Override
      public void checkForbidden(CheckForbiddenContext context) throws MQClientException {
        String topic = context.getMq().getTopic();
        int messages = 1;
        if (context.getMessage() instanceof MessageBatch) {
          messages = 0;
          for (Object unused : (MessageBatch) context.getMessage()) messages++;
        }
        long waitNanos = TimeUnit.MILLISECONDS.toNanos(producer.getSendMsgTimeout() / 2);
        if (!shares.of(context.getGroup(), topic).pass(messages, waitNanos, whenLimited == WhenLimited.WAIT)) {
          throw new MQClientException(RATE_LIMITED, "Topic " + topic + " has reached the rate that pollux allows.");
        }
      }
    });
  }

  /** The consumer's threads wait before they call its listener. */
  public static void install(DefaultMQPushConsumer consumer) {
    Shares shares = new Shares(consumer, "consumerGroup");
    consumer.getDefaultMQPushConsumerImpl().registerConsumeMessageHook(new ConsumeMessageHook() {
      @Override
      public String hookName() {
        return "pollux-rate-limits";
      }

      @Override
      public void consumeMessageBefore(ConsumeMessageContext context) {
        String group = consumer.getConsumerGroup();
        shares.of(group, group).pass(context.getMsgList().size(), Long.MAX_VALUE, true);
      }

      @Override
      public void consumeMessageAfter(ConsumeMessageContext context) {}
    });
  }
}
