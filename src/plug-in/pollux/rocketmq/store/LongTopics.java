package pollux.rocketmq.store;

import static pollux.rocketmq.store.LogReader.HEADER_BYTES;

import java.io.File;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.MappedByteBuffer;
import java.nio.channels.FileChannel;
import java.util.HashMap;
import java.util.Map;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.common.UtilAll;
import org.apache.rocketmq.common.message.MessageDecoder;
import org.apache.rocketmq.store.StoreCheckpoint;
import org.apache.rocketmq.store.config.MessageStoreConfig;
import org.apache.rocketmq.store.config.StorePathConfigHelper;

/**
 * Lets a broker start whose log has an unconfirmed message of a topic with more than 127 characters, as a POP retry topic can have.
 *
 * <p>Such a message is stored in a second record format. From 5.2 on, a starting broker parses its log from the stored confirm
 * offset on, does not know that format there, and exits. This class moves the stored offset behind the last such record, and leaves
 * any other store as it is. The broker then builds its queues up to there, but serves no consumer until it has a role. As a slave it
 * first truncates what its master lacks, and as a new master it would confirm its whole log anyway.
 */
public final class LongTopics {
  private LongTopics() {}

  /** Runs before the store is loaded. Returns whether it has moved the confirm offset. */
  public static boolean confirmBeforeLoad(MessageStoreConfig config) throws IOException {
    String path = StorePathConfigHelper.getStoreCheckpoint(config.getStorePathRootDir());
    if (!new File(path).isFile()) return false;
    StoreCheckpoint checkpoint = new StoreCheckpoint(path);
    try {
      long confirmOffset = checkpoint.getConfirmPhyOffset();
      long lastEnd = confirmOffset;
      for (Map.Entry<Long, File> file : logFilesOf(config).entrySet()) {
        if (file.getKey() + file.getValue().length() <= confirmOffset) continue;
        int end = endOfLastLongRecord(file.getValue());
        if (end > 0) lastEnd = Math.max(lastEnd, file.getKey() + end);
      }
      if (lastEnd == confirmOffset) return false;
      // This file marks a crash. After an orderly stop, the broker would take all messages below the confirm offset for dispatched.
      new File(StorePathConfigHelper.getAbortFile(config.getStorePathRootDir())).createNewFile();
      checkpoint.setConfirmPhyOffset(lastEnd);
      return true;
    } finally {
      checkpoint.shutdown();
    }
  }

  /** Each file is named after the offset at which it begins. */
  private static Map<Long, File> logFilesOf(MessageStoreConfig config) {
    Map<Long, File> files = new HashMap<>();
    String folders = config.getStorePathCommitLog();
    if (config.getReadOnlyCommitLogStorePaths() != null) folders += MixAll.MULTI_PATH_SPLITTER + config.getReadOnlyCommitLogStorePaths();
    for (String folder : folders.split(MixAll.MULTI_PATH_SPLITTER)) {
      File[] found = new File(folder.trim()).listFiles(file -> file.isFile() && file.getName().matches("0\\d{19}"));
      if (found == null) continue;
      for (File file : found) files.put(Long.valueOf(file.getName()), file);
    }
    return files;
  }

  /** Reads from the file's start, because a slave's confirm offset can lie inside a record. Returns 0 if there is no such record. */
  private static int endOfLastLongRecord(File file) throws IOException {
    try (RandomAccessFile open = new RandomAccessFile(file, "r")) {
      MappedByteBuffer bytes = open.getChannel().map(FileChannel.MapMode.READ_ONLY, 0, open.length());
      try {
        return endOfLastLongRecord(bytes);
      } finally {
        // Otherwise the file's room on the disk could outlive its deletion.
        UtilAll.cleanBuffer(bytes);
      }
    }
  }

  private static int endOfLastLongRecord(ByteBuffer bytes) {
    int lastEnd = 0;
    int position = 0;
    while (bytes.limit() - position >= HEADER_BYTES) {
      int size = bytes.getInt(position);
      int magic = bytes.getInt(position + Integer.BYTES);
      boolean isMessage = magic == MessageDecoder.MESSAGE_MAGIC_CODE || magic == MessageDecoder.MESSAGE_MAGIC_CODE_V2;
      if (!isMessage || size < HEADER_BYTES || size > bytes.limit() - position) break;
      position += size;
      if (magic == MessageDecoder.MESSAGE_MAGIC_CODE_V2) lastEnd = position;
    }
    return lastEnd;
  }
}
