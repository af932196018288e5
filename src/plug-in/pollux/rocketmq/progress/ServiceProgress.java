package pollux.rocketmq.progress;

import java.util.Map;
import java.util.stream.Collectors;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.offset.ConsumerOffsetManager;
import org.apache.rocketmq.broker.processor.PopReviveService;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.common.PopAckConstants;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.store.timer.TimerCheckpoint;
import org.apache.rocketmq.store.timer.TimerMessageStore;
import pollux.rocketmq.release.PrivateFields;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.store.BrokerStore;
import pollux.rocketmq.store.QueueName;

/**
 * How far the broker's own services have come with delayed messages, timers and POP redeliveries. A replaced master has
 * advanced on messages that it then truncates. If it were elected again with that progress, it would skip those deliveries.
 */
public final class ServiceProgress {
  /** A list such as {@code 1=40,3=7}, of delay levels and offsets. */
  private static final String DELAY_OFFSETS = "polluxDelayOffsets";
  private static final String TIMER_READ_TIME = "polluxTimerReadTime";
  private static final String TIMER_QUEUE_OFFSET = "polluxTimerQueueOffset";
  private static final long NO_OFFSET = -1;

  private ServiceProgress() {}

  /** For the first page. RocketMQ's slaves copy these offsets too, but first do so 3 to 12 s after they have joined the sync state set. */
  static void addDelaysTo(RemotingCommand answer, BrokerController master) {
    answer.addExtField(DELAY_OFFSETS, master.getScheduleMessageService().getOffsetTable().entrySet().stream()
        .map(level -> level.getKey() + "=" + level.getValue())
        .collect(Collectors.joining(",", "[", "]")));
  }

  /** For every page. RocketMQ's own copy of these values uses the master's port 10909, which a firewall may block unnoticed. */
  static void addTimersTo(RemotingCommand answer, BrokerController master) {
    TimerMessageStore timers = master.getTimerMessageStore();
    if (timers == null) return;
    TimerCheckpoint checkpoint = timers.getTimerCheckpoint();
    answer.addExtField(TIMER_READ_TIME, String.valueOf(checkpoint.getLastReadTimeMs()));
    answer.addExtField(TIMER_QUEUE_OFFSET, String.valueOf(checkpoint.getMasterTimerQueueOffset()));
  }

  static void adoptDelays(RemotingCommand answer, BrokerController slave) {
    String delayOffsets = Processors.fieldOf(answer, DELAY_OFFSETS);
    if (delayOffsets == null) return;
    Map<Integer, Long> own = slave.getScheduleMessageService().getOffsetTable();
    own.clear();
    for (String level : delayOffsets.substring(1, delayOffsets.length() - 1).split(",")) {
      String[] levelAndOffset = level.split("=");
      if (levelAndOffset.length == 2) own.put(Integer.valueOf(levelAndOffset[0]), Long.valueOf(levelAndOffset[1]));
    }
    // The service reads its file again when the broker becomes the master.
    slave.getScheduleMessageService().persist();
  }

  /** A master with the jar of 0.6.0 sends these values only with its first page. */
  static void adoptTimers(RemotingCommand answer, BrokerController slave, boolean isFirstPage) {
    TimerMessageStore timers = slave.getTimerMessageStore();
    if (timers == null || Processors.fieldOf(answer, TIMER_READ_TIME) == null) return;
    TimerCheckpoint checkpoint = timers.getTimerCheckpoint();
    checkpoint.setLastReadTimeMs(Processors.numberOf(answer, TIMER_READ_TIME));
    checkpoint.setMasterTimerQueueOffset(Processors.numberOf(answer, TIMER_QUEUE_OFFSET));
    timers.syncLastReadTimeMs();
    // The slave may now join, so a crash must not bring its own progress back. The timer store writes the later values itself.
    if (isFirstPage) checkpoint.flush();
  }

  /** Called during a promotion, when the consume queues are complete and before the services start. */
  public static void prepareForMaster(BrokerController broker, BrokerStore store) {
    // A revive service prefers the offset that it remembers from an earlier epoch to the copied one, if that is higher.
    for (PopReviveService service : broker.getAckMessageProcessor().getPopReviveServices()) {
      PrivateFields.setReviveOffset(service, NO_OFFSET);
    }
    FinishedTransactions.forget(broker);
    ConsumerOffsetManager offsets = broker.getConsumerOffsetManager();
    boolean hasLowered = false;
    for (Map.Entry<String, ? extends Map<Integer, Long>> row : offsets.getOffsetTable().entrySet()) {
      String[] topicAndGroup = row.getKey().split(ConsumerOffsetManager.TOPIC_GROUP_SEPARATOR, 2);
      if (topicAndGroup.length == 2) hasLowered |= limitToQueues(broker, store, topicAndGroup[0], topicAndGroup[1], row.getValue());
    }
    // After a crash, the queue may have outgrown the old offset.
    if (hasLowered) offsets.persist();
  }

  /**
   * After an unsafe election, or the deletion of a topic, an offset can lie beyond its queue's end. The group would skip the next
   * messages. Returns whether an offset was lowered.
   */
  private static boolean limitToQueues(BrokerController broker, BrokerStore store, String topic, String group, Map<Integer, Long> offsets) {
    // The offsets of a static topic count across brokers, and a light message queue has offsets of its own.
    if (MixAll.isLmq(topic) || broker.getTopicQueueMappingManager().getTopicQueueMapping(topic) != null) return false;
    // The revive services commit their last entry, and all other readers commit their next one.
    long slack = PopAckConstants.REVIVE_GROUP.equals(group) ? 1 : 0;
    boolean hasLowered = false;
    for (Map.Entry<Integer, Long> offset : offsets.entrySet()) {
      long highest = store.queues.entriesOf(new QueueName(topic, offset.getKey())).endIndex() - slack;
      if (offset.getValue() <= highest) continue;
      offset.setValue(highest);
      hasLowered = true;
    }
    return hasLowered;
  }
}
