package pollux.rocketmq.membership;

import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.BooleanSupplier;
import java.util.function.LongConsumer;
import java.util.function.LongSupplier;

/**
 * A master's sync state set and confirm offset, during one master epoch. It does no I/O, and takes the time as input.
 *
 * <p>Invariant: every broker that the controller may regard as a member has the log up to the confirm offset. So the
 * master waits for the committed members, and also for each slave of a proposal that may still be committed.
 *
 * <p>A slave joins in two steps. The master first begins to wait for it, which holds the confirm offset still, and
 * proposes it once it has reached that offset. Without the first step, a distant slave would never catch up with a busy
 * master that is alone. Only a slave whose copy is known to equal the master's takes the first step.
 */
public final class Membership {
  /** The master begins to wait for a slave that lags by at most this time. Sends can stall for about as long. */
  private static final long JOINING_LAG_MS = 500;

  /** What the comparison of a slave's copy with the master's has shown on the slave's current connection. */
  public enum Fitness {
    /** The copies are equal, or the slave runs without the plug-in. */
    FIT,
    /** No comparison has passed yet. The slave does not join, but a member stays. */
    UNPROVEN,
    /** The copies differ, or the slave's plug-in is too old to compare them. The slave is dropped, and does not join. */
    DIFFERS
  }

  /** A change of the sync state set. The controller commits it only while the set's epoch is {@code baseEpoch}. */
  public static final class Proposal {
    public final Set<Long> members;
    public final int baseEpoch;

    Proposal(Set<Long> members, int baseEpoch) {
      this.members = members;
      this.baseEpoch = baseEpoch;
    }
  }

  private static final class Slave {
    final Probation probation = new Probation();
    long ackOffset = -1;
    /** The end of the master's log at {@code targetAtMs}. The slave's lag is the time that it takes to get there. */
    long targetOffset;
    long targetAtMs;
    /** The slave's connection has closed, the slave lags too much, or its copy differs. */
    boolean hasFailed;
    boolean isJoining;
    /** The slave is in a proposal that is based on the current epoch of the set. */
    boolean isProposed;
  }

  private final long self;
  private final LongSupplier logEnd;
  private final LongConsumer onConfirm;
  /** Whether the master refuses sends until another slave joins. */
  private final BooleanSupplier lacksMembers;
  /** One entry for each broker of the set that was a member or has replicated in this master epoch. */
  private final Map<Long, Slave> slaves = new HashMap<>();
  private int setEpoch = -1;
  private boolean hasEnded;
  private volatile Set<Long> committed = Collections.emptySet();
  private volatile Set<Long> awaited = Collections.emptySet();
  private volatile long confirmOffset;

  /** Takes a membership of no log through the steps of a promotion, so that the JVM has linked their code. */
  public static void rehearse() {
    Membership scratch = new Membership(1, () -> 0, offset -> {}, () -> false);
    scratch.commit(Collections.singleton(1L), 1, 0);
    scratch.acknowledged(2, 0, Fitness.FIT, 0);
    scratch.propose(false);
    scratch.checkLag(0, 0);
    new WaitingSends().answer(0);
  }

  /** Nothing further is confirmed until {@link #commit} has named the members. */
  Membership(long self, LongSupplier logEnd, LongConsumer onConfirm, BooleanSupplier lacksMembers) {
    this.self = self;
    this.logEnd = logEnd;
    this.onConfirm = onConfirm;
    this.lacksMembers = lacksMembers;
    confirmOffset = logEnd.getAsLong();
  }

  public Set<Long> committed() {
    return committed;
  }

  /** The brokers that must have a message before it is confirmed, including the master. */
  public Set<Long> awaited() {
    return awaited;
  }

  public long confirmOffset() {
    return confirmOffset;
  }

  /** The offset up to which the slave has the log, or which is confirmed, whichever is higher. */
  synchronized long confirmedOrCopiedBy(long id) {
    Slave slave = slaves.get(id);
    return slave == null ? confirmOffset : Math.max(confirmOffset, slave.ackOffset);
  }

  /** Adopts a set that the controller has committed in this master epoch. Returns false if it is not newer. */
  synchronized boolean commit(Set<Long> members, int epoch, long nowMs) {
    if (epoch <= setEpoch) return false;
    setEpoch = epoch;
    for (long id : committed) {
      if (id != self && !members.contains(id)) slaves.get(id).probation.dropped(nowMs);
    }
    committed = Collections.unmodifiableSet(new TreeSet<>(members));
    for (long id : members) {
      if (id != self) slaveOf(id, nowMs).isJoining = false;
    }
    for (Slave slave : slaves.values()) slave.isProposed = false;
    updateAwaited();
    return true;
  }

