package pollux.rocketmq.comparison;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.List;
import pollux.rocketmq.support.BrokerLog;
import pollux.rocketmq.support.Clock;

/**
 * What this broker knows to be wrong with its own copy of the messages. The nodes do not elect a broker that reports a
 * fault. The fault is kept in a file of the store, because a restart must not make the broker eligible again.
 */
public final class OwnFault {
  static final String LOG_DIFFERS = "logDiffers";
  static final String QUEUES_DIFFER = "queuesDiffer";
  static final String LOG_DAMAGED = "logDamaged";
  /** A slave differs, and has reason to think that its master has the wrong copy. */
  static final String MASTER_DISPUTED = "masterDisputed";
  static final long NO_OFFSET = -1;
  private static final String FILE_NAME = "polluxFault";

  public static final class Fault {
    public final String code;
    /** The end of the faulty part of the log, or {@link #NO_OFFSET}. That part may be too old for the usual comparison. */
    final long logOffset;
    public final String detail;
    final long sinceMs;

    private Fault(String code, long logOffset, String detail, long sinceMs) {
      this.code = code;
      this.logOffset = logOffset;
      this.detail = detail;
      this.sinceMs = sinceMs;
    }
  }

  private final Path file;
  private volatile Fault current;

  public OwnFault(Path storeFolder) {
    file = storeFolder.resolve(FILE_NAME);
    if (!Files.exists(file)) return;
    long nowMs = Clock.monotonicMs();
    try {
      List<String> lines = Files.readAllLines(file, StandardCharsets.UTF_8);
      current = new Fault(lines.get(0), Long.parseLong(lines.get(1)), lines.get(2), nowMs);
    } catch (IOException | RuntimeException unreadable) {
      current = new Fault(LOG_DIFFERS, NO_OFFSET, "its copy differed from the master's before its restart", nowMs);
    }
  }

  /** Null if the broker knows of no fault. */
  public Fault current() {
    return current;
  }

  synchronized void set(String code, long logOffset, String detail) {
    Fault known = current;
    if (known != null && known.detail.equals(detail)) return;
    current = new Fault(code, logOffset, detail, known == null ? Clock.monotonicMs() : known.sinceMs);
    BrokerLog.LOG.warn("pollux: this broker must not be elected, because {}.", detail);
    try {
      List<String> lines = Arrays.asList(code, String.valueOf(logOffset), detail);
      Files.write(file, lines, StandardOpenOption.CREATE, StandardOpenOption.TRUNCATE_EXISTING, StandardOpenOption.SYNC);
    } catch (IOException failure) {
      BrokerLog.LOG.error("pollux: {} cannot be written, so the broker forgets that fault if it restarts.", file, failure);
    }
  }

  public synchronized void clear() {
    if (current == null) return;
    current = null;
    BrokerLog.LOG.info("pollux: this broker no longer reports a fault of its copy.");
    try {
      Files.deleteIfExists(file);
    } catch (IOException failure) {
      BrokerLog.LOG.error("pollux: {} cannot be deleted, so the broker reports that fault again if it restarts.", file, failure);
    }
  }
}
