package pollux.rocketmq.spring;

import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.spring.annotation.MessageModel;
import org.apache.rocketmq.spring.core.RocketMQTemplate;
import org.apache.rocketmq.spring.support.DefaultRocketMQListenerContainer;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.context.SmartLifecycle;
import pollux.rocketmq.NearAllocation;
import pollux.rocketmq.RateLimits;

/** Installs the library in each client that rocketmq-spring makes, after the application's own settings and before its first use. */
final class ClientInstaller implements BeanPostProcessor, SmartLifecycle {
  /** A template with {@code @ExtRocketMQTemplateConfiguration} gets its producer only after all beans exist. */
  private final Queue<RocketMQTemplate> templates = new ConcurrentLinkedQueue<>();
  private volatile boolean isRunning;

  @Override
  public Object postProcessBeforeInitialization(Object bean, String name) {
    if (bean instanceof RocketMQTemplate) {
      install((RocketMQTemplate) bean);
      if (!isRunning) templates.add((RocketMQTemplate) bean);
    }
    return bean;
  }

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (bean instanceof DefaultRocketMQListenerContainer) install((DefaultRocketMQListenerContainer) bean);
    return bean;
  }

  private static void install(RocketMQTemplate template) {
    if (template.getProducer() != null) RateLimits.install(template.getProducer());
  }

  private static void install(DefaultRocketMQListenerContainer container) {
    DefaultMQPushConsumer consumer = container.getConsumer();
    if (container.getMessageModel() == MessageModel.BROADCASTING || isAssignedByBrokers(consumer)) return;
    if (!(consumer.getAllocateMessageQueueStrategy() instanceof NearAllocation)) NearAllocation.install(consumer);
    RateLimits.install(consumer);
  }

  /**
   * Whether this is a POP consumer, whose queues the brokers assign. It must keep its allocation strategy, because
   * brokers assign no queues under a strategy that they do not know.
   */
  private static boolean isAssignedByBrokers(DefaultMQPushConsumer consumer) {
    try {
      return !consumer.isClientRebalance();
    } catch (NoSuchMethodError rocketmq4) {
      return false;
    }
  }

  /** Starts this bean in Spring's first lifecycle phase, before listeners and web servers begin to send. */
  @Override
  public int getPhase() {
    return Integer.MIN_VALUE;
  }

  @Override
  public void start() {
    isRunning = true;
    while (!templates.isEmpty()) install(templates.remove());
  }

  @Override
  public void stop() {
    isRunning = false;
  }

  @Override
  public boolean isRunning() {
    return isRunning;
  }
}
