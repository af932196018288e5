package pollux.rocketmq.store;

import static pollux.rocketmq.store.LogReader.HEADER_BYTES;

import java.io.File;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.MappedByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.OptionalLong;
import java.util.stream.Stream;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.common.UtilAll;
import org.apache.rocketmq.common.message.MessageDecoder;
import org.apache.rocketmq.store.DefaultMessageStore;
import org.apache.rocketmq.store.StoreCheckpoint;
import org.apache.rocketmq.store.config.MessageStoreConfig;
import org.apache.rocketmq.store.config.StorePathConfigHelper;

/**
 * Gives a loading store a confirm offset from which it can parse its log. From 5.2 on, a store whose queues are files parses the
 * log from that offset on. If the parser fails, the broker does not start. The parser can fail in two cases.
 *
 * <p>Replication copies bytes, so the offset can lie inside a message, or inside the padding at the end of a file. This class moves
 * such an offset back to the start of its record. Every confirmed message stays confirmed.
 *
 * <p>An unconfirmed message of a topic with more than 127 characters, as a POP retry topic can have, has a second record format, which
 * that parser does not know. So for the load only, this class moves the stored offset behind the last such record. {@link Recovery}
 * keeps the messages in between out of the queues.
 */
final class StoredConfirmOffset {
  /** Holds the true confirm offset while the stored one is raised, in case the broker ends during the load. */
  private static final String NOTE_FILE = "polluxConfirmOffset";

  private final long confirmOffset;
  /** The confirm offset, rounded down to the start of a record. */
  private long recordStart;
  /** Stays false if the scan meets damage before the confirm offset. The store's own recovery handles such damage. */
  private boolean isInsideRecord;
  private long endOfLastLongRecord;

  private StoredConfirmOffset(long confirmOffset) {
    this.confirmOffset = confirmOffset;
    recordStart = confirmOffset;
  }

  /** Runs before the store is loaded. Returns the offset to restore afterwards, or nothing if the stored one was not raised. */
  static OptionalLong prepareLoad(MessageStoreConfig config) throws IOException {
    String path = StorePathConfigHelper.getStoreCheckpoint(config.getStorePathRootDir());
    if (!new File(path).isFile()) return OptionalLong.empty();
    StoreCheckpoint checkpoint = new StoreCheckpoint(path);
    try {
      Path note = noteOf(config);
      boolean hasNote = note.toFile().length() == Long.BYTES;
      long confirmOffset = hasNote ? ByteBuffer.wrap(Files.readAllBytes(note)).getLong() : checkpoint.getConfirmPhyOffset();
      StoredConfirmOffset scan = new StoredConfirmOffset(confirmOffset);
      for (File file : logFilesOf(config)) scan.read(file);
      if (!hasNote && scan.endOfLastLongRecord <= confirmOffset) {
        if (scan.isInsideRecord) checkpoint.setConfirmPhyOffset(scan.recordStart);
        return OptionalLong.empty();
      }
      byte[] trueOffset = ByteBuffer.allocate(Long.BYTES).putLong(scan.recordStart).array();
      Files.write(note, trueOffset, StandardOpenOption.CREATE, StandardOpenOption.SYNC);
      // The file "abort" makes this load a recovery from a crash, which also drops the newest file of the index of keys. If the load
      // fails, a start without the plug-in then fills the queues up to the raised offset.
      new File(StorePathConfigHelper.getAbortFile(config.getStorePathRootDir())).createNewFile();
      checkpoint.setConfirmPhyOffset(Math.max(scan.endOfLastLongRecord, scan.recordStart));
      return OptionalLong.of(scan.recordStart);
    } finally {
      checkpoint.shutdown();
    }
  }

  /** Restores the true confirm offset, within the bounds of the log. The load may have truncated a damaged log. */
  static void restore(DefaultMessageStore store, long offset) throws IOException {
    store.setConfirmOffset(Math.max(store.getMinPhyOffset(), Math.min(offset, store.getConfirmOffset())));
    store.getStoreCheckpoint().flush();
    Files.delete(noteOf(store.getMessageStoreConfig()));
  }

  private static Path noteOf(MessageStoreConfig config) {
    return Paths.get(config.getStorePathRootDir(), NOTE_FILE);
  }

  /** A log can be spread over several folders. Each file is named after the offset at which it begins. */
  private static File[] logFilesOf(MessageStoreConfig config) {
    return Stream.of(config.getStorePathCommitLog(), config.getReadOnlyCommitLogStorePaths())
        .filter(folders -> folders != null)
        .flatMap(folders -> Arrays.stream(folders.trim().split(MixAll.MULTI_PATH_SPLITTER)))
        .map(folder -> new File(folder).listFiles(file -> file.isFile() && file.getName().matches("0\\d{19}")))
        .filter(files -> files != null)
        .flatMap(Arrays::stream)
        .toArray(File[]::new);
  }

  private void read(File file) throws IOException {
    long fileStart = Long.parseLong(file.getName());
    if (file.length() < HEADER_BYTES || fileStart + file.length() <= confirmOffset) return;
    try (RandomAccessFile open = new RandomAccessFile(file, "r")) {
      MappedByteBuffer bytes = open.getChannel().map(FileChannel.MapMode.READ_ONLY, 0, open.length());
      try {
        readRecords(bytes, fileStart);
      } finally {
        // Otherwise the file's room on the disk could outlive its deletion.
        UtilAll.cleanBuffer(bytes);
      }
    }
  }

  private void readRecords(ByteBuffer bytes, long fileStart) {
    for (int position = 0; bytes.limit() - position >= HEADER_BYTES; ) {
      long start = fileStart + position;
      if (start <= confirmOffset) recordStart = start;
      int size = bytes.getInt(position);
      int magic = bytes.getInt(position + Integer.BYTES);
      if (!LogReader.beginsRecord(magic) || size < HEADER_BYTES || size > bytes.limit() - position) return;
      if (start < confirmOffset && confirmOffset < start + size) isInsideRecord = true;
      if (magic == MessageDecoder.MESSAGE_MAGIC_CODE_V2) endOfLastLongRecord = Math.max(endOfLastLongRecord, start + size);
      position += size;
    }
  }
}
