package pollux.rocketmq.store;

/**
 * Finds a record that a master has appended, but that its disk has not taken.
 *
 * <p>The commit log is a sparse file in mapped memory. If the disk is full, a write to a new page faults, and the JVM skips
 * that write. It throws an error only later, often on another message's behalf. So the store reports success, and its log has a
 * hole of zeros, at which the next start truncates it. RocketMQ itself notices a full disk only every 10 s.
 */
public final class WriteCheck {
  private final LogReader log;
  private final Runnable onHole;
  private long checkedUpTo;
  private boolean hasHole;

  /** The check begins at the present end of the log. */
  public WriteCheck(LogReader log, Runnable onHole) {
    this.log = log;
    this.onHole = onHole;
    checkedUpTo = log.end();
  }

  /** Returns the offset, or the start of a hole before it. The records behind a hole never count, also when the disk has room again. */
  public synchronized long writtenUpTo(long offset) {
    while (!hasHole && checkedUpTo < offset) {
      long start = Math.max(checkedUpTo, log.start());
      long end = endOfRecordAt(start);
      // With transientStorePoolEnable, the newest records are not in the file yet, and a failed write throws at once.
      if (end == LogReader.MISSING) return offset;
      hasHole = end == LogReader.UNWRITTEN;
      checkedUpTo = hasHole ? start : end;
      if (hasHole) onHole.run();
    }
    return hasHole ? Math.min(offset, checkedUpTo) : offset;
  }

  /** On some file systems, the read of a page that the disk has not taken faults too. */
  private long endOfRecordAt(long start) {
    try {
      return log.endOfWrittenRecordAt(start);
    } catch (InternalError fault) {
      return LogReader.UNWRITTEN;
    }
  }

  /** Checks the log up to its present end. */
  public boolean findsHole() {
    long end = log.end();
    return writtenUpTo(end) < end;
  }
}
