package pollux.rocketmq.membership;

import java.util.Collections;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import org.apache.rocketmq.remoting.protocol.body.SyncStateSet;
import org.apache.rocketmq.store.CommitLog.GroupCommitRequest;
import org.apache.rocketmq.store.MessageStore;
import org.apache.rocketmq.store.PutMessageStatus;
import pollux.rocketmq.store.WriteCheck;
import pollux.rocketmq.support.BrokerLog;
import pollux.rocketmq.support.Clock;

/** One epoch in which this broker is the master. It passes each event to the membership, and then answers the sends. */
public final class MasterEpoch {
  /** Consumers' requests can wait this long for a node to say whether the epoch is unclean. */
  private static final long NODES_ANSWER_WITHIN_MS = 2_000;

  public final int number;
  final long brokerId;
  /** The end of the log when the epoch began. */
  public final long startOffset;
  public final Membership membership;
  public final WriteCheck writeCheck;
  /** Completes once a node has said whether the epoch is unclean, or has failed to say that in time. */
  public final CompletableFuture<Void> cleanlinessKnown = new CompletableFuture<>();
  private final long beganMs = Clock.monotonicMs();
  private volatile boolean isUnclean;
  private final MessageStore store;
  private final WaitingSends sends = new WaitingSends();
  /** By slave: the answers that wait until that slave has the log. */
  private final Map<Long, WaitingSends> answersToSlaves = new ConcurrentHashMap<>();

  public MasterEpoch(int number, long brokerId, MessageStore store, WriteCheck writeCheck, BooleanSupplier lacksMembers) {
    this.number = number;
    this.brokerId = brokerId;
    this.store = store;
    startOffset = store.getMaxPhyOffset();
    this.writeCheck = writeCheck;
    LongSupplier logEnd = () -> writeCheck.writtenUpTo(store.getMaxPhyOffset());
    membership = new Membership(brokerId, logEnd, store::setConfirmOffset, lacksMembers);
  }

  public long ageMs() {
    return Clock.monotonicMs() - beganMs;
  }

  /** Whether the master's log may lack messages that consumers have read, as after an unsafe election or a recovery. */
  public boolean isUnclean() {
    return isUnclean;
  }

  public void setUnclean(boolean isUnclean) {
    this.isUnclean = isUnclean;
    cleanlinessKnown.complete(null);
  }

  public void commit(SyncStateSet set) {
    if (!membership.commit(set.getSyncStateSet(), set.getSyncStateSetEpoch(), Clock.monotonicMs())) return;
    answerSends();
    BrokerLog.LOG.info("pollux: in master epoch {}, the controller has committed {}.", number, set);
  }

  /**
   * Returns the change of the sync state set to propose, or null. A hole in the log breaks the slaves' connections. But the slaves
   * have everything that was confirmed, so they stay members, and can replace this master.
   */
  public Membership.Proposal propose(boolean dropsFirst) {
    return writeCheck.findsHole() ? null : membership.propose(dropsFirst);
  }

  /**
   * If this set has one member, the store shows its whole log to consumers, and reports it to the nodes as confirmed. So the set
   * includes the joining slaves, and is empty if the log has a hole.
   */
  public Set<Long> localSyncStateSet() {
    Set<Long> awaited = membership.awaited();
    return awaited.size() == 1 && writeCheck.findsHole() ? Collections.emptySet() : awaited;
  }

  public void await(GroupCommitRequest send) {
    sends.add(send);
    membership.appended(writeCheck.writtenUpTo(send.getNextOffset()));
    answerSends();
  }

  /** Waits like a send, for everything that has been stored so far. */
  public CompletableFuture<PutMessageStatus> awaitWholeLog() {
    GroupCommitRequest request = requestForWholeLog();
    await(request);
    return request.future();
  }

  /** Like {@link #awaitWholeLog}, but this slave's own copy is enough. So a stalled member does not hold up its replacement. */
  public CompletableFuture<PutMessageStatus> awaitWholeLogAt(long slaveId) {
    GroupCommitRequest request = requestForWholeLog();
    answersToSlaves.computeIfAbsent(slaveId, unused -> new WaitingSends()).add(request);
    membership.appended(writeCheck.writtenUpTo(request.getNextOffset()));
    answerSlave(slaveId);
    return request.future();
  }

  private GroupCommitRequest requestForWholeLog() {
    long end = store.getCommitLog().getMappedFileQueue().getMaxWrotePosition();
    store.getHaService().getWaitNotifyObject().wakeupAll();
    return new GroupCommitRequest(end, store.getMessageStoreConfig().getSlaveTimeout());
  }

  public void acknowledged(long slaveId, long offset, Membership.Fitness fitness) {
    membership.acknowledged(slaveId, offset, fitness, Clock.monotonicMs());
    answerSends();
    answerSlave(slaveId);
  }

  public void disconnected(long slaveId) {
    membership.disconnected(slaveId);
    answerSends();
  }

  public void checkTimeouts() {
    membership.checkLag(Clock.monotonicMs(), store.getMessageStoreConfig().getHaMaxTimeSlaveNotCatchup());
    answerSends();
    answersToSlaves.keySet().forEach(this::answerSlave);
    if (ageMs() > NODES_ANSWER_WITHIN_MS) cleanlinessKnown.complete(null);
  }

  public void end() {
    membership.end();
    sends.end();
    answerSends();
    answersToSlaves.values().forEach(WaitingSends::end);
    answersToSlaves.keySet().forEach(this::answerSlave);
    cleanlinessKnown.complete(null);
  }

  private void answerSlave(long slaveId) {
    WaitingSends waiting = answersToSlaves.get(slaveId);
    if (waiting != null) waiting.answer(membership.confirmedOrCopiedBy(slaveId));
  }

  private void answerSends() {
    sends.answer(membership.confirmOffset());
  }
}
