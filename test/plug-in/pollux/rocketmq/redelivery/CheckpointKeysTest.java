package pollux.rocketmq.redelivery;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;

class CheckpointKeysTest {
  /** All four fetches have the same key in RocketMQ, or get it when their time is changed. */
  @Test
  void twoPopFetchesNeverShareAKey() {
    CheckpointKeys keys = new CheckpointKeys();
    assertEquals(popRecord("g", 1, 110, 500), keys.separate(popRecord("g", 1, 110, 500)));
    assertEquals(popRecord("g", 11, 10, 501), keys.separate(popRecord("g", 11, 10, 500)));
    assertEquals(popRecord("g1", 1, 10, 502), keys.separate(popRecord("g1", 1, 10, 500)));
    assertEquals(popRecord("g", 1, 110, 503), keys.separate(popRecord("g", 1, 110, 501)));

    // An acknowledgement has to find the checkpoint of its own fetch.
    assertEquals(popRecord("g", 11, 10, 501), keys.separate(popRecord("g", 11, 10, 500)));
    assertEquals(popRecord("g", 1, 110, 500), keys.separate(popRecord("g", 1, 110, 500)));

    String foreign = popRecord("g", 11, 10, 500).replace("500", "soon");
    assertEquals(foreign, keys.separate(foreign));
    assertEquals("{}", keys.separate("{}"));

    keys.beginScan();
    assertEquals(popRecord("g", 11, 10, 500), keys.separate(popRecord("g", 11, 10, 500)));
  }

  private static String popRecord(String group, int queue, long offset, long timeMs) {
    return "{\"c\":\"%s\",\"d\":[0,1],\"it\":6000,\"pt\":%d,\"q\":%d,\"so\":%d,\"t\":\"orders\"}".formatted(group, timeMs, queue, offset);
  }
}
