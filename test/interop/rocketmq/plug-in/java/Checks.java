package pollux.rocketmq.replication;

import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.apache.rocketmq.broker.offset.ConsumerOffsetManager;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.protocol.EpochEntry;
import org.apache.rocketmq.store.CommitLog.GroupCommitRequest;
import org.apache.rocketmq.store.PutMessageStatus;
import org.apache.rocketmq.store.ha.autoswitch.EpochFileCache;

/** Checks of the plug-in's classes that need no broker. The parameters are the name of a check and a scratch folder. */
public final class Checks {
  private static final int SEEDS = 3_000;
  private static final int OFFSET_SEEDS = 100;

  public static void main(String[] parameters) throws Exception {
    switch (parameters[0]) {
      case "membership" -> {
        for (int seed = 1; seed <= SEEDS; seed++) new MembershipWalk(seed).run();
      }
      case "probation" -> NarrowLine.check();
      case "epochs" -> epochs(Path.of(parameters[1]));
      case "sends" -> sends();
      case "gate" -> gate();
      case "offsets" -> {
        for (int seed = 1; seed <= OFFSET_SEEDS; seed++) new OffsetWalk(seed).run();
        OffsetWalk.checkFutureCursor();
        OffsetWalk.checkJoinedSlave();
        storedOffsetsAreRemoved();
      }
      case "progress" -> progress();
      case "queues" -> Outlines.check();
      case "checkpoints" -> checkpoints();
      case "fault" -> fault(Path.of(parameters[1]));
      default -> throw new IllegalArgumentException(parameters[0]);
    }
    System.out.println("passed");
  }

  /** The subclass stands for RocketMQ's store in RocksDB, which deletes a row only when it is told to. */
  private static void storedOffsetsAreRemoved() {
    Set<String> stored = new HashSet<>(Set.of("deleted@group", "kept@group"));
    ConsumerOffsetManager offsets = new ConsumerOffsetManager() {
      @Override
      public void removeConsumerOffset(String subscription) {
        stored.remove(subscription);
      }
    };
    for (String subscription : stored) offsets.getOffsetTable().put(subscription, new ConcurrentHashMap<>(Map.of(0, 7L)));
    PrivateFields.removeOffsets(offsets, "deleted@group");
    expect(Set.of("kept@group"), stored);
    expect(stored, offsets.getOffsetTable().keySet());
  }

  private static void epochs(Path folder) {
    String path = folder.resolve("successor").toString();
    EpochFileCache successor = new CompleteEpochFile(path, () -> 0, () -> 100);
    EpochFileCache former = new CompleteEpochFile(folder.resolve("former").toString(), () -> 0, () -> 100);
    for (EpochFileCache file : new EpochFileCache[] {successor, former}) {
      file.appendEntry(new EpochEntry(1, 0));
      file.appendEntry(new EpochEntry(2, 100));
    }
    successor.appendEntry(new EpochEntry(3, 100));
    expect(100L, former.findConsistentPoint(successor));
    expect(3, successor.findEpochEntryByOffset(100).getEpoch());

    EpochFileCache withoutPlugIn = new EpochFileCache(path);
    withoutPlugIn.initCacheFromFile();
    expect("1@0 2@100 3@100", textOf(withoutPlugIn));

    // A slave that reconnects in an epoch without messages truncates at its log's end, and is not told of that epoch again.
    successor.truncateSuffixByOffset(100);
    expect("1@0 2@100 3@100", textOf(successor));

    // A slave that has truncated to 90 forgets epoch 2, and keeps the epoch of the messages that it holds.
    former.appendEntry(new EpochEntry(4, 90));
    former.appendEntry(new EpochEntry(1, 0));
    expect("1@0 4@90", textOf(former));

    // The log has expired up to 80, but a reader has kept the file that begins at 40 on the disk.
    EpochFileCache expiring = new CompleteEpochFile(folder.resolve("expiring").toString(), () -> 40, () -> 100);
    expiring.appendEntry(new EpochEntry(1, 0));
    expiring.appendEntry(new EpochEntry(2, 30));
    expiring.appendEntry(new EpochEntry(3, 60));
    expiring.truncatePrefixByOffset(79);
    expect("2@30 3@60", textOf(expiring));
  }

  private static String textOf(EpochFileCache file) {
    return file.getAllEntries().stream()
        .map(entry -> entry.getEpoch() + "@" + entry.getStartOffset())
        .collect(Collectors.joining(" "));
  }

