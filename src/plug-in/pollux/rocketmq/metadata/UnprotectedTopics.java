package pollux.rocketmq.metadata;

import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The kinds of topics whose queues do not follow from the log alone. A broker builds them by the settings that it has when it
 * dispatches a message, and a slave gets a new topic's messages before its settings. Consumers read a compaction topic from
 * a log of its own, which no comparison covers.
 */
public final class UnprotectedTopics {
  /** {@code src/core/broker-config/unprotected.ts} has the same list, and a test keeps both equal. */
  private static final List<String> KINDS = Arrays.asList("cleanup.policy=COMPACTION", "queue.type=BatchCQ");

  private UnprotectedTopics() {}

  /**
   * The attribute that makes a topic one of those kinds.
   *
   * @param attributes those of a topic, or those of a request, whose names begin with a plus sign; it may be null
   */
  public static Optional<String> kindOf(Map<String, String> attributes) {
    if (attributes == null) return Optional.empty();
    return attributes.entrySet().stream()
        .map(attribute -> (attribute.getKey() + "=" + attribute.getValue()).replaceFirst("^\\+", ""))
        .filter(KINDS::contains)
        .findFirst();
  }
}
