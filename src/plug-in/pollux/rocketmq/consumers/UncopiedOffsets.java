package pollux.rocketmq.consumers;

import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.Map;

/** The first offsets that a master has committed, and that some member may still lack. They are numbered in the order of their commits. */
final class UncopiedOffsets {
  /** Beyond this number, a request waits for the next copy before its offset is committed. */
  private static final int MAX_OFFSETS = 100_000;

  interface Commit {
    void run() throws ReflectiveOperationException;
  }

  /** The number of each offset, oldest first. Guarded by this object's lock. */
  private final Map<String, Long> numbers = new LinkedHashMap<>();
  private long lastNumber;
  /** Spares the usual request the lock. */
  private volatile boolean isEmpty = true;

  /** The offset is noted first, so that a request which finds it committed also finds it here. Returns false if there is no room. */
  synchronized boolean add(String key, Commit commit) throws ReflectiveOperationException {
    if (numbers.size() >= MAX_OFFSETS) return false;
    numbers.remove(key);
    numbers.put(key, ++lastNumber);
    isEmpty = false;
    commit.run();
    return true;
  }

  boolean contains(ConsumerRequest request, int queueId) {
    if (isEmpty) return false;
    synchronized (this) {
      return numbers.containsKey(request.keyOf(queueId));
    }
  }

  /** A copy that begins after this call has all offsets up to the returned number. */
  synchronized long lastNumber() {
    return lastNumber;
  }

  synchronized void copiedUpTo(long number) {
    Iterator<Long> oldest = numbers.values().iterator();
    while (oldest.hasNext() && oldest.next() <= number) oldest.remove();
    isEmpty = numbers.isEmpty();
  }
}
