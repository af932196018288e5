package pollux.rocketmq;

import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.client.consumer.store.ReadOffsetType;
import org.apache.rocketmq.client.consumer.store.RemoteBrokerOffsetStore;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.impl.factory.MQClientInstance;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.common.message.MessageQueue;

/**
 * The offset store of a clustering consumer with CONSUME_FROM_LAST_OFFSET.
 *
 * <p>Slaves copy offsets later than messages, so a new master may have none for a young consumer group. A member that
 * takes a queue over would then start at its end, and skip its backlog. This store makes it start at the time when the
 * member first saw that queue. Without a change of master, it behaves like RocketMQ's own store.
 */
final class TakeoverOffsetStore extends RemoteBrokerOffsetStore {
  private static final long NO_OFFSET = -1;
  /** The client leaves the queue alone, and tries again in its next rebalance. */
  private static final long READ_FAILED = -2;

  private static final class FirstSeen {
    final long wallMs = System.currentTimeMillis();
    final String master;

    FirstSeen(String master) {
      this.master = master;
    }
  }

  private final MQClientInstance client;
  /** One entry for each queue of the consumer's topics, whichever member reads it. */
  private final Map<MessageQueue, FirstSeen> queues = new ConcurrentHashMap<>();

  TakeoverOffsetStore(MQClientInstance client, String group) {
    super(client, group);
    this.client = client;
  }

  void note(List<MessageQueue> all) {
    for (MessageQueue queue : all) {
      String master = masterOf(queue);
      // Without an offset, the client reads a retry topic from its start.
      if (master == null || queue.getTopic().startsWith(MixAll.RETRY_GROUP_TOPIC_PREFIX)) continue;
      queues.computeIfAbsent(queue, unused -> new FirstSeen(master));
    }
  }

  @Override
  public long readOffset(MessageQueue queue, ReadOffsetType type) {
    long stored = super.readOffset(queue, type);
    if (stored != NO_OFFSET || queue == null || type == ReadOffsetType.READ_FROM_MEMORY) return stored;
    FirstSeen first = queues.get(queue);
    if (first == null || first.master.equals(masterOf(queue))) return stored;
    try {
      return client.getMQAdminImpl().searchOffset(queue, first.wallMs);
    } catch (MQClientException failure) {
      return READ_FAILED;
    }
  }

  private String masterOf(MessageQueue queue) {
    return client.findBrokerAddressInPublish(queue.getBrokerName());
  }
}
