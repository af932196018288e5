package pollux.rocketmq.release;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;

/**
 * The settings that have to keep RocketMQ's default, because the plug-in cannot keep its invariants with another value.
 * {@code src/core/broker-config/unprotected.ts} has the same list with the harm of each, and a test keeps both equal.
 */
public final class UnprotectedSettings {
  /** A hasty change can lose messages, such as the timers that a broker has in RocksDB. */
  static final String READ_FIRST = "First read \"What it refuses\" in the manual of pollux's plug-in, because some changes need preparation.";

  /** What one broker has moved to the storage of this store plug-in, its successor does not know. */
  static final String TIERED_STORE = "org.apache.rocketmq.tieredstore.TieredMessageStore";

  private static final Map<String, String> NEEDED_DEFAULTS = new LinkedHashMap<>();

  static {
    // Consumers would get unconfirmed messages, or a member would lack the backlog.
    NEEDED_DEFAULTS.put("duplicationEnable", "false");
    NEEDED_DEFAULTS.put("readUnCommitted", "false");
    NEEDED_DEFAULTS.put("syncFromLastFile", "false");
    // The broker would store only committed offsets, and a restart would undo the plug-in's corrections of its table.
    NEEDED_DEFAULTS.put("configManagerVersion", "v1");
    NEEDED_DEFAULTS.put("persistConsumerOffsetIncrementally", "false");
    // The log or the consume queues would be wrong after a truncation or a restart.
    NEEDED_DEFAULTS.put("enableBuildConsumeQueueConcurrently", "false");
    NEEDED_DEFAULTS.put("recheckReputOffsetFromCq", "false");
    NEEDED_DEFAULTS.put("enableAcceleratedRecovery", "false");
    NEEDED_DEFAULTS.put("writeWithoutMmap", "false");
    // The broker would rely on queues or on progress that the plug-in neither copies nor repairs.
    NEEDED_DEFAULTS.put("combineCQPreferCQType", "default");
    NEEDED_DEFAULTS.put("combineAssignOffsetCQType", "default");
    NEEDED_DEFAULTS.put("popConsumerKVServiceEnable", "false");
    NEEDED_DEFAULTS.put("timerRocksDBEnable", "false");
    NEEDED_DEFAULTS.put("transRocksDBEnable", "false");
    NEEDED_DEFAULTS.put("enableLmq", "false");
    NEEDED_DEFAULTS.put("enableMultiDispatch", "false");
    // The progress of the broker's own services could pass a message that they have not stored.
    NEEDED_DEFAULTS.put("timerSkipUnknownError", "false");
    NEEDED_DEFAULTS.put("enableScheduleAsyncDeliver", "false");
    NEEDED_DEFAULTS.put("enableSlaveActingMaster", "false");
  }

  private UnprotectedSettings() {}

  /** The line that corrects the first wrong value, such as {@code enableLmq=false}. A setting that is missing is accepted. */
  public static Optional<String> firstCorrection(Properties settings) {
    return NEEDED_DEFAULTS.entrySet().stream()
        .filter(needed -> !isSame(settings.getProperty(needed.getKey(), needed.getValue()), needed.getValue()))
        .map(needed -> needed.getKey() + "=" + needed.getValue())
        .findFirst();
  }

  /** Reads the value as the broker does, for which any text but "true", in any case, turns a switch off. */
  private static boolean isSame(String written, String needed) {
    return needed.equals("false") ? !Boolean.parseBoolean(written) : written.trim().equals(needed);
  }
}
