package shop;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.spring.annotation.ExtRocketMQTemplateConfiguration;
import org.apache.rocketmq.spring.annotation.MessageModel;
import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.core.RocketMQListener;
import org.apache.rocketmq.spring.core.RocketMQPushConsumerLifecycleListener;
import org.apache.rocketmq.spring.core.RocketMQTemplate;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.messaging.MessagingException;
import org.springframework.stereotype.Component;

/** An ordinary application of rocketmq-spring. It writes a line for each message that it gets or sends into the file `journal`. */
@SpringBootApplication
public class Shop {
  public static void main(String[] parameters) {
    SpringApplication.run(Shop.class, parameters)
        .getBeansOfType(RocketMQTemplate.class)
        .values()
        .forEach(template -> new Thread(() -> sendReceipts(template)).start());
    System.out.println("the shop is open");
  }

  private static void sendReceipts(RocketMQTemplate template) {
    while (true) {
      LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(20));
      try {
        template.syncSend("receipts", "receipt");
        record("sent " + template.getProducer().getProducerGroup());
      } catch (MessagingException refused) {
        record("refused");
      }
    }
  }

  private static synchronized void record(String line) {
    try {
      Path journal = Path.of(System.getProperty("user.home"), "journal");
      Files.writeString(journal, line + "\n", StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    } catch (IOException failure) {
      throw new UncheckedIOException(failure);
    }
  }

  @ExtRocketMQTemplateConfiguration(group = "second-till")
  public static class SecondTemplate extends RocketMQTemplate {}

  @Component
  @RocketMQMessageListener(topic = "sales", consumerGroup = "billing")
  public static class Billing implements RocketMQListener<MessageExt> {
    @Override
    public void onMessage(MessageExt message) {
      String body = new String(message.getBody());
      if (body.startsWith("slow")) LockSupport.parkNanos(TimeUnit.SECONDS.toNanos(1));
      record("billing " + body);
    }
  }

  @Component
  @RocketMQMessageListener(topic = "sales", consumerGroup = "cache", messageModel = MessageModel.BROADCASTING)
  public static class Cache implements RocketMQListener<String> {
    @Override
    public void onMessage(String body) {
      record("cache " + body);
    }
  }

  /** A listener whose queues are assigned by the brokers, as a POP consumer's are. */
  @Component
  @RocketMQMessageListener(topic = "sales", consumerGroup = "audit")
  public static class Audit implements RocketMQListener<String>, RocketMQPushConsumerLifecycleListener {
    @Override
    public void prepareStart(DefaultMQPushConsumer consumer) {
      consumer.setClientRebalance(false);
    }

    @Override
    public void onMessage(String body) {
      record("audit " + body);
    }
  }
}
