package pollux.rocketmq.store;

import java.io.File;
import java.io.FileOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Arrays;
import java.util.function.LongSupplier;
import pollux.rocketmq.support.BrokerLog;

/**
 * The folder in which a broker keeps what a repair or a truncation has removed. Nothing reads these files but an operator.
 *
 * <p>A failure to write a file is logged and stops nothing, because the set may be waiting for this broker.
 */
final class RemovedBytes {
  static final String FOLDER = "polluxRemoved";
  /** Only the beginning of a longer removal is kept. That bounds the time which a slave spends on it before it replicates again. */
  static final long MAX_BYTES_OF_REMOVAL = 64L << 20;
  static final long MAX_BYTES_OF_KIND = 2 * MAX_BYTES_OF_REMOVAL;
  static final int MAX_FILES_OF_KIND = 32;
  static final int MAX_PERCENT_OF_FREE_SPACE = 5;
  private static final DateTimeFormatter TIME = DateTimeFormatter.ofPattern("yyyyMMdd'T'HHmmss.SSS'Z'").withZone(ZoneOffset.UTC);
  private static final String LOG_HINT = "mqadmin dumpCompactionLog -f FILE lists its messages.";

  /** Each kind has its own limits, so that the many small files of one kind never displace those of another. */
  enum Kind {
    /** A part of the log that differed from the master's, and everything after it. */
    REPAIR("repair-", true, LOG_HINT),
    /** The entries of consume queues before their rebuild. */
    QUEUES("queues-", true, "Each line has a topic, a queue's id, a queue offset, and that message's offset in the log."),
    /** The end of the log that a new master does not have. */
    TAIL("tail-", false, LOG_HINT),
    /** The end of the log from a record on that was incomplete or broken. */
    INVALID("invalid-", false, "Its first record is incomplete or broken.");

    final String prefix;
    /** A failover waits for a truncation, so only a repair waits for the disk. */
    final boolean isSynced;
    final String hint;

    Kind(String prefix, boolean isSynced, String hint) {
      this.prefix = prefix;
      this.isSynced = isSynced;
      this.hint = hint;
    }
  }

  interface Content {
    void writeTo(FileOutputStream file) throws IOException;
  }

  private final Path folder;
  private final LongSupplier freeBytes;

  RemovedBytes(Path storeFolder) {
    this(storeFolder, storeFolder.toFile()::getUsableSpace);
  }

  RemovedBytes(Path storeFolder, LongSupplier freeBytes) {
    folder = storeFolder.resolve(FOLDER);
    this.freeBytes = freeBytes;
  }

  /** How many bytes of one removal may be kept now. */
  long room() {
    return Math.min(MAX_BYTES_OF_REMOVAL, freeBytes.getAsLong() / 100 * MAX_PERCENT_OF_FREE_SPACE);
  }

  /**
   * Writes one file, after deleting as many of the kind's oldest files as the limits demand.
   *
   * @param bytes the most that {@code content} writes
   * @param what names the content in the broker's log
   */
  void keep(Kind kind, String nameEnd, long bytes, String what, Content content) {
    Path path = folder.resolve(kind.prefix + TIME.format(Instant.now()) + "-" + nameEnd);
    try {
      Files.createDirectories(folder);
      makeRoom(kind, bytes);
      try (FileOutputStream file = new FileOutputStream(path.toFile())) {
        content.writeTo(file);
        if (kind.isSynced) file.getFD().sync();
      }
      BrokerLog.LOG.warn("pollux: this broker removes {}, and keeps them in {}. {}", what, path, kind.hint);
    } catch (IOException | RuntimeException failure) {
      BrokerLog.LOG.error("pollux: this broker removes {}, and cannot keep them in {}.", what, path, failure);
    }
  }

  private void makeRoom(Kind kind, long addedBytes) throws IOException {
    File[] files = folder.toFile().listFiles(file -> file.getName().startsWith(kind.prefix));
    if (files == null) throw new IOException("the folder cannot be listed");
    // The names begin with the time, so the oldest file comes first.
    Arrays.sort(files);
    long bytes = addedBytes + Arrays.stream(files).mapToLong(File::length).sum();
    for (int oldest = 0; oldest < files.length; oldest++) {
      if (bytes <= MAX_BYTES_OF_KIND && files.length - oldest < MAX_FILES_OF_KIND) return;
      bytes -= files[oldest].length();
      Files.delete(files[oldest].toPath());
    }
  }
}
