package pollux.rocketmq.timers;

import java.util.NavigableSet;
import java.util.TreeSet;
import java.util.function.LongPredicate;

/**
 * Follows the read time through the wheel, and remembers the slots behind it that are not settled. A slot is settled if none of
 * its timers depends on this slot for its roll any more. This class does no I/O, and is used by one thread.
 */
final class PassedSlots {
  private final long slotMs;
  /** No master files a roll further ahead, so no older slot matters. This also limits the number of unsettled slots. */
  private final long lookBackMs;
  private final NavigableSet<Long> unsettled = new TreeSet<>();
  /** The first slot that has not been examined. */
  private long nextMs;

  PassedSlots(long slotMs, long lookBackMs, long settledBeforeMs) {
    this.slotMs = slotMs;
    this.lookBackMs = lookBackMs;
    nextMs = settledBeforeMs;
  }

  /** Examines one more slot. Returns false if all slots before the read time have been examined. */
  boolean examineNext(long readTimeMs, LongPredicate isSettled) {
    long oldestMs = readTimeMs - lookBackMs;
    while (!unsettled.isEmpty() && unsettled.first() < oldestMs) unsettled.pollFirst();
    long examinedMs = Math.max(nextMs, oldestMs) / slotMs * slotMs;
    if (examinedMs >= readTimeMs) return false;
    if (!isSettled.test(examinedMs)) unsettled.add(examinedMs);
    nextMs = examinedMs + slotMs;
    return true;
  }

  /** Examines the unsettled slots from the oldest on, until one stays unsettled. Returns whether all are settled now. */
  boolean examineAgain(LongPredicate isSettled) {
    while (!unsettled.isEmpty() && isSettled.test(unsettled.first())) unsettled.pollFirst();
    return unsettled.isEmpty();
  }

  /** All slots before this time are settled. */
  long settledBeforeMs() {
    return unsettled.isEmpty() ? nextMs : unsettled.first();
  }

  void forgetAll() {
    unsettled.clear();
    nextMs = 0;
  }
}
