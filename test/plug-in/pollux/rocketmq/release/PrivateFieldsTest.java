package pollux.rocketmq.release;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.broker.offset.ConsumerOffsetManager;
import org.junit.jupiter.api.Test;

class PrivateFieldsTest {
  /** The subclass stands for RocketMQ's store in RocksDB, which deletes a row only when it is told to. */
  @Test
  void removedOffsetsAlsoLeaveTheStore() {
    Set<String> stored = new HashSet<>(Set.of("deleted@group", "kept@group"));
    ConsumerOffsetManager offsets = new ConsumerOffsetManager() {
      @Override
      public void removeConsumerOffset(String subscription) {
        stored.remove(subscription);
      }
    };
    for (String subscription : stored) offsets.getOffsetTable().put(subscription, new ConcurrentHashMap<>(Map.of(0, 7L)));
    PrivateFields.removeOffsets(offsets, "deleted@group");
    assertEquals(Set.of("kept@group"), stored);
    assertEquals(stored, offsets.getOffsetTable().keySet());
  }
}