  private static void sends() {
    WaitingSends sends = new WaitingSends();
    GroupCommitRequest confirmed = new GroupCommitRequest(10, 3_600_000);
    GroupCommitRequest timedOut = new GroupCommitRequest(20, 0);
    GroupCommitRequest waiting = new GroupCommitRequest(30, 3_600_000);
    sends.add(waiting);
    sends.add(timedOut);
    sends.add(confirmed);
    sends.answer(19);
    expect(PutMessageStatus.PUT_OK, confirmed.future().getNow(null));
    expect(PutMessageStatus.FLUSH_SLAVE_TIMEOUT, timedOut.future().getNow(null));
    expect(null, waiting.future().getNow(null));
    sends.end();
    sends.answer(19);
    expect(PutMessageStatus.FLUSH_SLAVE_TIMEOUT, waiting.future().getNow(null));
  }

  private static void gate() {
    WriteGate gate = new WriteGate();
    gate.open();
    expect(null, gate.executeBeforePutMessage(new MessageExt()));
    // The admitted send never leaves, so closing takes the whole timeout.
    long beganMs = Clock.monotonicMs();
    gate.close();
    expect(true, Clock.monotonicMs() - beganMs >= 500);
    expect(PutMessageStatus.SERVICE_NOT_AVAILABLE, gate.executeBeforePutMessage(new MessageExt()).getPutMessageStatus());
  }

  private static void progress() {
    String transactions = "RMQ_SYS_TRANS_HALF_TOPIC@CID_RMQ_SYS_TRANS";
    String revivals = "rmq_sys_REVIVE_LOG_main@CID_RMQ_SYS_REVIVE_GROUP";
    Map<String, Map<Integer, Long>> own = new HashMap<>();
    for (String subscription : new String[] {transactions, revivals, "orders@billing"}) {
      own.put(subscription, new HashMap<>(Map.of(0, 5L, 1, 5L)));
    }
    OffsetCopier.distrustOthers(own, Map.of(revivals, Set.of(1), "orders@billing", Set.of(1)));
    expect(Map.of(transactions, Map.of(), revivals, Map.of(1, 5L), "orders@billing", Map.of(0, 0L, 1, 5L)), own);
  }

  /** All four fetches have the same key in RocketMQ, or get it when their time is changed. */
  private static void checkpoints() {
    CheckpointKeys keys = new CheckpointKeys();
    expect(popRecord("g", 1, 110, 500), keys.separate(popRecord("g", 1, 110, 500)));
    expect(popRecord("g", 11, 10, 501), keys.separate(popRecord("g", 11, 10, 500)));
    expect(popRecord("g1", 1, 10, 502), keys.separate(popRecord("g1", 1, 10, 500)));
    expect(popRecord("g", 1, 110, 503), keys.separate(popRecord("g", 1, 110, 501)));

    // An acknowledgement has to find the checkpoint of its own fetch.
    expect(popRecord("g", 11, 10, 501), keys.separate(popRecord("g", 11, 10, 500)));
    expect(popRecord("g", 1, 110, 500), keys.separate(popRecord("g", 1, 110, 500)));

    String foreign = popRecord("g", 11, 10, 500).replace("500", "soon");
    expect(foreign, keys.separate(foreign));
    expect("{}", keys.separate("{}"));

    keys.beginScan();
    expect(popRecord("g", 11, 10, 500), keys.separate(popRecord("g", 11, 10, 500)));
  }

  private static String popRecord(String group, int queue, long offset, long timeMs) {
    return "{\"c\":\"%s\",\"d\":[0,1],\"it\":6000,\"pt\":%d,\"q\":%d,\"so\":%d,\"t\":\"orders\"}".formatted(group, timeMs, queue, offset);
  }

  private static void fault(Path store) {
    new OwnFault(store).set(OwnFault.LOG_DIFFERS, 4_096, "its log differs");
    OwnFault restarted = new OwnFault(store);
    expect(true, restarted.current() != null);
    expect(4_096L, restarted.current().logOffset);
    restarted.clear();
    expect(null, new OwnFault(store).current());
  }

  static void expect(Object expected, Object actual) {
    if (!Objects.equals(expected, actual)) throw new AssertionError("expected " + expected + ", but got " + actual);
  }
}
