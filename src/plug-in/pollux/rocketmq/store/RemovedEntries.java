package pollux.rocketmq.store;

import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.function.BooleanSupplier;

/** Writes the entries of consume queues into {@link RemovedBytes} before a rebuild clears them. Text suits queues in files and in RocksDB alike. */
public final class RemovedEntries {
  private final ConsumeQueues queues;
  private final RemovedBytes removed;

  RemovedEntries(ConsumeQueues queues, RemovedBytes removed) {
    this.queues = queues;
    this.removed = removed;
  }

  /** A change of role waits for this thread, so it can cancel the write. The caller must then leave the queues as they are. */
  public void keep(List<QueueOutline> rebuilt, BooleanSupplier isCancelled) {
    long bytes = 0;
    for (QueueOutline outline : rebuilt) {
      QueueEntries entries = queues.entriesOf(outline.name);
      long longestLine = lineOf(outline.name, entries.endIndex(), Long.MAX_VALUE).length;
      bytes += longestLine * Math.max(0, entries.endIndex() - entries.firstIndex());
    }
    if (bytes == 0) return;
    long room = Math.min(bytes, removed.room());
    String what = "the entries of " + rebuilt.size() + " queues" + (room < bytes ? " (the file ends after " + room + " bytes)" : "");
    removed.keep(RemovedBytes.Kind.QUEUES, "entries.txt", room, what, file -> {
      OutputStream buffered = new BufferedOutputStream(file);
      write(rebuilt, room, buffered, isCancelled);
      buffered.flush();
    });
  }

  private void write(List<QueueOutline> rebuilt, long room, OutputStream file, BooleanSupplier isCancelled) throws IOException {
    long written = 0;
    for (QueueOutline outline : rebuilt) {
      QueueEntries entries = queues.entriesOf(outline.name);
      long end = entries.endIndex();
      for (long index = entries.firstIndex(); index < end; index++) {
        byte[] line = lineOf(outline.name, index, entries.logOffsetAt(index));
        written += line.length;
        if (written > room || isCancelled.getAsBoolean()) return;
        file.write(line);
      }
    }
  }

  private static byte[] lineOf(QueueName queue, long index, long logOffset) {
    return (queue.topic + " " + queue.id + " " + index + " " + logOffset + "\n").getBytes(StandardCharsets.UTF_8);
  }
}
