package pollux.rocketmq.timers;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Arrays;
import java.util.List;
import pollux.rocketmq.support.BrokerLog;

/**
 * Stores how far {@link MissedRolls} has come, so that a broker which is elected right after its start need not read the timers of
 * several days first. A missing or older file costs only that time.
 */
final class SettledMark {
  static final long NO_COPY = -1;
  private static final String FILE_NAME = "polluxTimerRolls";

  /** All slots before this time are settled. */
  long settledBeforeMs;
  /** The log offset of the newest copy of a timer that has settled a slot. The mark is void if that copy is truncated. */
  long newestCopyOffset = NO_COPY;
  private final Path file;

  SettledMark(Path storeFolder) {
    file = storeFolder.resolve(FILE_NAME);
    if (!Files.exists(file)) return;
    try {
      List<String> lines = Files.readAllLines(file, StandardCharsets.UTF_8);
      newestCopyOffset = Long.parseLong(lines.get(0));
      settledBeforeMs = Long.parseLong(lines.get(1));
    } catch (IOException | RuntimeException unreadable) {
      BrokerLog.LOG.warn("pollux: {} cannot be read, so this broker examines all its past timers again.", file, unreadable);
    }
  }

  void store() {
    Path draft = file.resolveSibling(FILE_NAME + ".tmp");
    try {
      Files.write(draft, Arrays.asList(String.valueOf(newestCopyOffset), String.valueOf(settledBeforeMs)), StandardCharsets.UTF_8);
      Files.move(draft, file, StandardCopyOption.ATOMIC_MOVE);
    } catch (IOException failure) {
      BrokerLog.LOG.warn("pollux: {} cannot be written: {}", file, failure.toString());
    }
  }
}
