package pollux.rocketmq.store;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.rocketmq.common.BrokerConfig;
import org.apache.rocketmq.common.UtilAll;
import org.apache.rocketmq.common.message.MessageDecoder;
import org.apache.rocketmq.common.message.MessageExtBrokerInner;
import org.apache.rocketmq.store.DefaultMessageStore;
import org.apache.rocketmq.store.PutMessageResult;
import org.apache.rocketmq.store.config.MessageStoreConfig;
import org.apache.rocketmq.store.ha.autoswitch.AutoSwitchHAService;
import org.apache.rocketmq.store.stats.BrokerStatsManager;
import pollux.rocketmq.release.PrivateFields;

/** RocketMQ's own store in a folder, without a broker and without a port. */
public final class SmallStore implements AutoCloseable {
  public static final int FILE_BYTES = 256 * 1024;
  private static final long DISPATCHED_WITHIN_S = 60;
  private static final InetSocketAddress HOST = new InetSocketAddress("127.0.0.1", 10_911);

  public final DefaultMessageStore stock;
  public final BrokerStore view;
  private final Path folder;

  public SmallStore(Path folder) throws Exception {
    this.folder = folder;
    MessageStoreConfig config = new MessageStoreConfig();
    config.setStorePathRootDir(folder.toString());
    config.setMappedFileSizeCommitLog(FILE_BYTES);
    config.setMappedFileSizeConsumeQueue(20_000);
    config.setMessageIndexEnable(false);
    config.setEnableCompaction(false);
    config.setTimerWheelEnable(false);
    BrokerStatsManager statistics = new BrokerStatsManager(new BrokerConfig());
    stock = new DefaultMessageStore(config, statistics, (topic, id, offset, tag, time, bits, properties) -> {}, new BrokerConfig(), new ConcurrentHashMap<>());
    PrivateFields.setHaService(stock, new AutoSwitchHAService() {
      @Override
      public void init(DefaultMessageStore store) {}

      @Override
      public void start() {}

      @Override
      public void shutdown() {}
    });
    view = new BrokerStore(stock, new LogTail(stock, () -> PrivateFields.dispatcherOf(stock)), new ConcurrentHashMap<>(), topic -> {});
    assertTrue(stock.load());
    stock.start();
  }

  /** Returns the message's offset in the log, once the message is in its queue. */
  public long put(String topic, String body) throws InterruptedException {
    MessageExtBrokerInner message = new MessageExtBrokerInner();
    message.setTopic(topic);
    message.setBody(body.getBytes(StandardCharsets.UTF_8));
    message.setBodyCRC(UtilAll.crc32(message.getBody()));
    message.setTags("test");
    message.setPropertiesString(MessageDecoder.messageProperties2String(message.getProperties()));
    message.setBornHost(HOST);
    message.setStoreHost(HOST);
    PutMessageResult result = stock.putMessage(message);
    assertTrue(result.isOk(), result.toString());
    long deadlineNanos = System.nanoTime() + TimeUnit.SECONDS.toNanos(DISPATCHED_WITHIN_S);
    while (view.dispatchedUpTo() < view.log.end()) {
      assertTrue(System.nanoTime() < deadlineNanos, "the dispatcher has stopped");
      Thread.sleep(1);
    }
    return result.getAppendMessageResult().getWroteOffset();
  }

  /** Inverts the lowest bit of one byte of the log, so a second call undoes the first. */
  public void flipBit(long offset) throws IOException {
    try (RandomAccessFile file = new RandomAccessFile(logFileAt(offset).toFile(), "rw")) {
      file.seek(offset % FILE_BYTES);
      int former = file.read();
      file.seek(offset % FILE_BYTES);
      file.write(former ^ 1);
    }
  }

  /** The offset of this text in the log's first file, or -1. The search goes beyond the end of the log. */
  public long offsetOf(String text) throws IOException {
    return Files.readString(logFileAt(0), StandardCharsets.ISO_8859_1).indexOf(text);
  }

  List<Path> keptFiles() throws IOException {
    Path kept = folder.resolve(RemovedBytes.FOLDER);
    if (!Files.exists(kept)) return List.of();
    try (Stream<Path> files = Files.list(kept)) {
      return files.sorted().toList();
    }
  }

  @Override
  public void close() {
    // The shutdown begins with a sleep of 3 s, which an interrupt ends.
    Thread.currentThread().interrupt();
    stock.shutdown();
    Thread.interrupted();
  }

  private Path logFileAt(long offset) {
    return folder.resolve("commitlog").resolve(UtilAll.offset2FileName(offset - offset % FILE_BYTES));
  }
}
