package pollux.rocketmq.transfer;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Path;
import java.util.stream.Collectors;
import org.apache.rocketmq.remoting.protocol.EpochEntry;
import org.apache.rocketmq.store.ha.autoswitch.EpochFileCache;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CompleteEpochFileTest {
  @Test
  void anEpochWithoutMessagesDoesNotDefeatTruncation(@TempDir Path folder) {
    String path = folder.resolve("successor").toString();
    EpochFileCache successor = new CompleteEpochFile(path, () -> 0, () -> 100);
    EpochFileCache former = new CompleteEpochFile(folder.resolve("former").toString(), () -> 0, () -> 100);
    for (EpochFileCache file : new EpochFileCache[] {successor, former}) {
      file.appendEntry(new EpochEntry(1, 0));
      file.appendEntry(new EpochEntry(2, 100));
    }
    successor.appendEntry(new EpochEntry(3, 100));
    assertEquals(100L, former.findConsistentPoint(successor));
    assertEquals(3, successor.findEpochEntryByOffset(100).getEpoch());

    EpochFileCache withoutPlugIn = new EpochFileCache(path);
    withoutPlugIn.initCacheFromFile();
    assertEquals("1@0 2@100 3@100", textOf(withoutPlugIn));

    // A slave that reconnects in an epoch without messages truncates at its log's end, and is not told of that epoch again.
    successor.truncateSuffixByOffset(100);
    assertEquals("1@0 2@100 3@100", textOf(successor));

    // A slave that has truncated to 90 forgets epoch 2, and keeps the epoch of the messages that it holds.
    former.appendEntry(new EpochEntry(4, 90));
    former.appendEntry(new EpochEntry(1, 0));
    assertEquals("1@0 4@90", textOf(former));
  }

  @Test
  void anExpiredFileKeepsItsEpochUntilItIsDeleted(@TempDir Path folder) {
    // The log has expired up to 80, but a reader has kept the file that begins at 40 on the disk.
    EpochFileCache expiring = new CompleteEpochFile(folder.resolve("expiring").toString(), () -> 40, () -> 100);
    expiring.appendEntry(new EpochEntry(1, 0));
    expiring.appendEntry(new EpochEntry(2, 30));
    expiring.appendEntry(new EpochEntry(3, 60));
    expiring.truncatePrefixByOffset(79);
    assertEquals("2@30 3@60", textOf(expiring));
  }

  private static String textOf(EpochFileCache file) {
    return file.getAllEntries().stream()
        .map(entry -> entry.getEpoch() + "@" + entry.getStartOffset())
        .collect(Collectors.joining(" "));
  }
}
