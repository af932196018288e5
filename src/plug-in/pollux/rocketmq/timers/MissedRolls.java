package pollux.rocketmq.timers;

import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongPredicate;
import java.util.function.Predicate;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.store.timer.TimerMessageStore;
import pollux.rocketmq.membership.Mastership;
import pollux.rocketmq.support.BrokerLog;
import pollux.rocketmq.support.Clock;

/**
 * Rolls the long timers whose slots have passed while this broker was a slave, unless a master has rolled them.
 *
 * <p>RocketMQ files a distant timer under an earlier slot, and stores it again when that slot is read. That is a roll. Each broker
 * chooses the slot by its own clock at the moment of filing, so a slave's slot can come a day before its master's. If the slave is
 * promoted between the two, nobody rolls the timer.
 *
 * <p>This thread examines each slot soon after the read time has passed it, so a promotion has to read only the unsettled ones.
 * It takes the place of an idle thread of the timer store, which therefore stops it before it frees the wheel's memory.
 */
final class MissedRolls extends TimerMessageStore.TimerDequeueWarmService {
  private static final long PERIOD_MS = 1_000;
  /** This often, the oldest unsettled slots are examined again, and the mark is stored. */
  private static final long MARK_PERIOD_MS = 60_000;
  private static final long REFUSAL_PAUSE_MS = 50;
  private static final long NO_TRUNCATION = Long.MAX_VALUE;

  private final TimerMessageStore timers;
  private final Mastership mastership;
  private final TimerRecords records;
  private final LongTimers longTimers;
  private final SettledMark mark;
  private final PassedSlots slots;
  private final DequeueHold hold;
  /** The lowest end of the log since this thread last looked. */
  private final AtomicLong truncatedAt = new AtomicLong(NO_TRUNCATION);
  private long markDueAtMs = Clock.monotonicMs() + MARK_PERIOD_MS;
  private long rolledCount;

  MissedRolls(TimerMessageStore timers, Mastership mastership, TimerRecords records, LongTimers longTimers, SettledMark mark) {
    timers.super();
    this.timers = timers;
    this.mastership = mastership;
    this.records = records;
    this.longTimers = longTimers;
    this.mark = mark;
    long slotMs = timers.getPrecisionMs();
    slots = new PassedSlots(slotMs, timers.getTimerWheel().slotsTotal * slotMs, mark.settledBeforeMs);
    hold = new DequeueHold(timers);
  }

  /**
   * Called in a promotion, which does not wait. The read time stays where it is until the missed rolls are stored. Otherwise it could
   * pass the time of such a timer, and the next master would take that timer for delivered.
   */
  void makeUpFor() {
    hold.begin();
    wakeup();
  }

  void noteTruncation(long logEnd) {
    truncatedAt.accumulateAndGet(logEnd, Math::min);
    wakeup();
  }

  @Override
  public void run() {
    while (!isStopped()) {
      try {
        step();
      } catch (Throwable failure) {
        BrokerLog.LOG.error("pollux: this broker cannot examine its long timers, and tries again.", failure);
      }
      if (!isStopped()) waitForRunning(PERIOD_MS);
    }
  }

  private void step() {
    // The hold is read first, so that a promotion's own truncation is seen before its rolls.
    long holdNumber = hold.current();
    if (truncatedAt.getAndSet(NO_TRUNCATION) <= mark.newestCopyOffset) {
      slots.forgetAll();
      mark.newestCopyOffset = SettledMark.NO_COPY;
      storeMark();
    }
    if (holdNumber == DequeueHold.NONE) followReadTime();
    else rollMissed(holdNumber);
  }

  private void followReadTime() {
    LongPredicate isSettled = slotMs -> allPendingRolls(slotMs, this::hasCopy);
    while (!isStopped() && hold.current() == DequeueHold.NONE) {
      if (!slots.examineNext(timers.getCommitReadTimeMs(), isSettled)) break;
    }
    if (Clock.monotonicMs() < markDueAtMs) return;
    slots.examineAgain(isSettled);
    storeMark();
  }

  private void rollMissed(long holdNumber) {
    rolledCount = 0;
    LongPredicate settle = slotMs -> allPendingRolls(slotMs, timer -> hasCopy(timer) || roll(timer));
    while (isMaster()) {
      if (!slots.examineNext(timers.getCommitReadTimeMs(), settle) && slots.examineAgain(settle)) break;
    }
    // A stopping broker is still the master, and must not move its read time either.
    if (isStopped()) return;
    hold.end(holdNumber);
    if (rolledCount == 0) return;
    BrokerLog.LOG.info("pollux: this master has stored {} long timers again, because their slots had passed before its promotion.", rolledCount);
    storeMark();
  }

  private boolean isMaster() {
    return !isStopped() && mastership.masterEpoch() != null;
  }

  private boolean allPendingRolls(long slotMs, Predicate<MessageExt> test) {
    return !isStopped() && records.allRolls(slotMs, location -> {
      MessageExt timer = longTimers.pendingAt(location, timers.getCommitReadTimeMs());
      return timer == null || test.test(timer);
    });
  }

  private boolean hasCopy(MessageExt timer) {
    return relyOn(longTimers.findCopy(timer));
  }

  /** Only the end of the mastership limits the attempts, because giving up would lose the timer. */
  private boolean roll(MessageExt timer) {
    while (isMaster()) {
      if (relyOn(longTimers.tryToRoll(timer))) {
        rolledCount++;
        return true;
      }
      waitForRunning(REFUSAL_PAUSE_MS);
    }
    return false;
  }

  /** Returns whether there is a copy. */
  private boolean relyOn(OptionalLong copyOffset) {
    copyOffset.ifPresent(offset -> mark.newestCopyOffset = Math.max(mark.newestCopyOffset, offset));
    return copyOffset.isPresent();
  }

  private void storeMark() {
    mark.settledBeforeMs = slots.settledBeforeMs();
    mark.store();
    markDueAtMs = Clock.monotonicMs() + MARK_PERIOD_MS;
  }
}
