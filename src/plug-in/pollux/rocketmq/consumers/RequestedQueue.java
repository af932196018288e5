package pollux.rocketmq.consumers;

import org.apache.rocketmq.common.MixAll;
import pollux.rocketmq.membership.MasterEpoch;
import pollux.rocketmq.store.BrokerStore;
import pollux.rocketmq.store.DeletedTopics.Deletion;
import pollux.rocketmq.store.QueueEntries;

/** The group and the queue that a pull or a commit names. Each fact is looked up only when it is needed. */
final class RequestedQueue implements GroupQueue {
  private final ConsumerRequest request;
  private final BrokerStore store;
  private final MasterEpoch epoch;

  RequestedQueue(ConsumerRequest request, BrokerStore store, MasterEpoch epoch) {
    this.request = request;
    this.store = store;
    this.epoch = epoch;
  }

  @Override
  public String key() {
    return request.keyOf(request.queueId);
  }

  @Override
  public boolean isOfApplication() {
    return !request.isBroadcasting() && !MixAll.isSysConsumerGroup(request.group) && !MixAll.TOOLS_CONSUMER_GROUP.equals(request.group);
  }

  @Override
  public long committedOffset() {
    return request.committedOffset(request.queueId);
  }

  @Override
  public QueueEntries entries() {
    return store.queues.entriesOf(request.queue());
  }

  @Override
  public Deletion lastDeletion() {
    return store.deletedTopics.lastDeletionOf(request.topic.getTopicName());
  }

  @Override
  public int epoch() {
    return epoch.number;
  }

  @Override
  public boolean isEpochUnclean() {
    return epoch.isUnclean();
  }
}
