package pollux.rocketmq.comparison;

import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import pollux.rocketmq.comparison.ComparisonClient.LogDifference;
import pollux.rocketmq.peers.MasterClient;
import pollux.rocketmq.peers.SlaveLoop;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.store.BrokerStore;
import pollux.rocketmq.store.QueueOutline;
import pollux.rocketmq.store.QueueRebuild;
import pollux.rocketmq.support.BrokerLog;
import pollux.rocketmq.support.Clock;
import pollux.rocketmq.transfer.GuardedHAClient;

/**
 * Compares a slave's recent log and its consume queues with its master's, on each new connection and then periodically.
 * Equal offsets do not show that two brokers would deliver the same messages.
 *
 * <p>A slave that differs reports that as its {@link OwnFault}, and repairs itself. Only a later comparison clears the fault.
 */
public final class SlaveComparison extends SlaveLoop {
  /** The pause between two comparisons, for each page of queues. So more queues do not mean more traffic each second. */
  private static final long PERIOD_MS = 10_000;
  /** While a fault stands, or the slave has not caught up. */
  private static final long SHORT_PERIOD_MS = 2_000;
  private static final long POLL_MS = 50;
  /** The pause after a repair doubles while the repairs do not help, because each can read the whole log. */
  private static final long FIRST_PAUSE_AFTER_REPAIR_MS = 250;
  private static final long LONGEST_PAUSE_AFTER_REPAIR_MS = 60_000;
  /** A member's repair begins only when several heartbeats have told the nodes not to elect it, because a repair removes data. */
  private static final long ANNOUNCEMENT_MS = 5_000;
  /** Within this time, the other slave has compared its log too. */
  private static final long WITNESS_MS = PERIOD_MS + SHORT_PERIOD_MS;
  /** A queue has to differ this many times in a row. The deletion of a topic does not reach two brokers at the same moment. */
  private static final int QUEUE_ATTEMPTS = 3;
  private static final long QUEUE_ATTEMPT_PAUSE_MS = 300;
  /** The dispatcher may be in the middle of a message when it is held. */
  private static final long DISPATCHER_RESTS_AFTER_MS = 200;
  /** A dispatcher that takes this long for one message counts as stopped. */
  private static final long DISPATCH_WITHIN_MS = 10_000;
  private static final long DISPATCH_POLL_MS = 5;

  private final ComparisonClient master;
  private final BrokerStore store;
  private final GuardedHAClient client;
  private final OwnFault fault;
  /** Whether the slave has its master's offsets, topics and groups. */
  private final BooleanSupplier hasCopiedTables;
  private long comparedConnection = -1;
  private long dueAtMs;
  private long pauseAfterRepairMs = FIRST_PAUSE_AFTER_REPAIR_MS;
  /** The next comparison is also due when the log reaches this offset. */
  private long dueAtOffset = Long.MAX_VALUE;

  public SlaveComparison(MasterClient master, BrokerStore store, GuardedHAClient client, OwnFault fault, BooleanSupplier hasCopiedTables) {
    super("pollux-comparer", "compare its copy with that of " + master.address, SHORT_PERIOD_MS / 2);
    this.master = new ComparisonClient(master, store);
    this.store = store;
    this.client = client;
    this.fault = fault;
    this.hasCopiedTables = hasCopiedTables;
  }

  @Override
  protected void step() throws Exception {
    long connection = client.connectionNumber();
    if (connection >= 0 && store.isUnwritable()) client.disconnect();
    boolean isNew = connection != comparedConnection;
    boolean isDue = isNew || Clock.monotonicMs() >= dueAtMs || store.log.end() >= dueAtOffset;
    // A verdict lets the slave join, so it waits for those tables too. A successor without them would skip messages.
    if (connection < 0 || !isDue || !hasCopiedTables.getAsBoolean()) {
      pause(POLL_MS);
      return;
    }
    dueAtOffset = Long.MAX_VALUE;
    long pauseMs = compare(connection);
    comparedConnection = connection;
    dueAtMs = Clock.monotonicMs() + pauseMs;
  }

  /** Returns the pause until the next comparison. */
  private long compare(long connection) throws Exception {
    RemotingCommand begun = master.begin();
    long logEnd = store.log.end();
    LogDifference difference = findFirstLogDifference(logEnd);
    if (difference != null) {
      String detail = "its log differs from the master's after offset " + difference.recordStart;
      if (!difference.mayCopy) detail += ", and the master's own log is damaged";
      announce(connection, begun, OwnFault.LOG_DIFFERS, difference.blockEnd, detail);
      long waitMs = difference.awaitsWitness ? WITNESS_MS : announcementMs(begun);
      if (difference.mayCopy) repairFault(waitMs, () -> client.truncate(difference.recordStart));
      return SHORT_PERIOD_MS;
    }

    long neededOffset = Processors.numberOf(begun, ComparisonProtocol.NEEDED_OFFSET);
    if (logEnd < neededOffset) {
      dueAtOffset = neededOffset;
      return PERIOD_MS;
    }
    // The queues are compared only as far as they were built, so those of a stopped dispatcher would pass.
    long dispatcherAt = store.dispatchedUpTo();
    if (isDispatcherStoppedAt(dispatcherAt)) {
      announce(connection, begun, OwnFault.QUEUES_DIFFER, OwnFault.NO_OFFSET, "it has stopped building its queues at offset " + dispatcherAt);
      // A truncation starts a new dispatcher.
      repairFault(announcementMs(begun), () -> client.truncate(dispatcherAt));
      return SHORT_PERIOD_MS;
    }

    long outlinedAt = store.dispatchedUpTo();
    List<QueueOutline> queues = findQueueDifferences(outlinedAt);
    if (!queues.isEmpty() && queues.stream().allMatch(this::lacksOnlyExpiredEntries)) {
      report(BrokerLog.LOG::info, "takes over the ends of " + queues.size() + " queues whose messages have all expired.");
      repair(() -> rebuild(queues, outlinedAt));
      return 0;
    }
    if (!queues.isEmpty()) {
      String others = queues.size() == 1 ? "" : ", and so do " + (queues.size() - 1) + " more queues";
      announce(connection, begun, OwnFault.QUEUES_DIFFER, OwnFault.NO_OFFSET, "its " + queues.get(0).name + " differs from the master's" + others);
      repairFault(announcementMs(begun), () -> rebuild(queues, outlinedAt));
      return SHORT_PERIOD_MS;
    }

    changeFault(connection, fault::clear);
    store.queuesEqualUpTo = outlinedAt;
    pauseAfterRepairMs = FIRST_PAUSE_AFTER_REPAIR_MS;
    master.sendVerdict(begun, true);
    report(BrokerLog.LOG::info, "has the same recent log and the same queues as its master.");
    return PERIOD_MS * master.pagesOfQueues();
  }

