package pollux.rocketmq.consumers;

import io.netty.channel.Channel;
import io.netty.util.AttributeKey;
import java.net.InetSocketAddress;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import org.apache.rocketmq.remoting.protocol.header.PullMessageResponseHeader;
import pollux.rocketmq.membership.MasterEpoch;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.store.BrokerStore;
import pollux.rocketmq.store.DeletedTopics.Deletion;
import pollux.rocketmq.store.QueueEntries;

/**
 * Keeps a running consumer from skipping messages after its queue has become shorter. That happens in an unclean epoch, and
 * when a topic is deleted and created again. The consumer's position then counts messages that the queue no longer has.
 *
 * <p>A pull names no epoch, so a stale position cannot be recognised as such. Instead, each connection has to begin reading a
 * queue at or before the group's committed offset. Until it has, the master sends it back there, and ignores its higher commits.
 */
final class StalePositions {
  /** A running consumer pulls again well within this time after a deleted topic has got its first new message. */
  private static final long DELETION_COUNTS_MS = 600_000;
  /** Beyond this many queues, a connection is checked again, and so are all hosts. */
  private static final int MAX_CHECKED_QUEUES = 100_000;
  /** The queues in which a connection has begun at a valid position. Each value names the epoch and the deletion of that check. */
  private static final AttributeKey<Map<String, String>> CHECKED = AttributeKey.valueOf("polluxCheckedPositions");

  /** The same for each client's host. A client can commit at the broker's second port, on a connection that never pulls. */
  private final Map<String, String> checkedByHost = new ConcurrentHashMap<>();
  private final BrokerStore store;

  StalePositions(BrokerStore store) {
    this.store = store;
  }

  /** Returns the answer that moves the consumer back, or null if the pull may be served. */
  RemotingCommand checkPull(MasterEpoch epoch, Channel connection, ConsumerRequest pull) {
    if (isBeyondQueueEnd(pull, "queueOffset")) return movedTo(highestValidPosition(pull), pull);
    String cause = causeOfCheck(epoch, pull);
    if (cause == null) return null;
    if (connection.attr(CHECKED).get() == null) connection.attr(CHECKED).setIfAbsent(new ConcurrentHashMap<>());
    Map<String, String> checked = connection.attr(CHECKED).get();
    if (cause.equals(checked.get(keyOf(pull)))) return null;
    long limit = highestValidPosition(pull);
    // The pull can carry a commit too, but that is never higher than its position.
    if (Processors.numberOf(pull.command, "queueOffset") > limit) return movedTo(limit, pull);
    note(checked, keyOf(pull), cause);
    note(checkedByHost, hostOf(connection) + keyOf(pull), cause);
    return null;
  }

  /**
   * A slave's dispatcher can be ahead of its master's, so a consumer can come from there with such a position. RocketMQ would
   * move the consumer to the queue's end, and the consumer would commit that offset and drop its unfinished messages.
   */
  private boolean isBeyondQueueEnd(ConsumerRequest request, String positionField) {
    long end = store.queues.entriesOf(request.queue()).endIndex();
    // The end is also 0 for a queue that the store has not opened yet. If it really is empty, RocketMQ's own answer is right.
    return end > 0 && Processors.numberOf(request.command, positionField) > end && isOfApplication(request);
  }

  boolean isStaleCommit(MasterEpoch epoch, Channel connection, ConsumerRequest commit) {
    if (isBeyondQueueEnd(commit, "commitOffset")) return true;
    String cause = causeOfCheck(epoch, commit);
    if (cause == null || cause.equals(checkedByHost.get(hostOf(connection) + keyOf(commit)))) return false;
    Map<String, String> checked = connection.attr(CHECKED).get();
    if (checked != null && cause.equals(checked.get(keyOf(commit)))) return false;
    return Processors.numberOf(commit.command, "commitOffset") > highestValidPosition(commit);
  }

  private static void note(Map<String, String> checked, String key, String cause) {
    if (checked.size() >= MAX_CHECKED_QUEUES) checked.clear();
    checked.put(key, cause);
  }

  private static String hostOf(Channel connection) {
    return ((InetSocketAddress) connection.remoteAddress()).getAddress().getHostAddress() + " ";
  }

  /** Names the epoch and the topic's last deletion. Null if this request's position needs no check. */
  private String causeOfCheck(MasterEpoch epoch, ConsumerRequest request) {
    Deletion deletion = recentDeletionOf(request);
    if (!epoch.isUnclean() && deletion == null) return null;
    if (!isOfApplication(request)) return null;
    return epoch.number + "/" + (deletion == null ? "" : deletion.logOffset);
  }

  /** Whether the request's group is an application's, whose committed offset says what it has finished. */
  private static boolean isOfApplication(ConsumerRequest request) {
    return !request.isBroadcasting() && !MixAll.isSysConsumerGroup(request.group) && !MixAll.TOOLS_CONSUMER_GROUP.equals(request.group);
  }

  private Deletion recentDeletionOf(ConsumerRequest request) {
    Deletion deletion = store.deletedTopics.lastDeletionOf(request.topic.getTopicName());
    Long reusedAtWallMs = deletion == null ? null : deletion.reusedAtWallMs;
    return reusedAtWallMs == null || System.currentTimeMillis() - reusedAtWallMs < DELETION_COUNTS_MS ? deletion : null;
  }

  /** A group without an offset is new, and may begin anywhere, unless the topic's deletion has removed its offset. */
  private long highestValidPosition(ConsumerRequest request) {
    QueueEntries entries = store.queues.entriesOf(request.queue());
    long committed = request.committedOffset(request.queueId);
    if (committed >= 0) return Math.max(entries.firstIndex(), Math.min(committed, entries.endIndex()));
    return recentDeletionOf(request) == null ? entries.endIndex() : entries.firstIndex();
  }

  private static String keyOf(ConsumerRequest request) {
    return request.keyOf(request.queueId);
  }

  private RemotingCommand movedTo(long position, ConsumerRequest pull) {
    QueueEntries entries = store.queues.entriesOf(pull.queue());
    RemotingCommand answer = RemotingCommand.createResponseCommand(PullMessageResponseHeader.class);
    answer.setCode(ResponseCode.PULL_OFFSET_MOVED);
    answer.setRemark("pollux: this position may count messages that the queue no longer has.");
    PullMessageResponseHeader header = (PullMessageResponseHeader) answer.readCustomHeader();
    header.setNextBeginOffset(position);
    header.setMinOffset(entries.firstIndex());
    header.setMaxOffset(entries.endIndex());
    header.setSuggestWhichBrokerId(MixAll.MASTER_ID);
    return answer;
  }
}
