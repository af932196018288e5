package pollux.rocketmq.answers;

import io.netty.channel.ChannelHandlerContext;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.offset.ConsumerOffsetManager;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.topic.TopicValidator;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RemotingSerializable;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import org.apache.rocketmq.store.AppendMessageResult;
import org.apache.rocketmq.store.PutMessageResult;
import org.apache.rocketmq.store.PutMessageStatus;
import org.apache.rocketmq.store.hook.PutMessageHook;
import pollux.rocketmq.membership.MasterEpoch;
import pollux.rocketmq.membership.Mastership;
import pollux.rocketmq.progress.OffsetFeed;
import pollux.rocketmq.release.PrivateFields;
import pollux.rocketmq.release.Requirements;
import pollux.rocketmq.requests.HeldAnswer;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.store.BrokerStore;
import pollux.rocketmq.store.Tombstone;

/** Writes a {@link Tombstone} when a master deletes a topic, and answers once the members have it. */
public final class TopicDeletion implements Processors.Interceptor, PutMessageHook {
  /** The request by which RocketMQ 5.5.1 deletes several topics. */
  private static final int DELETE_TOPICS = 5_002;
  private static final String UNCONFIRMED =
      "The master has deleted the topic, but its slaves have not confirmed the deletion. A failover can undo it, so repeat it.";

  /** The body of that request. It is public so that RocketMQ's JSON library can fill it. */
  public static final class TopicList {
    public List<String> topicList;
  }

  /** The store refuses messages for these topics, because they would follow the tombstone, and yet be deleted at the master. */
  private final Set<String> beingDeleted = ConcurrentHashMap.newKeySet();
  private final BrokerController broker;
  private final Mastership mastership;
  private final OffsetFeed offsets;
  private final BrokerStore store;

  public TopicDeletion(BrokerController broker, Mastership mastership, OffsetFeed offsets, BrokerStore store) {
    this.broker = broker;
    this.mastership = mastership;
    this.offsets = offsets;
    this.store = store;
  }

  public void install() {
    Processors.intercept(broker, this, RequestCode.DELETE_TOPIC_IN_BROKER);
    // An older broker refuses that request, and must not have written tombstones for it.
    if (Requirements.deletesTopicLists()) Processors.intercept(broker, this, DELETE_TOPICS);
  }

  @Override
  public String hookName() {
    return "polluxTopicDeletion";
  }

  @Override
  public PutMessageResult executeBeforePutMessage(MessageExt message) {
    // A client could name any topic as the destination of a timer message, and a forged tombstone would clear another topic.
    boolean isForged = Tombstone.TOPIC.equals(message.getTopic()) && !(message instanceof Tombstone);
    if (isForged) return new PutMessageResult(PutMessageStatus.MESSAGE_ILLEGAL, null);
    return beingDeleted.contains(message.getTopic()) ? new PutMessageResult(PutMessageStatus.SERVICE_NOT_AVAILABLE, null) : null;
  }

  /** One deletion runs at a time, as in the broker's own processor. */
  @Override
  public synchronized RemotingCommand intercept(ChannelHandlerContext connection, RemotingCommand request, Processors.Stock stock)
      throws Exception {
    MasterEpoch epoch = mastership.masterEpoch();
    List<String> topics = topicsOf(request);
    if (epoch == null || topics.isEmpty() || !topics.stream().allMatch(TopicDeletion::isDeletable)) {
      return stock.processor.processRequest(connection, request);
    }

    Set<String> retryTopics = retryTopicsOf(topics);
    boolean isRecorded;
    RemotingCommand answer;
    beingDeleted.addAll(topics);
    try {
      // The tombstones come first. Once a topic is deleted, a producer can create it again, and its messages must follow them.
      isRecorded = writeTombstones(topics);
      answer = stock.processor.processRequest(connection, request);
      forgetResets(topics);
      // Which retry topics of POP consumers the broker deletes too depends on its release and its settings.
      retryTopics.removeAll(retryTopicsOf(topics));
      isRecorded &= writeTombstones(retryTopics);
      // A message that had passed the hook already, and a consumer that has pulled in the meantime, belong to the deleted topic.
      rememberAtLogEnd(topics);
    } finally {
      beingDeleted.clear();
    }
    if (answer == null || answer.getCode() != ResponseCode.SUCCESS || request.isOnewayRPC()) return answer;
    if (!isRecorded) return HeldAnswer.refusal(UNCONFIRMED);

    CompletableFuture<PutMessageStatus> confirmed = epoch.awaitWholeLog()
        .thenCombine(offsets.awaitCopies(epoch), (ofLog, ofOffsets) -> ofLog == PutMessageStatus.PUT_OK ? ofOffsets : ofLog);
    new HeldAnswer(connection, request).sendAfter(confirmed, answer, UNCONFIRMED);
    return null;
  }

  private static List<String> topicsOf(RemotingCommand request) {
    if (request.getCode() != DELETE_TOPICS) return Collections.singletonList(Processors.fieldOf(request, "topic"));
    TopicList body = request.getBody() == null ? null : RemotingSerializable.decode(request.getBody(), TopicList.class);
    return body == null || body.topicList == null ? Collections.emptyList() : body.topicList;
  }

  /** A tombstone must not clear the queues of a topic whose deletion the broker refuses. */
  private static boolean isDeletable(String topic) {
    return topic != null && !topic.trim().isEmpty() && !TopicValidator.isSystemTopic(topic);
  }

  private Set<String> retryTopicsOf(List<String> topics) {
    return broker.getTopicConfigManager().getTopicConfigTable().keySet().stream()
        .filter(name -> name.startsWith(MixAll.RETRY_GROUP_TOPIC_PREFIX) && !topics.contains(name))
        .filter(name -> topics.stream().anyMatch(name::endsWith))
        .collect(Collectors.toSet());
  }

  /** Returns false if the store has refused one, as it does with a full disk. The slaves' next comparison then clears that topic. */
  private boolean writeTombstones(Collection<String> topics) {
    boolean isRecorded = true;
    for (String topic : topics) {
      AppendMessageResult stored = broker.getMessageStore().putMessage(new Tombstone(topic, broker.getStoreHost())).getAppendMessageResult();
      isRecorded &= stored != null && stored.isOk();
    }
    rememberAtLogEnd(topics);
    return isRecorded;
  }

  /** Older releases keep a reset that no consumer has fetched yet, and would apply it to a new topic of that name. */
  private void forgetResets(List<String> topics) {
    Set<?> subscriptions = PrivateFields.pendingResetsOf(broker.getConsumerOffsetManager()).keySet();
    for (String topic : topics) {
      subscriptions.removeIf(subscription -> subscription.toString().startsWith(topic + ConsumerOffsetManager.TOPIC_GROUP_SEPARATOR));
    }
  }

  private void rememberAtLogEnd(Collection<String> topics) {
    for (String topic : topics) store.deletedTopics.remember(topic, store.log.end() - 1);
  }
}