  /** A difference can begin before the recent log, so the search goes backwards until a whole range is equal. */
  private LogDifference findFirstLogDifference(long logEnd) throws Exception {
    OwnFault.Fault known = fault.current();
    long dispatchedUpTo = store.dispatchedUpTo();
    LogDifference found = null;
    if (known != null && known.logOffset != OwnFault.NO_OFFSET) found = master.compareLogBefore(Math.min(known.logOffset, logEnd));
    // A dispatcher stops at a broken header for good, and a promotion would truncate the log there.
    if (found == null && store.log.hasBrokenHeaderAt(dispatchedUpTo)) found = master.compareLogBefore(Math.min(dispatchedUpTo + 1, logEnd));
    if (found == null) found = master.compareLogBefore(logEnd);
    LogDifference first = null;
    while (found != null) {
      first = found;
      found = master.compareLogBefore(first.recordStart);
    }
    return first;
  }

  private boolean isDispatcherStoppedAt(long offset) {
    long deadlineMs = Clock.monotonicMs() + DISPATCH_WITHIN_MS;
    while (store.awaitsDispatchAt(offset)) {
      if (isStopped() || Clock.monotonicMs() >= deadlineMs) return true;
      pause(DISPATCH_POLL_MS);
    }
    return false;
  }

  private List<QueueOutline> findQueueDifferences(long outlinedAt) throws Exception {
    for (int attempt = 1; !isStopped(); attempt++) {
      store.lastDispatch.awaitQueued(QUEUE_ATTEMPT_PAUSE_MS);
      List<QueueOutline> differing = master.compareQueues(outlinedAt);
      if (differing.isEmpty() || attempt == QUEUE_ATTEMPTS) return differing;
      pause(QUEUE_ATTEMPT_PAUSE_MS);
    }
    return Collections.emptyList();
  }

  private void announce(long connection, RemotingCommand begun, String code, long logOffset, String detail) throws Exception {
    changeFault(connection, () -> fault.set(code, logOffset, detail));
    master.sendVerdict(begun, false);
  }

  /** A handshake can truncate the log, so a result counts only if the slave has kept its connection. */
  private synchronized void changeFault(long connection, Runnable change) {
    if (isStopped() || client.connectionNumber() != connection) throw new IllegalStateException("the connection has changed");
    change.run();
  }

  /** That is no fault. A slave with a new disk builds its queues from the master's log, which no longer has those messages. */
  private boolean lacksOnlyExpiredEntries(QueueOutline ofMaster) {
    return ofMaster.lastLogOffset < store.log.start() && store.log.start() > 0 && store.queues.entriesOf(ofMaster.name).endIndex() == 0;
  }

  private static long announcementMs(RemotingCommand begun) {
    return Boolean.parseBoolean(Processors.fieldOf(begun, ComparisonProtocol.IS_MEMBER)) ? ANNOUNCEMENT_MS : 0;
  }

  /** Does nothing while the fault is newer than {@code waitMs}. The next comparison finds the difference again. */
  private void repairFault(long waitMs, GuardedHAClient.Repair repair) throws Exception {
    OwnFault.Fault known = fault.current();
    if (known == null || Clock.monotonicMs() - known.sinceMs < waitMs) return;
    report(BrokerLog.LOG::warn, "repairs itself, because " + known.detail + ".");
    repair(repair);
  }

  private void repair(GuardedHAClient.Repair repair) throws Exception {
    CompletableFuture<Void> done = client.schedule(() -> {
      if (!isStopped()) repair.run();
    });
    while (!done.isDone() && !isStopped()) {
      client.disconnect();
      pause(POLL_MS);
    }
    pause(pauseAfterRepairMs);
    pauseAfterRepairMs = Math.min(2 * pauseAfterRepairMs, LONGEST_PAUSE_AFTER_REPAIR_MS);
    if (done.isDone()) done.get();
  }

  private void rebuild(List<QueueOutline> ofMaster, long outlinedAt) throws InterruptedException {
    store.tail.holdDispatcher();
    Thread.sleep(DISPATCHER_RESTS_AFTER_MS);
    new QueueRebuild(store.log, store.queues).run(ofMaster, outlinedAt, store.dispatchedUpTo(), this::isStopped);
  }
}
