package pollux.rocketmq.comparison;

import static pollux.rocketmq.comparison.ComparisonProtocol.MAX_QUEUES;
import static pollux.rocketmq.store.QueueEntries.UNREADABLE;

import java.io.DataInputStream;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Map;
import java.util.NavigableMap;
import java.util.NavigableSet;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.store.DispatchRequest;
import pollux.rocketmq.membership.MasterEpoch;
import pollux.rocketmq.store.BrokerStore;
import pollux.rocketmq.store.ConsumeQueues;
import pollux.rocketmq.store.QueueEntries;
import pollux.rocketmq.store.QueueName;
import pollux.rocketmq.store.QueueOutline;
import pollux.rocketmq.support.Clock;

/**
 * Compares the slaves' consume queues with the master's during one master epoch. One thread uses this class.
 *
 * <p>A queue follows from the log, so the log settles most differences, and a rebuild then loses no entry that a consumer needs.
 * The log cannot settle one case: the slave has entries for messages of the master's log, and the master's queue is empty. Either the
 * topic was deleted without a tombstone, or the master has lost the queue. That takes a {@link Vote}. A slave votes by its next comparison.
 */
final class QueueJudge {
  /** A slave's dispatcher can be ahead of its master's for a moment. */
  private static final long DISPATCH_WAIT_MS = 1_000;
  private static final long DISPATCH_POLL_MS = 5;
  /** No further vote begins beyond this limit, so it can only prevent a rebuild. */
  private static final int MAX_DISPUTES = 200_000;
  private static final Ballot IS_EMPTY = Ballot.sound(0, 0);
  private static final Ballot HAS_ENTRIES = Ballot.sound(1, 0);

  /** One request of {@link ComparisonProtocol#QUEUES}. */
  private static final class Page {
    final long outlinedAt;
    final long logStartOfSlave;
    final long equalUpTo;
    final boolean isFirst;
    final boolean isLast;
    final NavigableMap<QueueName, QueueOutline> outlines = new TreeMap<>();

    Page(DataInputStream body) throws IOException {
      outlinedAt = body.readLong();
      logStartOfSlave = body.readLong();
      equalUpTo = body.readLong();
      isFirst = body.readBoolean();
      isLast = body.readBoolean();
      for (QueueOutline outline : QueueOutline.readAll(body)) outlines.put(outline.name, outline);
    }

    /** Those of the names that this page speaks for. The slave has no entry in a queue that it leaves out. */
    NavigableSet<QueueName> covered(NavigableSet<QueueName> names) {
      NavigableSet<QueueName> fromStart = isFirst ? names : names.tailSet(outlines.firstKey(), true);
      return isLast ? fromStart : fromStart.headSet(outlines.lastKey(), true);
    }
  }

  private static final class Dispute {
    final Vote vote = new Vote(IS_EMPTY);
    /** The oldest message that the slave's queue was known to have when the vote began. */
    final long logOffset;

    Dispute(long logOffset) {
      this.logOffset = logOffset;
    }
  }

  private final MasterEpoch epoch;
  private final BrokerStore store;
  private final ReadCheck readCheck;
  private final Voters voters;
  private final NavigableMap<QueueName, Dispute> disputes = new TreeMap<>();
  /** By slave: the master's queues, which are listed once for all pages of that slave's current comparison. */
  private final Map<Long, NavigableSet<QueueName>> listings = new HashMap<>();

  QueueJudge(MasterEpoch epoch, BrokerStore store, ReadCheck readCheck, Voters voters) {
    this.epoch = epoch;
    this.store = store;
    this.readCheck = readCheck;
    this.voters = voters;
  }

  boolean awaits(long slaveId) {
    return disputes.values().stream().anyMatch(dispute -> dispute.vote.awaits(slaveId));
  }

  void endComparison(long slaveId) {
    listings.remove(slaveId);
  }

  /** Returns the first {@link ComparisonProtocol#MAX_QUEUES} differing queues, in the order of their names. */
  QueueDifferences compare(long slaveId, DataInputStream body) throws IOException, InterruptedException {
    Page page = new Page(body);
    awaitDispatch(page.outlinedAt);
    if (page.isFirst) listings.remove(slaveId);
    NavigableSet<QueueName> ownNames = listings.computeIfAbsent(slaveId, unused -> store.queues.namesWithEntries());
    castBallots(slaveId, page);

    NavigableMap<QueueName, QueueOutline> differing = new TreeMap<>();
    Obstacle obstacle = null;
    for (QueueOutline ofSlave : page.outlines.values()) {
      QueueOutline own = ownOutlineIfDifferent(ofSlave, page);
      if (own == null || isOwnQueueWrong(ofSlave, own, page.equalUpTo)) continue;
      Obstacle ofQueue = null;
      DispatchRequest contested = contestedMessage(ofSlave, own);
      if (contested != null) {
        Dispute dispute = disputeAbout(slaveId, ofSlave);
        boolean isOutvoted = dispute != null && dispute.vote.outcomeFor(slaveId, voters.about(dispute.logOffset)) == Vote.Outcome.MASTER_IS_WRONG;
        if (isOutvoted && readCheck.watchIfUnreadable(epoch, contested)) continue;
        ofQueue = dispute == null ? Obstacle.VOTE_OPEN : Obstacle.of(dispute.vote, slaveId, voters.about(dispute.logOffset));
      }
      if (obstacle == null) obstacle = ofQueue;
      differing.put(own.name, own);
    }
    addQueuesThatSlaveLacks(page, ownNames, differing);
    while (differing.size() > MAX_QUEUES) differing.pollLastEntry();
    return new QueueDifferences(new ArrayList<>(differing.values()), obstacle);
  }

