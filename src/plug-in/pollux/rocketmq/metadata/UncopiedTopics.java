package pollux.rocketmq.metadata;

import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import org.apache.rocketmq.broker.topic.TopicConfigManager;
import org.apache.rocketmq.common.TopicConfig;
import org.apache.rocketmq.common.topic.TopicValidator;
import pollux.rocketmq.store.ConsumeQueues;
import pollux.rocketmq.store.QueueEntries;
import pollux.rocketmq.store.QueueName;
import pollux.rocketmq.support.BrokerLog;

/**
 * Gives a new master the topics and queues whose messages it has, but whose settings it had not copied yet. A message
 * reaches a slave at once, and the settings of its new topic follow up to a second later. No route would name that queue,
 * so no consumer would read it.
 */
public final class UncopiedTopics {
  /** Without a master that offers its topics, a queue that has no settings may as well belong to a deleted topic. */
  private static final long UNKNOWN = Long.MAX_VALUE;

  private final TopicConfigManager topics;
  private final ConsumeQueues queues;
  private volatile long copiedUpTo = UNKNOWN;

  public UncopiedTopics(TopicConfigManager topics, ConsumeQueues queues) {
    this.topics = topics;
    this.queues = queues;
  }

  /** This slave has the settings that its master had when the log ended at this offset. */
  void noteCopy(long logOffset) {
    copiedUpTo = logOffset;
  }

  /** The slave's master runs without the plug-in, and writes no tombstone when it deletes a topic. */
  void noteUnknown() {
    copiedUpTo = UNKNOWN;
  }

  /** Called during a promotion, when the consume queues are complete and before the broker registers its topics. */
  public void restore() {
    long from = copiedUpTo;
    noteUnknown();
    if (from == UNKNOWN) return;
    Map<String, Integer> queueCounts = new TreeMap<>();
    for (QueueName queue : queues.namesWithEntries()) {
      if (!isReadable(queue) && hasMessageFrom(queue, from)) queueCounts.merge(queue.topic, queue.id + 1, Math::max);
    }
    queueCounts.forEach(this::makeReadable);
  }

  private boolean isReadable(QueueName queue) {
    TopicConfig settings = topics.selectTopicConfig(queue.topic);
    // The broker's own services read their topics without a route.
    return TopicValidator.isSystemTopic(queue.topic) || (settings != null && queue.id < settings.getReadQueueNums());
  }

  private boolean hasMessageFrom(QueueName queue, long logOffset) {
    QueueEntries entries = queues.entriesOf(queue);
    return entries.logOffsetAt(entries.endIndex() - 1) >= logOffset;
  }

  private void makeReadable(String topic, int queueCount) {
    TopicConfig known = topics.selectTopicConfig(topic);
    TopicConfig settings = known == null ? new TopicConfig(topic, queueCount, queueCount) : new TopicConfig(known);
    settings.setReadQueueNums(queueCount);
    // RocketMQ reads the attributes of an update as a list of changes, and keeps the others.
    settings.setAttributes(new HashMap<>());
    try {
      topics.updateTopicConfig(settings);
      BrokerLog.LOG.warn("pollux: topic {} got messages before this broker had copied its settings. It now has {} read queues. "
          + "Repeat the command that created or resized it.", topic, queueCount);
    } catch (RuntimeException failure) {
      // One topic must not keep the set from getting a master.
      BrokerLog.LOG.error("pollux: topic {} has messages, but could not be given settings. Create it again.", topic, failure);
    }
  }
}
