package pollux.rocketmq.store;

import java.io.EOFException;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.util.Map;
import java.util.TreeMap;
import org.apache.rocketmq.common.UtilAll;
import org.apache.rocketmq.store.DefaultMessageStore;
import org.apache.rocketmq.store.logfile.MappedFile;
import pollux.rocketmq.support.BrokerLog;

/**
 * Holds some files of the commit log open, to copy a part of them into {@link RemovedBytes}. An open file can still be read after
 * RocketMQ has deleted it. That matters in a handshake, where RocketMQ truncates the log without telling the plug-in the offset first.
 */
final class OpenLogFiles implements AutoCloseable {
  static final int MAX_FILES = 16;

  /** By the offset of the log at which each file begins. */
  private final Map<Long, FileChannel> files = new TreeMap<>();
  private final int fileBytes;

  /** Opens the file that contains this offset, and the following ones. */
  OpenLogFiles(DefaultMessageStore store, long from) {
    fileBytes = store.getMessageStoreConfig().getMappedFileSizeCommitLog();
    for (MappedFile file : store.getCommitLog().getMappedFileQueue().getMappedFiles()) {
      if (file.getFileFromOffset() + fileBytes <= from || files.size() == MAX_FILES) continue;
      try {
        files.put(file.getFileFromOffset(), FileChannel.open(file.getFile().toPath()));
      } catch (IOException failure) {
        // The file may have just expired. If its bytes are needed, keep() reports their loss.
      }
    }
  }

  static OpenLogFiles newestOf(DefaultMessageStore store) {
    long fileBytes = store.getMessageStoreConfig().getMappedFileSizeCommitLog();
    return new OpenLogFiles(store, store.getMaxPhyOffset() - (MAX_FILES - 1) * fileBytes);
  }

  /** Writes one file for each file of the log, because RocketMQ's tools stop reading at the padding that ends such a file. */
  void keep(long from, long to, RemovedBytes removed, RemovedBytes.Kind kind) {
    long room = removed.room();
    long keptBytes = 0;
    for (Map.Entry<Long, FileChannel> file : files.entrySet()) {
      long fileStart = file.getKey();
      long start = Math.max(from, fileStart);
      long bytes = Math.min(Math.min(to, fileStart + fileBytes) - start, room - keptBytes);
      if (bytes <= 0) continue;
      String what = bytes + " bytes of its log from offset " + start + " on";
      removed.keep(kind, UtilAll.offset2FileName(start), bytes, what, out -> copy(file.getValue(), start - fileStart, bytes, out.getChannel()));
      keptBytes += bytes;
    }
    if (keptBytes < to - from) {
      BrokerLog.LOG.warn("pollux: this broker removes its log from offset {} to {}, and has kept only {} of those bytes.", from, to, keptBytes);
    }
  }

  @Override
  public void close() {
    for (FileChannel file : files.values()) {
      try {
        file.close();
      } catch (IOException failure) {
        // The file was only read, so nothing is lost.
      }
    }
  }

  private static void copy(FileChannel source, long position, long bytes, FileChannel target) throws IOException {
    for (long copied = 0; copied < bytes; ) {
      long step = source.transferTo(position + copied, bytes - copied, target);
      if (step <= 0) throw new EOFException("the log's file is too short");
      copied += step;
    }
  }
}
