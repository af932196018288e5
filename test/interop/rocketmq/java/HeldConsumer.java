import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyContext;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.RPCHook;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;

/**
 * A stock push consumer whose handler fails the first deliveries of each message. It holds the last failing delivery until the
 * test releases it, so that the failure falls into a fault. It reports only the deliveries that succeed.
 */
final class HeldConsumer implements MessageListenerConcurrently, RPCHook {
  private static final int COMMIT_INTERVAL_MS = 500;
  private static final int SHORTEST_DELAY_LEVEL = 1;
  private static final Map<String, HeldConsumer> RUNNING = new ConcurrentHashMap<>();

  private final String name;
  private final String topic;
  private final int failures;
  private final DefaultMQPushConsumer consumer;
  /** The number of deliveries of each message, by its body. */
  private final Map<String, Integer> deliveries = new ConcurrentHashMap<>();
  private final AtomicInteger held = new AtomicInteger();
  private final CompletableFuture<Void> release = new CompletableFuture<>();
  private volatile boolean awaitsOffset;
  private volatile boolean hasQueryTimedOut;

  /** `style` is that of `HandlerPlan` in test/interop/rocketmq/plug-in/losses/handler.ts. */
  private HeldConsumer(String nameServers, String name, String group, String topic, String style, int failures)
      throws Exception {
    this.name = name;
    this.topic = topic;
    this.failures = failures;
    consumer = new DefaultMQPushConsumer(group, this, new AllocateMessageQueueAveragely());
    consumer.setNamesrvAddr(nameServers);
    if (!style.equals("untouched")) configure(style);
    consumer.subscribe(topic, "*");
    consumer.registerMessageListener(this);
    synchronized (Receiver.class) {
      consumer.start();
    }
  }

  private void configure(String style) {
    Periods.applyTo(consumer);
    consumer.setPersistConsumerOffsetInterval(COMMIT_INTERVAL_MS);
    if (!style.equals("fromDefault")) consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    if (style.equals("pop")) consumer.setClientRebalance(false);
    // With one thread, the handler gets a queue's messages in order. So the last message shows that no earlier one will follow.
    if (failures == 0) consumer.setConsumeThreadMin(1);
  }

  /** One thread sends both kinds of request. So if it sends one without the answer to its last query, that query has timed out. */
  @Override
  public void doBeforeRequest(String address, RemotingCommand request) {
    boolean isQuery = request.getCode() == RequestCode.QUERY_CONSUMER_OFFSET;
    if (!isQuery && request.getCode() != RequestCode.GET_CONSUMER_LIST_BY_GROUP) return;
    if (awaitsOffset) hasQueryTimedOut = true;
    awaitsOffset = isQuery;
  }

  @Override
  public void doAfterResponse(String address, RemotingCommand request, RemotingCommand response) {
    if (request.getCode() == RequestCode.QUERY_CONSUMER_OFFSET) awaitsOffset = false;
  }

  @Override
  public ConsumeConcurrentlyStatus consumeMessage(List<MessageExt> messages, ConsumeConcurrentlyContext context) {
    String body = new String(messages.get(0).getBody(), StandardCharsets.UTF_8);
    int delivery = deliveries.merge(body, 1, Integer::sum);
    if (delivery > failures) {
      Receiver.tell(name, messages);
      return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
    }
    if (delivery == failures) {
      held.incrementAndGet();
      release.join();
    }
    context.setDelayLevelWhenNextConsume(SHORTEST_DELAY_LEVEL);
    return ConsumeConcurrentlyStatus.RECONSUME_LATER;
  }

  /** The client lists a queue only once it has chosen the offset at which it starts there. */
  @SuppressWarnings("deprecation")
  private boolean hasQueue() {
    return consumer.getDefaultMQPushConsumerImpl().getRebalanceImpl().getProcessQueueTable().keySet().stream()
        .anyMatch(queue -> queue.getTopic().equals(topic));
  }

  /** Runs one command of the test, and returns the answer as JSON. The second word names the consumer. */
  static String perform(String nameServers, String[] of) throws Exception {
    switch (of[0]) {
      case "start":
        RUNNING.put(of[1], new HeldConsumer(nameServers, of[1], of[2], of[3], of[4], Integer.parseInt(of[5])));
        return "null";
      case "hasQueue":
        return String.valueOf(RUNNING.get(of[1]).hasQueue());
      case "hasQueryTimedOut":
        return String.valueOf(RUNNING.get(of[1]).hasQueryTimedOut);
      case "count":
        return RUNNING.get(of[1]).held.toString();
      case "release":
        RUNNING.get(of[1]).release.complete(null);
        return "null";
      case "close":
        RUNNING.get(of[1]).consumer.shutdown();
        return "null";
      default:
        throw new IllegalArgumentException(of[0]);
    }
  }
}
