package pollux.rocketmq.progress;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;

/**
 * Numbers the changes of a master's consumer offsets, and records up to which change each slave has copied them. It lives
 * for one master epoch, does no I/O, and is used by one thread.
 *
 * <p>A slave names its last change by a cursor. The cursor also names the journal, because the numbers start again in each
 * epoch and after a restart.
 */
final class OffsetJournal {
  /** The position of a slave that has copied nothing from this journal. */
  static final long NO_CHANGE = 0;
  /** The value that stands for a removed offset. */
  static final long REMOVED = Long.MIN_VALUE;
  /** The journal keeps this many removals. A slave that has missed an older one keeps that offset. */
  private static final int MAX_REMOVALS = 100_000;
  /** Ends the cursor of a page after which more changes wait. */
  private static final String UNFINISHED = "+";

  /** Some changes, in the form of the broker's table. */
  static final class Page {
    final ConcurrentMap<String, ConcurrentMap<Integer, Long>> offsets = new ConcurrentHashMap<>();
    String cursor;
    boolean isLast = true;
  }

  private static final class Entry {
    final String subscription;
    final int queue;
    long offset = REMOVED;
    long change = NO_CHANGE;

    Entry(String subscription, int queue) {
      this.subscription = subscription;
      this.queue = queue;
    }
  }

  private final String cursorPrefix = UUID.randomUUID() + "/";
  /** By {@code topic@group} and queue, like the broker's table, which limits its size. */
  private final Map<String, Map<Integer, Entry>> entries = new HashMap<>();
  /** The last change of each entry, and the removals, by their numbers. */
  private final NavigableMap<Long, Entry> changes = new TreeMap<>();
  private final NavigableMap<Long, Entry> removals = new TreeMap<>();
  private final Map<Long, Long> changesOfSlaves = new HashMap<>();
  private long lastChange = NO_CHANGE + 1;

  /** Records how the broker's table has changed. Returns whether an offset was added or removed, and not only moved. */
  boolean record(Map<String, ? extends Map<Integer, Long>> table) {
    boolean hasAddedOrRemoved = entries.entrySet().removeIf(known -> {
      if (table.containsKey(known.getKey())) return false;
      known.getValue().values().forEach(this::recordRemoval);
      return true;
    });
    for (Map.Entry<String, ? extends Map<Integer, Long>> row : table.entrySet()) {
      hasAddedOrRemoved |= record(row.getKey(), row.getValue());
    }
    return hasAddedOrRemoved;
  }

  private boolean record(String subscription, Map<Integer, Long> offsets) {
    Map<Integer, Entry> known = entries.computeIfAbsent(subscription, unused -> new HashMap<>());
    boolean hasAddedOrRemoved = false;
    int seen = 0;
    for (Map.Entry<Integer, Long> current : offsets.entrySet()) {
      Entry entry = known.get(current.getKey());
      if (entry == null) {
        entry = new Entry(subscription, current.getKey());
        known.put(entry.queue, entry);
        hasAddedOrRemoved = true;
      }
      if (entry.offset != current.getValue()) recordChange(entry, current.getValue());
      seen++;
    }
    if (seen < known.size()) {
      List<Entry> removed = new ArrayList<>(known.values());
      removed.removeIf(entry -> offsets.containsKey(entry.queue));
      for (Entry entry : removed) recordRemoval(known.remove(entry.queue));
      hasAddedOrRemoved = true;
    }
    return hasAddedOrRemoved;
  }

  private void recordChange(Entry entry, long offset) {
    changes.remove(entry.change);
    entry.offset = offset;
    entry.change = ++lastChange;
    changes.put(entry.change, entry);
  }

  private void recordRemoval(Entry entry) {
    recordChange(entry, REMOVED);
    removals.put(entry.change, entry);
    if (removals.size() > MAX_REMOVALS) changes.remove(removals.pollFirstEntry().getKey());
  }

  long lastChange() {
    return lastChange;
  }

  /** The number in a cursor. A cursor of another journal, and one that this journal has not issued, count as none. */
  long changeOf(String cursor) {
    if (!cursor.startsWith(cursorPrefix)) return NO_CHANGE;
    try {
      long change = Long.parseLong(cursor.substring(cursorPrefix.length(), cursor.length() - (cursor.endsWith(UNFINISHED) ? 1 : 0)));
      return change > NO_CHANGE && change <= lastChange ? change : NO_CHANGE;
    } catch (NumberFormatException noNumber) {
      return NO_CHANGE;
    }
  }

  /** The oldest changes after this one. A later change of an offset takes the place of its removal. */
  Page pageAfter(long change, int maxChanges, boolean withRemovals) {
    Page page = new Page();
    int count = 0;
    long last = change;
    for (Entry entry : changes.tailMap(change, false).values()) {
      if (count++ == maxChanges) {
        page.isLast = false;
        break;
      }
      last = entry.change;
      if (entry.offset == REMOVED && !withRemovals) continue;
      page.offsets.computeIfAbsent(entry.subscription, unused -> new ConcurrentHashMap<>()).put(entry.queue, entry.offset);
    }
    page.cursor = cursorPrefix + (page.isLast ? String.valueOf(lastChange) : last + UNFINISHED);
    return page;
  }

  /**
   * An unfinished cursor confirms nothing. An offset that has changed twice is only on the page of its second change, so
   * the slave may lack even the first.
   */
  void copied(long slaveId, String cursor) {
    if (cursor.endsWith(UNFINISHED)) changesOfSlaves.putIfAbsent(slaveId, NO_CHANGE);
    else changesOfSlaves.put(slaveId, changeOf(cursor));
  }

  /** The last change that all these members have copied. A member that has never asked does not count, because it may run without the plug-in. */
  long changeOfAll(Set<Long> members) {
    return members.stream().map(id -> changesOfSlaves.getOrDefault(id, lastChange)).reduce(lastChange, Math::min);
  }
}
