package pollux.rocketmq.comparison;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import pollux.rocketmq.comparison.Finding.Action;
import pollux.rocketmq.peers.MasterClient;
import pollux.rocketmq.peers.SlaveLoop;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.store.BrokerStore;
import pollux.rocketmq.store.QueueName;
import pollux.rocketmq.store.QueueOutline;
import pollux.rocketmq.store.QueueRebuild;
import pollux.rocketmq.support.BrokerLog;
import pollux.rocketmq.support.Clock;
import pollux.rocketmq.transfer.GuardedHAClient;

/**
 * Compares a slave's recent log and its consume queues with its master's, on each new connection and then periodically.
 * Equal offsets do not show that two brokers would deliver the same messages. In between, it answers the master's votes.
 *
 * <p>A slave that differs reports that as its {@link OwnFault}, and repairs itself as {@link Diagnosis} decides. Only a later
 * comparison clears the fault.
 */
public final class SlaveComparison extends SlaveLoop {
  /** The pause between two comparisons, for each page of queues. So more queues do not mean more traffic each second. */
  private static final long PERIOD_MS = 10_000;
  /** The pause between two comparisons while a fault stands, and between two requests for open votes. */
  private static final long SHORT_PERIOD_MS = 2_000;
  private static final long POLL_MS = 50;
  /** While a repair has to wait, the pause is at least this many times as long as the comparison took, which can read much of the log. */
  private static final long PAUSE_FACTOR = 4;
  /** The pause after a repair doubles while the repairs do not help, because each can read the whole log. */
  private static final long FIRST_PAUSE_AFTER_REPAIR_MS = 250;
  private static final long LONGEST_PAUSE_AFTER_REPAIR_MS = 60_000;
  /** A member's repair begins only when several heartbeats have told the nodes not to elect it, because a repair removes data. */
  private static final long ANNOUNCEMENT_MS = 5_000;
  /** The time that RocksDB gets to write the entry of the last dispatched message. */
  private static final long QUEUED_WITHIN_MS = 300;
  /** The dispatcher may be in the middle of a message when it is held. */
  private static final long DISPATCHER_RESTS_AFTER_MS = 200;
  /** A dispatcher that takes this long for one message counts as stopped. */
  private static final long DISPATCH_WITHIN_MS = 10_000;
  private static final long DISPATCH_POLL_MS = 5;

  private final ComparisonClient master;
  private final BrokerStore store;
  private final GuardedHAClient client;
  private final OwnFault fault;
  /** Whether the set has no other slave with the plug-in. */
  private final BooleanSupplier isOnlySlave;
  /** Whether the slave has its master's offsets, topics, groups and ACL users. */
  private final BooleanSupplier hasCopiedTables;
  private final Diagnosis diagnosis = new Diagnosis(new StoreEvidence());
  private long comparedConnection = -1;
  private long dueAtMs;
  private long votesDueAtMs;
  private long pauseAfterRepairMs = FIRST_PAUSE_AFTER_REPAIR_MS;
  /** The next comparison is also due when the log reaches this offset. */
  private long dueAtOffset = Long.MAX_VALUE;

  public SlaveComparison(MasterClient master, BrokerStore store, GuardedHAClient client, OwnFault fault, BooleanSupplier isOnlySlave,
      BooleanSupplier hasCopiedTables) {
    super("pollux-comparer", "compare its copy with that of " + master.address, SHORT_PERIOD_MS / 2);
    this.master = new ComparisonClient(master, store);
    this.store = store;
    this.client = client;
    this.fault = fault;
    this.isOnlySlave = isOnlySlave;
    this.hasCopiedTables = hasCopiedTables;
  }

  @Override
  protected void step() throws Exception {
    long connection = client.connectionNumber();
    if (connection >= 0 && store.isUnwritable()) client.disconnect();
    long nowMs = Clock.monotonicMs();
    boolean isDue = connection != comparedConnection || nowMs >= dueAtMs || store.log.end() >= dueAtOffset;
    // A verdict lets the slave join, so it waits for those tables too. A successor without them would skip messages.
    if (connection < 0 || (!isDue && nowMs < votesDueAtMs) || !hasCopiedTables.getAsBoolean()) {
      pause(POLL_MS);
      return;
    }
    RemotingCommand begun = master.begin();
    master.castBallots(begun);
    if (isDue || ComparisonProtocol.isSet(begun, ComparisonProtocol.WANTS_QUEUES)) {
      dueAtOffset = Long.MAX_VALUE;
      long pauseMs = compare(connection, begun);
      comparedConnection = connection;
      dueAtMs = Clock.monotonicMs() + pauseMs;
    }
    votesDueAtMs = Clock.monotonicMs() + SHORT_PERIOD_MS;
  }

