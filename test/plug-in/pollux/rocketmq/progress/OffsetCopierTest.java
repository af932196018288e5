package pollux.rocketmq.progress;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

class OffsetCopierTest {
  @Test
  void aSlaveTrustsNoOffsetThatItsMasterLacks() {
    String transactions = "RMQ_SYS_TRANS_HALF_TOPIC@CID_RMQ_SYS_TRANS";
    String revivals = "rmq_sys_REVIVE_LOG_main@CID_RMQ_SYS_REVIVE_GROUP";
    Map<String, Map<Integer, Long>> own = new HashMap<>();
    for (String subscription : new String[] {transactions, revivals, "orders@billing"}) {
      own.put(subscription, new HashMap<>(Map.of(0, 5L, 1, 5L)));
    }
    OffsetCopier.distrustOthers(own, Map.of(revivals, Set.of(1), "orders@billing", Set.of(1)));
    assertEquals(Map.of(transactions, Map.of(), revivals, Map.of(1, 5L), "orders@billing", Map.of(0, 0L, 1, 5L)), own);
  }
}
