package pollux.rocketmq.consumers;

import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.client.ConsumerGroupInfo;
import org.apache.rocketmq.broker.offset.ConsumerOffsetManager;
import org.apache.rocketmq.common.constant.ConsumeInitMode;
import org.apache.rocketmq.common.constant.PermName;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.sysflag.PullSysFlag;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.heartbeat.ConsumeType;
import org.apache.rocketmq.remoting.protocol.subscription.SubscriptionGroupConfig;
import pollux.rocketmq.release.PrivateFields;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.store.BrokerStore;
import pollux.rocketmq.store.QueueName;

/**
 * Commits the position at which a consumer group begins in a queue, before the group reads anything. A group without an
 * offset begins at the queue's end. So if it lost its master and its reader before its first commit, it would skip its backlog.
 */
final class FirstOffsets {
  private static final String COMMITTER = "pollux";

  private final BrokerController broker;
  private final BrokerStore store;
  private final UncopiedOffsets uncopied;

  FirstOffsets(BrokerController broker, BrokerStore store, UncopiedOffsets uncopied) {
    this.broker = broker;
    this.store = store;
    this.uncopied = uncopied;
  }

  /** Returns whether the pull has to wait until the members have copied the offsets. Its group may have begun in an earlier request. */
  boolean commitForPull(ConsumerRequest pull) throws ReflectiveOperationException {
    long position = Processors.numberOf(pull.command, "queueOffset");
    boolean isFirst = pull.committedOffset(pull.queueId) < 0 && commitsOffsets(pull) && mayRead(pull);
    if (isFirst && position >= 0 && position <= store.queues.entriesOf(pull.queue()).endIndex()) {
      UncopiedOffsets.Commit commit = () -> commitIfAbsent(pull, position);
      if (beginsWithOldest(pull)) commit.run();
      else if (!uncopied.add(pull.keyOf(pull.queueId), commit)) return true;
    }
    return uncopied.contains(pull, pull.queueId);
  }

  /** The same for a POP request, and for all queues that it reads. */
  boolean commitForPop(ConsumerRequest pop) throws ReflectiveOperationException {
    int initMode = (int) Processors.numberOf(pop.command, "initMode");
    // A group that begins with the oldest message skips nothing.
    if (initMode == ConsumeInitMode.MIN) return false;
    int first = Math.max(0, pop.queueId);
    int end = pop.queueId < 0 ? pop.topic.getReadQueueNums() : pop.queueId + 1;
    boolean mustWait = false;
    for (int id = first; id < end; id++) {
      if (pop.committedOffset(id) < 0 && mayRead(pop)) {
        QueueName queue = new QueueName(pop.topic.getTopicName(), id);
        mustWait |= !uncopied.add(pop.keyOf(id), () -> commitIfAbsent(pop, queue, initMode));
      }
      mustWait |= uncopied.contains(pop, id);
    }
    return mustWait;
  }

  /** Of two members that begin in a queue at the same moment, the first one sets the group's position. */
  private void commitIfAbsent(ConsumerRequest pull, long position) {
    if (pull.committedOffset(pull.queueId) >= 0) return;
    addSubscription(pull);
    broker.getConsumerOffsetManager().commitOffset(COMMITTER, pull.group, pull.topic.getTopicName(), pull.queueId, position);
  }

  private void commitIfAbsent(ConsumerRequest pop, QueueName queue, int initMode) throws ReflectiveOperationException {
    if (pop.committedOffset(queue.id) >= 0) return;
    addSubscription(pop);
    PrivateFields.commitFirstPopOffset(broker.getPopMessageProcessor(), queue, pop.group, initMode);
  }

  /** Such a group skips nothing at a successor that lacks its offset. A lite pull consumer's heartbeat never says so. */
  private static boolean beginsWithOldest(ConsumerRequest pull) {
    ConsumerGroupInfo group = pull.registeredGroup();
    return group != null && group.getConsumeFromWhere() == ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET;
  }

  /** RocketMQ adds a group's row without a lock, so of the first commits for several queues, one could replace the others. */
  private void addSubscription(ConsumerRequest request) {
    String subscription = request.topic.getTopicName() + ConsumerOffsetManager.TOPIC_GROUP_SEPARATOR + request.group;
    broker.getConsumerOffsetManager().getOffsetTable().computeIfAbsent(subscription, unused -> new ConcurrentHashMap<>());
  }

  /** A tool, or an old pull consumer that keeps its offsets elsewhere, would leave an offset behind that looks like a backlog. */
  private static boolean commitsOffsets(ConsumerRequest pull) {
    ConsumerGroupInfo group = pull.registeredGroup();
    if (group == null || pull.isBroadcasting() || group.findSubscriptionData(pull.topic.getTopicName()) == null) return false;
    boolean isLitePull = pull.command.getCode() == RequestCode.LITE_PULL_MESSAGE
        || PullSysFlag.hasLitePullFlag((int) Processors.numberOf(pull.command, "sysFlag"));
    return group.getConsumeType() == ConsumeType.CONSUME_PASSIVELY || isLitePull;
  }

  /** A request that the broker refuses does not begin a group. The broker creates an unknown group here if its settings allow that. */
  private boolean mayRead(ConsumerRequest request) {
    SubscriptionGroupConfig group = broker.getSubscriptionGroupManager().findSubscriptionGroupConfig(request.group);
    return group != null && group.isConsumeEnable() && PermName.isReadable(request.topic.getPerm());
  }
}
