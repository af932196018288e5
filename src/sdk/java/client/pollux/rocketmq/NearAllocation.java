package pollux.rocketmq;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Pattern;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.AllocateMessageQueueStrategy;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.store.OffsetStore;
import org.apache.rocketmq.client.consumer.store.RemoteBrokerOffsetStore;
import org.apache.rocketmq.client.impl.MQClientManager;
import org.apache.rocketmq.client.impl.factory.MQClientInstance;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.MessageQueue;

/**
 * Lets a consumer read the queues whose master is in its own IDC. Call {@code NearAllocation.install(consumer)} after the
 * consumer's other settings, and before its start.
 *
 * <p>Members without this library keep exactly the share that the group's former strategy gives them. The pollux tier assigns
 * the other queues. Members recognise each other by a mark in the instance name, which brokers list with the client id.
 */
@SuppressWarnings("deprecation") // Nothing has replaced the push consumer's setOffsetStore.
public final class NearAllocation implements AllocateMessageQueueStrategy {
  /**
   * The mark that the library adds to a consumer's instance name. Its digit is the version of the allocation rule.
   * Members with another version count as members without the library.
   */
  private static final String MARK = "~pollux1~";
  private static final Pattern IDC = Pattern.compile("[A-Za-z0-9._-]{0,127}");

  private final ClientConfig consumer;
  private final AllocateMessageQueueStrategy former;
  /** The consumer's instance name without the library, and with it. */
  private final String unmarkedName;
  private final String markedName;
  private Assignments assignments;
  /** Null if the consumer has another offset store. */
  private volatile TakeoverOffsetStore takeoverStore;

  private NearAllocation(ClientConfig consumer, AllocateMessageQueueStrategy former, String idc) {
    if (!IDC.matcher(Objects.requireNonNull(idc, "idc")).matches()) {
      throw new IllegalArgumentException("The name of an IDC has letters, digits, dots, underscores and hyphens: " + idc);
    }
    if (former instanceof NearAllocation) throw new IllegalStateException("NearAllocation is installed already.");
    this.consumer = consumer;
    this.former = former;
    unmarkedName = consumer.getInstanceName();
    // The client makes its default instance name unique only if that name is unchanged, so do it before adding the
    // mark.
    consumer.changeInstanceNameToPID();
    markedName = consumer.getInstanceName() + MARK + idc;
    // A broadcasting consumer reads all queues, so the other members need not recognise it.
    consumer.setInstanceName(isBroadcasting() ? unmarkedName : markedName);
  }

  /** The IDC is {@code rocketmq.zone} or {@code ROCKETMQ_ZONE}. Without either, the tier finds it by the client's address. */
  public static void install(DefaultMQPushConsumer consumer) {
    install(consumer, zone());
  }

  public static void install(DefaultMQPushConsumer consumer, String idc) {
    NearAllocation allocation = new NearAllocation(consumer, consumer.getAllocateMessageQueueStrategy(), idc);
    consumer.setAllocateMessageQueueStrategy(allocation);
    if (consumer.getOffsetStore() == null) {
      consumer.setOffsetStore(DeferredOffsetStore.of(
          () -> allocation.offsetStoreOf(consumer.getConsumerGroup(), consumer.getConsumeFromWhere())));
    }
  }

  /** Installs the allocation in a pull consumer. The IDC is found in the same way as for a push consumer. */
  public static void install(DefaultLitePullConsumer consumer) {
    install(consumer, zone());
  }

  public static void install(DefaultLitePullConsumer consumer, String idc) {
    NearAllocation allocation = new NearAllocation(consumer, consumer.getAllocateMessageQueueStrategy(), idc);
    consumer.setAllocateMessageQueueStrategy(allocation);
    if (consumer.getOffsetStore() == null) {
      consumer.setOffsetStore(DeferredOffsetStore.of(
          () -> allocation.offsetStoreOf(consumer.getConsumerGroup(), consumer.getConsumeFromWhere())));
    }
  }

  private static String zone() {
    String zone = System.getProperty("rocketmq.zone", System.getenv("ROCKETMQ_ZONE"));
    return zone != null && IDC.matcher(zone).matches() ? zone : "";
  }

  /** Uses reflection, because releases 4 and 5 have the enum MessageModel in different packages. */
  private boolean isBroadcasting() {
    try {
      // Look the method up in RocketMQ's own class. An application's subclass need not be public, and reflection could
      // then not call its override.
      Class<?> type = consumer instanceof DefaultMQPushConsumer ? DefaultMQPushConsumer.class : DefaultLitePullConsumer.class;
      return ((Enum<?>) type.getMethod("getMessageModel").invoke(consumer)).name().equals("BROADCASTING");
    } catch (ReflectiveOperationException failure) {
      throw new IllegalStateException("The consumer's message model cannot be read.", failure);
    }
  }

  /** Called while the consumer starts, when its settings are final. */
  private OffsetStore offsetStoreOf(String group, ConsumeFromWhere start) {
    if (!isBroadcasting()) return storeAtBrokers(group, start);
    String name = consumer.getInstanceName();
    boolean wasRenamed = !name.equals(unmarkedName) && !name.equals(markedName);
    return DeferredOffsetStore.inLocalFile(consumer, group, wasRenamed ? name : unmarkedName, wasRenamed ? name : markedName);
  }

  private OffsetStore storeAtBrokers(String group, ConsumeFromWhere start) {
    MQClientInstance client = MQClientManager.getInstance().getOrCreateMQClientInstance(consumer);
    // These starting points lie in the past, so a missing offset only repeats messages.
    if (start == ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET || start == ConsumeFromWhere.CONSUME_FROM_TIMESTAMP) {
      return new RemoteBrokerOffsetStore(client, group);
    }
    takeoverStore = new TakeoverOffsetStore(client, group);
    return takeoverStore;
  }

  @Override
  public String getName() {
    return "POLLUX";
  }

  @Override
  public List<MessageQueue> allocate(String group, String self, List<MessageQueue> queues, List<String> members) {
    if (takeoverStore != null) takeoverStore.note(queues);
    // Setting the instance name after install removes the mark. The other members then expect this one to read its
    // former share.
    if (!self.contains(MARK) || queues.isEmpty() || !members.contains(self)) {
      return former.allocate(group, self, queues, members);
    }
    List<String> marked = new ArrayList<>();
    Set<MessageQueue> taken = new HashSet<>();
    for (String member : members) {
      if (member.contains(MARK)) marked.add(member);
      else taken.addAll(former.allocate(group, member, queues, members));
    }
    List<MessageQueue> rest = new ArrayList<>(queues);
    rest.removeAll(taken);
    Question question = new Question(rest, marked);
    Assignment assignment = assignmentsOf(group).newest(queues.get(0).getTopic(), question);
    List<MessageQueue> own = assignment == null ? null : assignment.queuesOf(self, question);
    return own == null ? former.allocate(group, self, queues, members) : own;
  }

  private synchronized Assignments assignmentsOf(String group) {
    if (assignments == null) assignments = new Assignments(consumer, group);
    return assignments;
  }
}
