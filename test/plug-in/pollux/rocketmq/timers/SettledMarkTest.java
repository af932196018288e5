package pollux.rocketmq.timers;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SettledMarkTest {
  @Test
  void theLastMarkOutlivesARestart(@TempDir Path store) {
    SettledMark mark = new SettledMark(store);
    mark.store();
    mark.settledBeforeMs = 7_000;
    mark.newestCopyOffset = 300;
    mark.store();
    assertEquals(7_000, new SettledMark(store).settledBeforeMs);
    assertEquals(300, new SettledMark(store).newestCopyOffset);
  }

  @Test
  void aMissingOrIncompleteFileSettlesNothing(@TempDir Path store) throws IOException {
    assertEquals(0, new SettledMark(store).settledBeforeMs);
    Files.writeString(store.resolve("polluxTimerRolls"), "300\n");
    assertEquals(0, new SettledMark(store).settledBeforeMs);
  }
}
