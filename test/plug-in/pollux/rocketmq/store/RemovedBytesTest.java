package pollux.rocketmq.store;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import pollux.rocketmq.store.RemovedBytes.Kind;

class RemovedBytesTest {
  @TempDir
  Path store;

  @Test
  void manyTailsDisplaceOnlyOlderTails() throws IOException {
    keep(Kind.REPAIR, "000", 1);
    for (int n = 100; n <= 100 + RemovedBytes.MAX_FILES_OF_KIND; n++) keep(Kind.TAIL, String.valueOf(n), 1);
    assertEquals(1 + RemovedBytes.MAX_FILES_OF_KIND, nameEnds().size());
    assertEquals(List.of("000", "101"), nameEnds().subList(0, 2));
  }

  @Test
  void theOldestFileGoesWhenItsKindHasTooManyBytes() throws IOException {
    for (String nameEnd : List.of("001", "002", "003")) keep(Kind.TAIL, nameEnd, RemovedBytes.MAX_BYTES_OF_REMOVAL);
    assertEquals(List.of("002", "003"), nameEnds());
  }

  @Test
  void aNearlyFullDiskGetsOnlyASmallFile() {
    assertEquals(RemovedBytes.MAX_BYTES_OF_REMOVAL, new RemovedBytes(store, () -> 1L << 40).room());
    assertEquals(50_000, new RemovedBytes(store, () -> 1_000_000).room());
  }

  @Test
  void aFolderThatCannotBeWrittenStopsNoTruncation() throws IOException {
    Files.createFile(store.resolve(RemovedBytes.FOLDER));
    assertDoesNotThrow(() -> keep(Kind.TAIL, "001", 1));
  }

  /** Writes only the file's last byte, so the file takes no room. */
  private void keep(Kind kind, String nameEnd, long bytes) {
    new RemovedBytes(store).keep(kind, nameEnd, bytes, "some bytes", file -> file.getChannel().write(ByteBuffer.allocate(1), bytes - 1));
  }

  private List<String> nameEnds() throws IOException {
    try (Stream<Path> files = Files.list(store.resolve(RemovedBytes.FOLDER))) {
      return files.map(Path::toString).sorted().map(name -> name.substring(name.lastIndexOf('-') + 1)).toList();
    }
  }
}