  /** Returns the pause until the next comparison. */
  private long compare(long connection, RemotingCommand begun) throws Exception {
    long beganMs = Clock.monotonicMs();
    OwnFault.Fault known = fault.current();
    boolean isVoteComplete = ComparisonProtocol.isSet(begun, ComparisonProtocol.VOTES) || isOnlySlave.getAsBoolean();
    long neededOffset = Processors.numberOf(begun, ComparisonProtocol.NEEDED_OFFSET);
    Finding finding = diagnosis.examine(neededOffset, known == null ? OwnFault.NO_OFFSET : known.logOffset, isVoteComplete);
    switch (finding.action) {
      case CATCH_UP:
        dueAtOffset = finding.offset;
        return PERIOD_MS;
      case TAKE_OVER_ENDS:
        report(BrokerLog.LOG::info, "takes over the ends of " + finding.queues.size() + " queues whose messages have all expired.");
        repair(finding);
        return 0;
      case JOIN:
        changeFault(connection, fault::clear);
        store.queuesEqualUpTo = finding.offset;
        pauseAfterRepairMs = FIRST_PAUSE_AFTER_REPAIR_MS;
        master.sendVerdict(begun, true);
        report(BrokerLog.LOG::info, "has the same recent log and the same queues as its master.");
        return PERIOD_MS * master.pagesOfQueues();
      default:
        changeFault(connection, () -> fault.set(finding.faultCode, finding.faultOffset, finding.faultDetail));
        master.sendVerdict(begun, false);
        if (finding.action == Action.KEEP) return Math.max(SHORT_PERIOD_MS, PAUSE_FACTOR * (Clock.monotonicMs() - beganMs));
        if (isAnnounced(begun)) {
          report(BrokerLog.LOG::warn, "repairs itself, because " + finding.faultDetail + ".");
          repair(finding);
        }
        return SHORT_PERIOD_MS;
    }
  }

  /** A handshake can truncate the log, so a result counts only if the slave has kept its connection. */
  private synchronized void changeFault(long connection, Runnable change) {
    if (isStopped() || client.connectionNumber() != connection) throw new IllegalStateException("the connection has changed");
    change.run();
  }

  private boolean isAnnounced(RemotingCommand begun) {
    OwnFault.Fault known = fault.current();
    long waitMs = ComparisonProtocol.isSet(begun, ComparisonProtocol.IS_MEMBER) ? ANNOUNCEMENT_MS : 0;
    return known != null && Clock.monotonicMs() - known.sinceMs >= waitMs;
  }

  private void repair(Finding finding) throws Exception {
    List<QueueOutline> newQueues = finding.queues.stream().filter(queue -> !diagnosis.wasRebuilt(queue)).collect(Collectors.toList());
    boolean hasLastRebuildHelped = finding.action != Action.TRUNCATE && newQueues.size() == finding.queues.size();
    if (hasLastRebuildHelped) pauseAfterRepairMs = FIRST_PAUSE_AFTER_REPAIR_MS;
    CompletableFuture<Void> done = client.schedule(() -> {
      if (isStopped()) return;
      if (finding.action == Action.TRUNCATE) client.truncate(finding.offset);
      else rebuild(finding, newQueues);
    });
    while (!done.isDone() && !isStopped()) {
      client.disconnect();
      pause(POLL_MS);
    }
    diagnosis.noteRepaired(finding);
    pause(pauseAfterRepairMs);
    pauseAfterRepairMs = Math.min(2 * pauseAfterRepairMs, LONGEST_PAUSE_AFTER_REPAIR_MS);
    if (done.isDone()) done.get();
  }

  /** Only the entries of {@code newQueues} are kept, so that repeated rebuilds do not displace the file of the first one. */
  private void rebuild(Finding finding, List<QueueOutline> newQueues) throws InterruptedException {
    store.tail.holdDispatcher();
    Thread.sleep(DISPATCHER_RESTS_AFTER_MS);
    store.removedEntries.keep(newQueues, this::isStopped);
    if (isStopped()) return;
    new QueueRebuild(store.log, store.queues).run(finding.queues, finding.offset, store.dispatchedUpTo(), this::isStopped);
  }

  private final class StoreEvidence implements Diagnosis.Evidence {
    @Override
    public long logStart() {
      return store.log.start();
    }

    @Override
    public long logEnd() {
      return store.log.end();
    }

    @Override
    public long dispatchedUpTo() {
      return store.dispatchedUpTo();
    }

    @Override
    public boolean hasBrokenHeaderAt(long offset) {
      return store.log.hasBrokenHeaderAt(offset);
    }

    @Override
    public boolean isDispatcherStoppedAt(long offset) {
      long deadlineMs = Clock.monotonicMs() + DISPATCH_WITHIN_MS;
      while (store.awaitsDispatchAt(offset)) {
        if (isStopped() || Clock.monotonicMs() >= deadlineMs) return true;
        pause(DISPATCH_POLL_MS);
      }
      return false;
    }

    @Override
    public QueueOutline ownOutline(QueueName name) {
      return QueueOutline.of(name, store.queues.entriesOf(name), Long.MAX_VALUE);
    }

    @Override
    public LogDifference compareLogBefore(long to) throws Exception {
      requireRunning();
      return master.compareLogBefore(to);
    }

    @Override
    public long damageEndAtMaster() {
      return master.damageEndAtMaster();
    }

    @Override
    public QueueDifferences compareQueues(long outlinedAt) throws Exception {
      requireRunning();
      store.lastDispatch.awaitQueued(QUEUED_WITHIN_MS);
      return master.compareQueues(outlinedAt);
    }

    @Override
    public void pause(long ms) {
      SlaveComparison.this.pause(ms);
    }

    private void requireRunning() {
      if (isStopped()) throw new IllegalStateException("the slave no longer follows this master");
    }
  }
}