  private void addQueuesThatSlaveLacks(Page page, NavigableSet<QueueName> ownNames, Map<QueueName, QueueOutline> differing) {
    int added = 0;
    for (QueueName name : page.covered(ownNames)) {
      QueueOutline own = page.outlines.containsKey(name) ? null : ownOutlineIfDifferent(QueueOutline.empty(name), page);
      if (own == null) continue;
      differing.put(name, own);
      if (++added == MAX_QUEUES) return;
    }
  }

  private QueueOutline ownOutlineIfDifferent(QueueOutline ofSlave, Page page) {
    QueueEntries entries = store.queues.entriesOf(ofSlave.name);
    QueueOutline own = QueueOutline.of(ofSlave.name, entries, page.outlinedAt);
    boolean agrees = ofSlave.agreesWith(own, entries, page.logStartOfSlave);
    return agrees || store.deletedTopics.isDeletedSince(own.name.topic, page.outlinedAt) ? null : own;
  }

  private void awaitDispatch(long offset) throws IOException, InterruptedException {
    long deadlineMs = Clock.monotonicMs() + DISPATCH_WAIT_MS;
    // A dispatcher that has passed a file's padding is at the start of the next file, which may not exist yet.
    while (store.dispatchedUpTo() < Math.min(offset, store.log.end())) {
      if (Clock.monotonicMs() > deadlineMs) throw new IOException("the master has not dispatched its log up to " + offset);
      TimeUnit.MILLISECONDS.sleep(DISPATCH_POLL_MS);
    }
    store.lastDispatch.awaitQueued(DISPATCH_WAIT_MS);
  }

  // The vote.

  /** The slave's newest message, if a rebuild would empty its queue although the master's log has that message for a present topic. */
  private DispatchRequest contestedMessage(QueueOutline ofSlave, QueueOutline own) {
    DispatchRequest message = own.lastLogOffset == UNREADABLE ? messageOf(own.name, ofSlave.endIndex - 1, ofSlave.lastLogOffset) : null;
    return message != null && readCheck.isUnreadable(message) ? message : null;
  }

  /** Null if there are too many. */
  private Dispute disputeAbout(long slaveId, QueueOutline ofSlave) {
    if (!disputes.containsKey(ofSlave.name) && disputes.size() == MAX_DISPUTES) return null;
    long logOffset = ofSlave.firstLogOffset == UNREADABLE ? ofSlave.lastLogOffset : ofSlave.firstLogOffset;
    Dispute dispute = disputes.computeIfAbsent(ofSlave.name, unused -> new Dispute(logOffset));
    dispute.vote.cast(slaveId, HAS_ENTRIES);
    return dispute;
  }

  private void castBallots(long slaveId, Page page) {
    for (QueueName name : page.covered(disputes.navigableKeySet())) {
      Dispute dispute = disputes.get(name);
      QueueOutline outline = page.outlines.getOrDefault(name, QueueOutline.empty(name));
      if (outline.lastLogOffset != UNREADABLE) dispute.vote.cast(slaveId, HAS_ENTRIES);
      else if (dispute.logOffset < page.logStartOfSlave) dispute.vote.cast(slaveId, Ballot.NO_COPY);
      else if (dispute.logOffset < page.outlinedAt) dispute.vote.cast(slaveId, IS_EMPTY);
    }
  }

  // What the log settles.

  /** Whether the slave's first or last entry names a message that the master's queue has to have, and lacks. The master then reports that. */
  private boolean isOwnQueueWrong(QueueOutline ofSlave, QueueOutline own, long equalUpTo) {
    long topicStart = startOfPresentTopic(ofSlave, own, equalUpTo);
    return reportIfMissing(own.name, ofSlave.endIndex - 1, ofSlave.lastLogOffset, topicStart)
        || reportIfMissing(own.name, ofSlave.firstIndex, ofSlave.firstLogOffset, topicStart);
  }

  /**
   * The offset of the log from which a slave's entries are known not to belong to a deleted topic of the same name. A master
   * without the plug-in leaves no tombstone, so a slave's queue can be older than the topic.
   */
  private long startOfPresentTopic(QueueOutline ofSlave, QueueOutline own, long equalUpTo) {
    boolean wasEqual = ofSlave.firstLogOffset != UNREADABLE && ofSlave.firstLogOffset < equalUpTo;
    if (wasEqual && own.endIndex == 0) return ofSlave.firstLogOffset;
    if (own.firstLogOffset == UNREADABLE) return Long.MAX_VALUE;
    boolean isOwnEntryBroken = own.firstLogOffset >= store.log.start() && messageOf(own.name, own.firstIndex, own.firstLogOffset) == null;
    return isOwnEntryBroken ? 0 : own.firstLogOffset;
  }

  private boolean reportIfMissing(QueueName queue, long index, long logOffset, long topicStart) {
    DispatchRequest message = logOffset < topicStart ? null : messageOf(queue, index, logOffset);
    return message != null && readCheck.watchIfUnreadable(epoch, message);
  }

  /** The message at this offset of the log, if it has this queue and index. */
  private DispatchRequest messageOf(QueueName queue, long index, long logOffset) {
    DispatchRequest message = store.log.messageAt(logOffset);
    return message != null && ConsumeQueues.queueOf(message).equals(queue) && message.getConsumeQueueOffset() == index ? message : null;
  }
}
