package pollux.rocketmq.consumers;

import io.netty.channel.Channel;
import io.netty.util.AttributeKey;
import java.net.InetSocketAddress;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.ConcurrentHashMap;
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
  static final long DELETION_COUNTS_MS = 600_000;
  /** A map below that has reached this size is emptied. Its consumers are then checked again. */
  private static final int MAX_CHECKED_QUEUES = 100_000;
  /** The queues in which a connection has begun at a valid position. Each value names the epoch and the deletion of that check. */
  private static final AttributeKey<Map<String, String>> CHECKED = AttributeKey.valueOf("polluxCheckedPositions");

  /** Like {@link #CHECKED}, but by the client's host, because a client can commit at the broker's second port, where it never pulls. */
  private final Map<String, String> checkedByHost = new ConcurrentHashMap<>();
  /**
   * The position from which a host's consumer was sent back, until that host has committed another one. A C++ or lite pull consumer
   * reads from its new position at once, but goes on committing the former one until it has finished a message.
   */
  private final Map<String, Long> formerPositions = new ConcurrentHashMap<>();

  /** Returns the position to which the consumer has to move, or nothing if the pull may be served. */
  OptionalLong checkPull(Channel connection, GroupQueue queue, long position) {
    if (hasLostPosition(queue, position)) return OptionalLong.of(highestValidPosition(queue));
    String cause = causeOfCheck(queue);
    boolean needsCheck = cause != null && !cause.equals(checkedOf(connection).get(queue.key()));
    if (isBeyondQueueEnd(queue, position) || (needsCheck && position > highestValidPosition(queue))) {
      if (needsCheck) note(formerPositions, hostKeyOf(connection, queue), position);
      return OptionalLong.of(highestValidPosition(queue));
    }
    if (needsCheck) {
      note(checkedOf(connection), queue.key(), cause);
      note(checkedByHost, hostKeyOf(connection, queue), cause);
    }
    return OptionalLong.empty();
  }

  /** Returns whether the master may store this offset. A negative one would take the group's offset away. */
  boolean admitsCommit(Channel connection, GroupQueue queue, long offset) {
    if (offset < 0 || isBeyondQueueEnd(queue, offset)) return false;
    String cause = causeOfCheck(queue);
    if (cause == null) return true;
    String hostKey = hostKeyOf(connection, queue);
    boolean isChecked = cause.equals(checkedByHost.get(hostKey)) || cause.equals(checkedOf(connection).get(queue.key()));
    boolean mayBeStale = !isChecked || Long.valueOf(offset).equals(formerPositions.get(hostKey));
    if (mayBeStale && offset > highestValidPosition(queue)) return false;
    formerPositions.remove(hostKey);
    return true;
  }

  /** An orderly consumer of Java 4.x pulls at -1 after its query for the offset has timed out. RocketMQ would move it to the queue's start. */
  private static boolean hasLostPosition(GroupQueue queue, long position) {
    return position < 0 && queue.committedOffset() >= 0 && queue.isOfApplication();
  }

  /**
   * A slave's dispatcher can be ahead of its master's, so a consumer can come from there with such a position. RocketMQ would
   * move the consumer to the queue's end, and the consumer would commit that offset and drop its unfinished messages.
   */
  private static boolean isBeyondQueueEnd(GroupQueue queue, long position) {
    long end = queue.entries().endIndex();
    // The end is also 0 for a queue that the store has not opened yet. If it really is empty, RocketMQ's own answer is right.
    return end > 0 && position > end && queue.isOfApplication();
  }

  /** Names the epoch and the topic's last deletion. Null if the positions in this queue need no check. */
  private static String causeOfCheck(GroupQueue queue) {
    Deletion deletion = recentDeletionOf(queue);
    if (!queue.isEpochUnclean() && deletion == null) return null;
    if (!queue.isOfApplication()) return null;
    return queue.epoch() + "/" + (deletion == null ? "" : deletion.logOffset);
  }

  private static Deletion recentDeletionOf(GroupQueue queue) {
    Deletion deletion = queue.lastDeletion();
    Long reusedAtWallMs = deletion == null ? null : deletion.reusedAtWallMs;
    return reusedAtWallMs == null || System.currentTimeMillis() - reusedAtWallMs < DELETION_COUNTS_MS ? deletion : null;
  }

  /** A group without an offset is new, and may begin anywhere, unless the topic's deletion has removed its offset. */
  private static long highestValidPosition(GroupQueue queue) {
    QueueEntries entries = queue.entries();
    long committed = queue.committedOffset();
    if (committed >= 0) return Math.max(entries.firstIndex(), Math.min(committed, entries.endIndex()));
    return recentDeletionOf(queue) == null ? entries.endIndex() : entries.firstIndex();
  }

  private static Map<String, String> checkedOf(Channel connection) {
    if (connection.attr(CHECKED).get() == null) connection.attr(CHECKED).setIfAbsent(new ConcurrentHashMap<>());
    return connection.attr(CHECKED).get();
  }

  private static String hostKeyOf(Channel connection, GroupQueue queue) {
    return ((InetSocketAddress) connection.remoteAddress()).getAddress().getHostAddress() + " " + queue.key();
  }

  private static <V> void note(Map<String, V> known, String key, V value) {
    if (known.size() >= MAX_CHECKED_QUEUES) known.clear();
    known.put(key, value);
  }
}
