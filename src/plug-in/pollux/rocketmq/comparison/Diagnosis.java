package pollux.rocketmq.comparison;

import static pollux.rocketmq.store.QueueEntries.UNREADABLE;

import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import pollux.rocketmq.comparison.Finding.Action;
import pollux.rocketmq.store.QueueName;
import pollux.rocketmq.store.QueueOutline;

/**
 * A slave's decisions: what is wrong with its copy, and whether it may repair that now. It does no I/O of its own.
 *
 * <p>Invariant: the log is truncated only after all of the part that goes has been compared, and the master has allowed every
 * differing block of it to be replaced.
 */
final class Diagnosis {
  /** A queue has to differ this many times in a row. The deletion of a topic does not reach two brokers at the same moment. */
  private static final int QUEUE_ATTEMPTS = 3;
  private static final long QUEUE_ATTEMPT_PAUSE_MS = 300;

  /** The slave's own store, and its questions to the master. */
  interface Evidence {
    long logStart();

    long logEnd();

    long dispatchedUpTo();

    boolean hasBrokenHeaderAt(long offset);

    boolean isDispatcherStoppedAt(long offset);

    QueueOutline ownOutline(QueueName name);

    /** Compares the range from {@link ComparisonProtocol#startOfRange} to this offset. Returns the first difference, or null. */
    LogDifference compareLogBefore(long to) throws Exception;

    /** Where the known damage in the master's log ends, by its last answer about the log, or -1. */
    long damageEndAtMaster();

    QueueDifferences compareQueues(long outlinedAt) throws Exception;

    void pause(long ms);
  }

  private final Evidence evidence;
  /** The queues of the last rebuild, until a comparison passes or the log is truncated. */
  private Set<QueueName> rebuilt = Collections.emptySet();
  /** Whether the log from which those queues were built has been found equal to the master's. That can take long, so it is done once. */
  private boolean isLogOfRebuildEqual;

  Diagnosis(Evidence evidence) {
    this.evidence = evidence;
  }

  /**
   * @param neededOffset the slave's log has to reach this offset before it may join
   * @param faultOffset the end of the block that has differed before, or {@link OwnFault#NO_OFFSET}
   * @param isVoteComplete whether a permission of this master means that no other slave remains to be asked
   */
  Finding examine(long neededOffset, long faultOffset, boolean isVoteComplete) throws Exception {
    long logEnd = evidence.logEnd();
    LogDifference difference = findLogDifference(faultOffset, logEnd);
    if (difference != null) return judgeLog(difference, logEnd, isVoteComplete);
    if (logEnd < neededOffset) return Finding.withoutFault(Action.CATCH_UP, neededOffset, Collections.emptyList());
    // The queues are compared only as far as they were built, so those of a stopped dispatcher would pass.
    long dispatcherAt = evidence.dispatchedUpTo();
    if (evidence.isDispatcherStoppedAt(dispatcherAt)) return judgeStoppedDispatcher(dispatcherAt, isVoteComplete);
    return examineQueues(isVoteComplete);
  }

  boolean wasRebuilt(QueueOutline queue) {
    return rebuilt.contains(queue.name);
  }

  void noteRepaired(Finding finding) {
    isLogOfRebuildEqual &= !finding.queues.isEmpty() && finding.queues.stream().anyMatch(this::wasRebuilt);
    rebuilt = finding.queues.stream().map(queue -> queue.name).collect(Collectors.toSet());
  }

  private LogDifference findLogDifference(long faultOffset, long logEnd) throws Exception {
    long dispatchedUpTo = evidence.dispatchedUpTo();
    LogDifference found = null;
    // In a busy set, a block that awaits its vote soon leaves the recent log.
    if (faultOffset != OwnFault.NO_OFFSET) found = evidence.compareLogBefore(Math.min(faultOffset, logEnd));
    // A dispatcher stops at a broken header for good, and a promotion would truncate the log there.
    if (found == null && evidence.hasBrokenHeaderAt(dispatchedUpTo)) found = evidence.compareLogBefore(Math.min(dispatchedUpTo + 1, logEnd));
    return found == null ? evidence.compareLogBefore(logEnd) : found;
  }

  private Finding judgeLog(LogDifference found, long logEnd, boolean isVoteComplete) throws Exception {
    // A difference can begin before the range in which it was found, so the search goes backwards until a whole range is equal.
    LogDifference first = found;
    for (LogDifference earlier = found; earlier != null; earlier = evidence.compareLogBefore(first.recordStart)) first = earlier;
    String detail = "its log differs from the master's after offset " + first.recordStart;
    Finding repair = Finding.truncation(first.recordStart, OwnFault.LOG_DIFFERS, first.blockEnd, detail);
    if (first.obstacle != null) return repair.unless(first.obstacle);
    if (!isVoteComplete) return repair.unless(Obstacle.MASTER_HOLDS_NO_VOTES);
    LogDifference blocked = findBetween(first.recordStart, logEnd, difference -> difference.obstacle != null);
    return repair.unless(blocked == null ? null : blocked.obstacle);
  }

