package pollux.rocketmq.redelivery;

import java.util.HashMap;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Gives each POP fetch a key of its own during one scan of a revive queue.
 *
 * <p>The broker records a fetch as a checkpoint, and each acknowledgement as a further record, both in JSON. The revive service
 * matches them by a key: topic, group, queue, first offset and time of the fetch, joined without a separator. So queue 1 at offset
 * 1234 and queue 11 at offset 234 share a key, as do the group "g" in queue 1 at offset 123 and the group "g1" in queue 1 at offset 23.
 * One checkpoint then replaces the other, whose unacknowledged messages are never redelivered.
 */
final class CheckpointKeys {
  /** The JSON names of the key's parts, in the key's order. Only the last part, the time, can change without harm. */
  private static final String[] PARTS = {"t", "c", "q", "so", "pt"};
  private static final int TIME = PARTS.length - 1;
  /** The names of topics and groups have no character that JSON escapes. */
  private static final Pattern FIELD = Pattern.compile("\"(" + String.join("|", PARTS) + ")\":\"?([^\",}]*)");
  private static final Pattern TIME_FIELD = Pattern.compile("(?<=\"" + PARTS[TIME] + "\":)\\d{1,18}(?=[,}])");

  /** For each of RocketMQ's keys, the fetch that had it first. Like the service's own map, this one grows only for one scan. */
  private final Map<String, String> owners = new HashMap<>();

  /** If another fetch has this record's key, returns the record with a later time. All records of one fetch get the same time. */
  String separate(String record) {
    String[] parts = partsOf(record);
    Matcher time = TIME_FIELD.matcher(record);
    if (parts == null || !time.find()) return record;
    String fetch = String.join(" ", parts);
    long storedTimeMs = Long.parseLong(time.group());
    long timeMs = storedTimeMs;
    while (!owners.computeIfAbsent(String.join("", parts), key -> fetch).equals(fetch)) {
      timeMs++;
      parts[TIME] = String.valueOf(timeMs);
    }
    return timeMs == storedTimeMs ? record : time.replaceFirst(parts[TIME]);
  }

  void beginScan() {
    owners.clear();
  }

  /** Null for a record that lacks a part. */
  private static String[] partsOf(String record) {
    Map<String, String> fields = new HashMap<>();
    for (Matcher field = FIELD.matcher(record); field.find(); ) fields.put(field.group(1), field.group(2));
    if (fields.size() < PARTS.length) return null;
    String[] parts = new String[PARTS.length];
    for (int at = 0; at < parts.length; at++) parts[at] = fields.get(PARTS[at]);
    return parts;
  }
}