  /** The master has stored a message that ends at this offset. With a transient store pool, the log may end before it. */
  synchronized void appended(long offset) {
    confirmUpTo(offset);
  }

  synchronized void acknowledged(long id, long offset, Fitness fitness, long nowMs) {
    Slave slave = slaveOf(id, nowMs);
    if (offset > slave.ackOffset) slave.probation.copied(nowMs);
    slave.ackOffset = offset;
    long end = logEnd.getAsLong();
    boolean mustLeave = fitness == Fitness.DIFFERS || (fitness == Fitness.UNPROVEN && slave.isJoining);
    if (mustLeave && !slave.hasFailed) fail(slave);
    if (offset >= slave.targetOffset) {
      boolean isClose = offset >= end || nowMs - slave.targetAtMs <= JOINING_LAG_MS;
      setTarget(slave, nowMs);
      if (isClose && !mustLeave) slave.hasFailed = false;
      if (isClose && fitness == Fitness.FIT && !slave.isJoining && !committed.contains(id) && mayJoin(slave, nowMs)) {
        slave.isJoining = true;
        updateAwaited();
      }
    }
    confirmUpTo(end);
  }

  synchronized void disconnected(long id) {
    Slave slave = slaves.get(id);
    if (slave != null) fail(slave);
  }

  /** Finds the slaves that lag by more than {@code maxLagMs}. */
  synchronized void checkLag(long nowMs, long maxLagMs) {
    for (Slave slave : slaves.values()) {
      if (slave.ackOffset >= slave.targetOffset) setTarget(slave, nowMs);
      else if (!slave.hasFailed && nowMs - slave.targetAtMs > maxLagMs) fail(slave);
      slave.probation.lags(nowMs - slave.targetAtMs, nowMs);
    }
    confirmUpTo(logEnd.getAsLong());
  }

  /**
   * Returns the change to send to the controller, or null if none is needed. The change may name the committed members
   * again: that raises the set's epoch, and so withdraws the proposal of a slave that has failed since.
   *
   * @param dropsFirst whether to leave joining slaves out of a change that drops a slave
   */
  synchronized Proposal propose(boolean dropsFirst) {
    if (hasEnded) return null;
    boolean drops = awaitsFailedSlave();
    boolean mayAdd = !(drops && dropsFirst);
    Set<Long> members = new TreeSet<>();
    members.add(self);
    slaves.forEach((id, slave) -> {
      boolean joins = mayAdd && slave.isJoining && slave.ackOffset >= confirmOffset;
      if (joins) slave.isProposed = true;
      if (joins || (committed.contains(id) && !slave.hasFailed)) members.add(id);
    });
    return drops || !members.equals(committed) ? new Proposal(members, setEpoch) : null;
  }

  /** The master epoch is over, so nothing more is confirmed or proposed. */
  synchronized void end() {
    hasEnded = true;
  }

  /** A probation must not prolong an outage that this slave could end. */
  private boolean mayJoin(Slave slave, long nowMs) {
    return slave.probation.isOver(nowMs) || lacksMembers.getAsBoolean() || awaitsFailedSlave();
  }

  private boolean awaitsFailedSlave() {
    return awaited.stream().anyMatch(id -> id != self && slaves.get(id).hasFailed);
  }

  private Slave slaveOf(long id, long nowMs) {
    Slave slave = slaves.get(id);
    if (slave == null) {
      slave = new Slave();
      setTarget(slave, nowMs);
      slaves.put(id, slave);
    }
    return slave;
  }

  private void setTarget(Slave slave, long nowMs) {
    slave.targetOffset = logEnd.getAsLong();
    slave.targetAtMs = nowMs;
  }

  private void fail(Slave slave) {
    slave.hasFailed = true;
    slave.isJoining = false;
    updateAwaited();
  }

  private void updateAwaited() {
    boolean wasAlone = awaited.size() == 1;
    Set<Long> ids = new HashSet<>(committed);
    slaves.forEach((id, slave) -> {
      if (slave.isJoining || slave.isProposed) ids.add(id);
    });
    awaited = Collections.unmodifiableSet(ids);
    // While the master was alone, the store has shown its whole log to consumers without asking for the confirm offset.
    if (wasAlone) raiseConfirmOffset(logEnd.getAsLong());
    else confirmUpTo(logEnd.getAsLong());
  }

  private void confirmUpTo(long ownOffset) {
    if (!awaited.contains(self)) return;
    long offset = ownOffset;
    for (long id : awaited) {
      if (id != self) offset = Math.min(offset, slaves.get(id).ackOffset);
    }
    raiseConfirmOffset(offset);
  }

  private void raiseConfirmOffset(long offset) {
    if (hasEnded) return;
    confirmOffset = Math.max(confirmOffset, offset);
    onConfirm.accept(Math.min(confirmOffset, logEnd.getAsLong()));
  }
}