  /** A truncation starts a new dispatcher. */
  private Finding judgeStoppedDispatcher(long offset, boolean isVoteComplete) throws Exception {
    long logEnd = evidence.logEnd();
    LogDifference difference = findBetween(offset, logEnd, any -> true);
    if (difference != null) return judgeLog(difference, logEnd, isVoteComplete);
    Finding repair = Finding.truncation(offset, OwnFault.QUEUES_DIFFER, OwnFault.NO_OFFSET, "it has stopped building its queues at offset " + offset);
    // The master reports no difference where its own block is the wrong one.
    return repair.unless(evidence.damageEndAtMaster() > offset ? Obstacle.MASTER_DAMAGED : null);
  }

  /** Goes backwards, so that the master has seen the damage of its later blocks before it allows an earlier one to be replaced. */
  private LogDifference findBetween(long from, long to, Predicate<LogDifference> isWanted) throws Exception {
    for (long end = to; end > from; end = ComparisonProtocol.startOfRange(end)) {
      LogDifference difference = evidence.compareLogBefore(end);
      if (difference != null && isWanted.test(difference)) return difference;
    }
    return null;
  }

  private Finding examineQueues(boolean isVoteComplete) throws Exception {
    long outlinedAt = evidence.dispatchedUpTo();
    QueueDifferences found = evidence.compareQueues(outlinedAt);
    for (int attempt = 1; attempt < QUEUE_ATTEMPTS && !lackOnlyExpiredEntries(found.ofMaster); attempt++) {
      evidence.pause(QUEUE_ATTEMPT_PAUSE_MS);
      found = evidence.compareQueues(outlinedAt);
    }
    List<QueueOutline> queues = found.ofMaster;
    if (queues.isEmpty()) {
      rebuilt = Collections.emptySet();
      return Finding.withoutFault(Action.JOIN, outlinedAt, queues);
    }
    if (lackOnlyExpiredEntries(queues)) return Finding.withoutFault(Action.TAKE_OVER_ENDS, outlinedAt, queues);

    String others = queues.size() == 1 ? "" : ", and so do " + (queues.size() - 1) + " more queues";
    Finding repair = Finding.rebuild(outlinedAt, queues, OwnFault.QUEUES_DIFFER, "its " + queues.get(0).name + " differs from the master's" + others);
    if (found.obstacle != null) return repair.unless(found.obstacle);
    if (!isVoteComplete && queues.stream().anyMatch(this::wouldBeEmptied)) return repair.unless(Obstacle.MASTER_HOLDS_NO_VOTES);
    return queues.stream().anyMatch(this::wasRebuilt) ? judgeFailedRebuild(queues, outlinedAt, isVoteComplete) : repair;
  }

  /** Either the older log differs, which no usual comparison reads, or the master's queue does not follow from the log. */
  private Finding judgeFailedRebuild(List<QueueOutline> queues, long outlinedAt, boolean isVoteComplete) throws Exception {
    List<QueueOutline> failed = queues.stream().filter(this::wasRebuilt).collect(Collectors.toList());
    if (!isLogOfRebuildEqual) {
      long firstMessage = failed.stream().mapToLong(queue -> queue.firstLogOffset).min().orElse(0);
      long logEnd = evidence.logEnd();
      LogDifference difference = findBetween(Math.max(evidence.logStart(), firstMessage), logEnd, any -> true);
      if (difference != null) return judgeLog(difference, logEnd, isVoteComplete);
      isLogOfRebuildEqual = true;
    }
    String detail = "a rebuild from the same log as the master's has not given it the master's " + failed.get(0).name;
    // The rebuild is repeated, because it helps once the message in question has expired.
    return Finding.rebuild(outlinedAt, queues, OwnFault.MASTER_DISPUTED, detail);
  }

  /** A slave with a new disk builds its queues from the master's log, which no longer has those messages. True for an empty list. */
  private boolean lackOnlyExpiredEntries(List<QueueOutline> ofMaster) {
    long logStart = evidence.logStart();
    return ofMaster.stream().allMatch(queue -> logStart > 0 && queue.lastLogOffset < logStart && evidence.ownOutline(queue.name).endIndex == 0);
  }

  private boolean wouldBeEmptied(QueueOutline ofMaster) {
    return ofMaster.lastLogOffset == UNREADABLE && evidence.ownOutline(ofMaster.name).lastLogOffset >= evidence.logStart();
  }
}
