import java.nio.charset.StandardCharsets;
import java.util.List;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragelyByCircle;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.MessageExt;
import pollux.rocketmq.NearAllocation;

/** A push consumer that tells what it got. It is unmodified unless its allocation is "library". */
final class Receiver {
  private final DefaultMQPushConsumer consumer;

  Receiver(String nameServers, String name, String group, String topic, String style, String allocation, String periods)
      throws Exception {
    consumer = new DefaultMQPushConsumer(group, Account.hook(), new AllocateMessageQueueAveragely());
    consumer.setNamesrvAddr(nameServers);
    if (!periods.equals("default")) Periods.applyTo(consumer);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    consumer.subscribe(topic, "*");
    if (style.equals("pop")) consumer.setClientRebalance(false);
    if (allocation.equals("circle")) consumer.setAllocateMessageQueueStrategy(new AllocateMessageQueueAveragelyByCircle());
    if (allocation.equals("library")) NearAllocation.install(consumer);
    if (style.equals("orderly")) {
      consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
        tell(name, messages);
        return ConsumeOrderlyStatus.SUCCESS;
      });
    } else {
      consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
        if (style.equals("failsOnce") && messages.get(0).getReconsumeTimes() == 0) {
          return ConsumeConcurrentlyStatus.RECONSUME_LATER;
        }
        tell(name, messages);
        return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
      });
    }
    // Clients of one process share a heartbeat: one that starts while another is sending it would wait for the next.
    synchronized (Receiver.class) {
      consumer.start();
    }
  }

  static void tell(String name, List<MessageExt> messages) {
    for (MessageExt message : messages) {
      long atMs = System.currentTimeMillis();
      String[] words = new String(message.getBody(), StandardCharsets.UTF_8).split(" ");
      Say.line("{\"got\":" + Say.text(name) + ",\"of\":" + Say.text(words[0]) + ",\"n\":" + words[1]
          + ",\"key\":" + Say.text(String.valueOf(message.getKeys())) + ",\"atMs\":" + atMs
          + ",\"afterMs\":" + (atMs - message.getBornTimestamp()) + "}");
    }
  }

  String clientId() {
    return consumer.buildMQClientId();
  }

  void close() {
    consumer.shutdown();
  }
}
