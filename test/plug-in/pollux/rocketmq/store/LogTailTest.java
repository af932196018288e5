package pollux.rocketmq.store;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.apache.rocketmq.common.message.MessageDecoder;
import org.apache.rocketmq.common.message.MessageExt;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LogTailTest {
  /** Two such bodies do not fit into one file of the log. */
  private static final String FILLER = " ".repeat(SmallStore.FILE_BYTES / 2);

  private SmallStore store;
  private LogTail tail;

  @BeforeEach
  void open(@TempDir Path folder) throws Exception {
    store = new SmallStore(folder);
    tail = store.view.tail;
    store.put("orders", "stays");
  }

  @AfterEach
  void close() {
    store.close();
  }

  @Test
  void aRepairKeepsWhatItErases() throws Exception {
    long from = store.put("orders", "second");
    store.put("orders", "third");
    tail.truncate(from);
    assertEquals(from, store.view.log.end());
    assertEquals(-1, store.offsetOf("third"), "the next start would accept the removed message again");
    assertEquals(List.of("second", "third"), keptBodies("repair-"));
    assertEquals(from, store.put("orders", "fourth"));
    assertEquals(2, store.view.queues.entriesOf(new QueueName("orders", 0)).endIndex());
  }

  @Test
  void aHandshakeKeepsItsTailAlsoFromTheFilesThatRocketMqDeletes() throws Exception {
    long from = store.put("orders", "second" + FILLER);
    store.put("orders", "third" + FILLER);
    store.put("orders", "fourth" + FILLER);
    tail.beginHandshake();
    assertTrue(store.stock.truncateFiles(from));
    tail.endHandshake();
    tail.endHandshake();
    assertEquals(-1, store.offsetOf("second"));
    assertEquals(List.of("second", "third", "fourth"), keptBodies("tail-"));
  }

  @Test
  void aCompleteLogLosesNothing() throws Exception {
    long end = store.view.log.end();
    tail.removeInvalidTail();
    tail.beginHandshake();
    tail.endHandshake();
    assertEquals(end, store.view.log.end());
    assertEquals(List.of(), store.keptFiles());
  }

  @Test
  void anIncompleteRecordIsKeptAndRemoved() throws Exception {
    long end = store.view.log.end();
    byte[] beginning = ByteBuffer.allocate(40).putInt(1_000).putInt(MessageDecoder.MESSAGE_MAGIC_CODE).array();
    assertTrue(store.stock.appendToCommitLog(end, beginning, 0, beginning.length));
    tail.removeInvalidTail();
    assertEquals(end, store.view.log.end());
    Path kept = store.keptFiles().get(0);
    assertTrue(kept.getFileName().toString().startsWith("invalid-"));
    assertEquals(beginning.length, Files.size(kept));
  }

  @Test
  void aRebuildKeepsTheEntriesOfItsQueues() throws Exception {
    long second = store.put("orders", "second");
    store.view.removedEntries.keep(List.of(QueueOutline.empty(new QueueName("orders", 0))), () -> false);
    assertEquals(List.of("orders 0 0 0", "orders 0 1 " + second), Files.readAllLines(store.keptFiles().get(0)));
  }

  @Test
  void aChangeOfRoleCancelsTheKeepingOfEntries() throws Exception {
    store.put("orders", "second");
    store.view.removedEntries.keep(List.of(QueueOutline.empty(new QueueName("orders", 0))), () -> true);
    assertEquals(List.of(), Files.readAllLines(store.keptFiles().get(0)));
  }

  /** Reads the files as mqadmin does, which stops at a file's padding. */
  private List<String> keptBodies(String prefix) throws IOException {
    List<String> bodies = new ArrayList<>();
    for (Path file : store.keptFiles()) {
      assertTrue(file.getFileName().toString().startsWith(prefix), file.toString());
      for (MessageExt message : MessageDecoder.decodes(ByteBuffer.wrap(Files.readAllBytes(file)))) {
        bodies.add(new String(message.getBody(), StandardCharsets.UTF_8).trim());
      }
    }
    return bodies;
  }
}
