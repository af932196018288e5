package pollux.rocketmq;

import java.util.Locale;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;

/** A token bucket for one share. It follows src/sdk/pacer.ts, with threads that wait in the order of their arrival. */
final class Pacer {
  private static final double SECOND = TimeUnit.SECONDS.toNanos(1);
  private static final long WINDOW_NANOS = TimeUnit.MILLISECONDS.toNanos(400);
  private static final long LONGEST_SLEEP_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
  /** The first messages wait this long for the tier's first answer. */
  private static final long FIRST_WAIT_MS = 500;

  private final CountDownLatch isKnown = new CountDownLatch(1);
  private final ReentrantLock line = new ReentrantLock(true);
  private final double burstSeconds;
  private final Runnable onHeldBack;
  /** The allowed rate in messages a second, or NaN while no limit applies. */
  private volatile double perSecond = Double.NaN;
  private volatile boolean isLimit;
  private double tokens;
  private long filledNanos;
  private long heldBackNanos = System.nanoTime() - (long) SECOND;
  private long windowNanos;
  private long passed;
  private double measured = Double.NaN;

  /** {@code burstSeconds} is the capacity of the bucket, in seconds of its share. */
  Pacer(double burstSeconds, Runnable onHeldBack) {
    this.burstSeconds = burstSeconds;
    this.onHeldBack = onHeldBack;
  }

  /**
   * Takes tokens for the messages, and returns false if there are none within {@code withinNanos}. If the rate only
   * smooths a surge, the caller waits even if {@code waits} is false.
   */
  boolean pass(int messages, long withinNanos, boolean waits) {
    long startNanos = System.nanoTime();
    try {
      if (!isKnown.await(FIRST_WAIT_MS, TimeUnit.MILLISECONDS)) settle();
      if (Double.isNaN(perSecond)) return true;
      if (isLimit && !waits) return tryTake(messages) == 0;
      if (!line.tryLock(withinNanos - (System.nanoTime() - startNanos), TimeUnit.NANOSECONDS)) return false;
      try {
        for (long waitNanos = tryTake(messages); waitNanos > 0; waitNanos = tryTake(messages)) {
          if (System.nanoTime() - startNanos >= withinNanos) return false;
          TimeUnit.NANOSECONDS.sleep(waitNanos);
        }
        return true;
      } finally {
        line.unlock();
      }
    } catch (InterruptedException stopping) {
      Thread.currentThread().interrupt();
      return false;
    }
  }

  /** Returns 0 if the messages have passed, and otherwise the time to wait. */
  synchronized long tryTake(int messages) {
    if (Double.isNaN(perSecond)) return 0;
    long now = fill();
    if (tokens >= 1) {
      tokens -= messages;
      passed += messages;
      return 0;
    }
    if (!isHeldBack()) onHeldBack.run();
    heldBackNanos = now;
    return (long) Math.min(Math.ceil(SECOND * (1 - tokens) / perSecond), LONGEST_SLEEP_NANOS);
  }

  private long fill() {
    long now = System.nanoTime();
    tokens = Math.min(1 + perSecond * burstSeconds, tokens + perSecond * (now - filledNanos) / SECOND);
    filledNanos = now;
    return now;
  }

  synchronized boolean isHeldBack() {
    return System.nanoTime() - heldBackNanos < SECOND;
  }

  synchronized void setShare(double share, boolean isLimit) {
    if (Double.isNaN(perSecond)) {
      tokens = 1;
      filledNanos = System.nanoTime();
      forgetRate();
    } else fill();
    this.perSecond = share;
    this.isLimit = isLimit;
    settle();
  }

  /** Starts a new measurement. Until it has a result, the tier assumes that any rate may be needed. */
  synchronized void forgetRate() {
    windowNanos = System.nanoTime();
    passed = 0;
    measured = Double.NaN;
  }

  double perSecond() {
    return perSecond;
  }

  boolean hasLimit() {
    return isLimit;
  }

  /** Fills the bucket, as if no message had passed for a long time. */
  synchronized void fillUp() {
    tokens = 1 + perSecond * burstSeconds;
  }

  /** Ends the wait for the tier's first answer. */
  void settle() {
    isKnown.countDown();
  }

  /**
   * Called when the tier has stopped answering. A declared limit stays in force, but the smoothing of a surge ends,
   * because nothing would raise its ceiling any more.
   */
  void endSmoothing() {
    if (!isLimit) setShare(Double.NaN, false);
  }

  /**
   * Returns what a request to the tier says about this bucket: the measured rate, whether messages were held back, and
   * the current share.
   */
  synchronized String use() {
    if (Double.isNaN(perSecond)) return "";
    long now = System.nanoTime();
    if (now - windowNanos >= WINDOW_NANOS) {
      measured = passed * SECOND / (now - windowNanos);
      windowNanos = now;
      passed = 0;
    }
    return Double.isNaN(measured) ? "" : String.format(Locale.ROOT, " %.3f %b %.6f", measured, isHeldBack(), perSecond);
  }
}
