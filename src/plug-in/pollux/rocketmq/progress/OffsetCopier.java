package pollux.rocketmq.progress;

import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.LongSupplier;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.offset.ConsumerOffsetManager;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RemotingSerializable;
import org.apache.rocketmq.remoting.protocol.body.ConsumerOffsetSerializeWrapper;
import pollux.rocketmq.peers.MasterClient;
import pollux.rocketmq.peers.SlaveLoop;
import pollux.rocketmq.release.PrivateFields;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.support.BrokerLog;
import pollux.rocketmq.support.Clock;

/**
 * Copies consumer offsets from the {@link OffsetFeed} of one master: first the whole table page by page, and then its changes.
 *
 * <p>Once a minute a sweep copies the whole table again, to repair offsets that somebody else has written at this slave.
 * The sweep has a cursor of its own, and takes turns with the changes, so that it never holds them up.
 */
public final class OffsetCopier extends SlaveLoop {
  static final String CURSOR = "polluxCursor";
  /** A master refuses a request without this field, because it comes from the plug-in of 0.5.0. */
  static final String TAKES_PAGES = "polluxTakesPages";
  static final String IS_SWEEP = "polluxIsSweep";
  static final String HAS_MORE = "polluxHasMore";
  /** Marks the first page of the whole table. */
  static final String BEGINS_WHOLE_TABLE = "polluxIsWholeTable";
  static final String METADATA_VERSION = "polluxMetadataVersion";
  private static final String NO_CURSOR = "none";
  /** The master waits for its next round, and then for up to its default {@code slaveTimeout}. */
  private static final long REQUEST_TIMEOUT_MS = OffsetFeed.ROUND_MS + 4_000;
  private static final long FAILURE_PAUSE_MS = 200;
  /** A master without the plug-in answers with its whole table, so it is asked no more often than RocketMQ asks it. */
  private static final long STOCK_MASTER_PAUSE_MS = 12_000;
  private static final long SWEEP_PERIOD_MS = 60_000;

  /** What an answer of the master says about its topics and groups. */
  public static final class MetadataOffer {
    /** Changes with the master's topics and groups. Null if the master has no {@code MetadataFeed}. */
    public final String version;
    /** Where this slave's log ended before it asked. So that version has the topics of all earlier messages. */
    public final long logEnd;

    MetadataOffer(String version, long logEnd) {
      this.version = version;
      this.logEnd = logEnd;
    }
  }

  private final BrokerController broker;
  private final MasterClient master;
  private final LongSupplier logEnd;
  private String cursor = NO_CURSOR;
  /** Null between two sweeps. */
  private String sweepCursor;
  private long sweepDueAtMs = Clock.monotonicMs() + SWEEP_PERIOD_MS;
  /** The queues of each subscription on the pages so far. Null unless the whole table is being copied. */
  private Map<String, Set<Integer>> queuesOfMaster;
  private volatile boolean hasCopiedAll;
  private volatile boolean mustBeginAgain;
  private volatile boolean hasStockMaster;
  private volatile boolean hasOutdatedMaster;
  private volatile MetadataOffer metadataOffer;
  private volatile long copiedAtMs = Clock.monotonicMs();

  public OffsetCopier(BrokerController broker, MasterClient master, LongSupplier logEnd) {
    super("pollux-offset-copier", "copy consumer offsets from " + master.address, FAILURE_PAUSE_MS);
    this.broker = broker;
    this.master = master;
    this.logEnd = logEnd;
  }

  public boolean hasCopiedAll() {
    return !mustBeginAgain && hasCopiedAll;
  }

  /** False under a master without the plug-in, which offers no such copy. */
  public boolean awaitsFirstCopy() {
    return !hasStockMaster && !hasCopiedAll();
  }

  /** Whether the master's last answer came from the plug-in of 0.5.0, which has a feed of offsets and none of metadata. */
  public boolean hasOutdatedMaster() {
    return hasOutdatedMaster;
  }

  /** Null until the master has answered. */
  public MetadataOffer metadataOffer() {
    return metadataOffer;
  }

  /** The time since the slave last had all offsets. Empty if the master has no feed. */
  public OptionalLong ageMs() {
    return hasStockMaster ? OptionalLong.empty() : OptionalLong.of(Clock.monotonicMs() - copiedAtMs);
  }

  /** A slave that was down has missed the removal of a deleted topic's offsets. The topic may exist again, so it then copies all offsets anew. */
  public synchronized void forgetTopic(String topic) {
    if (isStopped()) return;
    broker.getConsumerOffsetManager().cleanOffsetByTopic(topic);
    mustBeginAgain = true;
  }

  private synchronized void beginAgainIfNeeded() {
    if (!mustBeginAgain) return;
    cursor = NO_CURSOR;
    hasCopiedAll = false;
    mustBeginAgain = false;
  }

  @Override
  protected void step() throws Exception {
    beginAgainIfNeeded();
    long logEndBefore = logEnd.getAsLong();
    RemotingCommand answer = master.send(requestFor(cursor), REQUEST_TIMEOUT_MS);
    metadataOffer = new MetadataOffer(Processors.fieldOf(answer, METADATA_VERSION), logEndBefore);
    hasStockMaster = Processors.fieldOf(answer, CURSOR) == null;
    hasOutdatedMaster = !hasStockMaster && metadataOffer.version == null;
    if (hasStockMaster) {
      report(BrokerLog.LOG::info, "leaves the consumer offsets to RocketMQ's own copy, because " + master.address + " runs without the plug-in.");
      pause(STOCK_MASTER_PAUSE_MS);
      copiedAtMs = Clock.monotonicMs();
      return;
    }
    applyChanges(answer);
    cursor = Processors.fieldOf(answer, CURSOR);
    if (!isLastPage(answer)) return;
    copiedAtMs = Clock.monotonicMs();
    report(BrokerLog.LOG::info, "copies consumer offsets from " + master.address + ".");
    if (Clock.monotonicMs() >= sweepDueAtMs) {
      sweepDueAtMs = Clock.monotonicMs() + SWEEP_PERIOD_MS;
      sweepCursor = NO_CURSOR;
    }
    if (sweepCursor != null) sweepNextPage();
  }

  private void sweepNextPage() throws Exception {
    RemotingCommand request = requestFor(sweepCursor);
    request.addExtField(IS_SWEEP, "true");
    // A sweep whose page fails is given up until the next one is due.
    sweepCursor = null;
    RemotingCommand answer = master.send(request, REQUEST_TIMEOUT_MS);
    if (Processors.fieldOf(answer, CURSOR) == null) return;
    synchronized (this) {
      if (!isStopped()) apply(offsetsIn(answer));
    }
    if (!isLastPage(answer)) sweepCursor = Processors.fieldOf(answer, CURSOR);
  }

  private RemotingCommand requestFor(String after) {
    RemotingCommand request = master.newRequest();
    request.addExtField(CURSOR, after);
    request.addExtField(TAKES_PAGES, "true");
    return request;
  }

  private static boolean isLastPage(RemotingCommand answer) {
    return Processors.fieldOf(answer, HAS_MORE) == null;
  }

  private static Map<String, ? extends Map<Integer, Long>> offsetsIn(RemotingCommand answer) {
    return RemotingSerializable.decode(answer.getBody(), ConsumerOffsetSerializeWrapper.class).getOffsetTable();
  }

  private synchronized void applyChanges(RemotingCommand answer) {
    if (isStopped()) return;
    boolean isFirstPage = Processors.fieldOf(answer, BEGINS_WHOLE_TABLE) != null;
    ServiceProgress.adoptTimers(answer, broker, isFirstPage);
    if (isFirstPage) {
      queuesOfMaster = new HashMap<>();
      ServiceProgress.adoptDelays(answer, broker);
      // A reset from this broker's time as master would override the copied offsets once it is the master again.
      PrivateFields.pendingResetsOf(broker.getConsumerOffsetManager()).clear();
    }
    Map<String, ? extends Map<Integer, Long>> copied = offsetsIn(answer);
    boolean hasAddedOrRemoved = apply(copied);
    ConsumerOffsetManager own = broker.getConsumerOffsetManager();
    if (queuesOfMaster == null) {
      // As at the master, a group's first offset and a deleted topic's lack of offsets have to survive a crash.
      if (hasAddedOrRemoved) own.persist();
      return;
    }
    copied.forEach((subscription, offsets) -> queuesOfMaster.computeIfAbsent(subscription, unused -> new HashSet<>()).addAll(offsets.keySet()));
    if (!isLastPage(answer)) return;
    distrustOthers(own.getOffsetTable(), queuesOfMaster);
    own.persist();
    queuesOfMaster = null;
    hasCopiedAll = true;
  }

  /** Returns whether the slave has got an offset for a group and queue that had none, or has lost one. */
  private boolean apply(Map<String, ? extends Map<Integer, Long>> copied) {
    ConsumerOffsetManager own = broker.getConsumerOffsetManager();
    boolean hasAddedOrRemoved = false;
    for (Map.Entry<String, ? extends Map<Integer, Long>> row : copied.entrySet()) {
      String[] topicAndGroup = row.getKey().split(ConsumerOffsetManager.TOPIC_GROUP_SEPARATOR, 2);
      for (Map.Entry<Integer, Long> change : row.getValue().entrySet()) {
        Map<Integer, Long> known = own.getOffsetTable().get(row.getKey());
        if (change.getValue() == OffsetJournal.REMOVED) {
          if (known != null) remove(row.getKey(), known, change.getKey());
          hasAddedOrRemoved = true;
          continue;
        }
        hasAddedOrRemoved |= known == null || !known.containsKey(change.getKey());
        own.commitOffset(master.address, topicAndGroup[1], topicAndGroup[0], change.getKey(), change.getValue());
      }
    }
    return hasAddedOrRemoved;
  }

  private void remove(String subscription, Map<Integer, Long> offsets, int queue) {
    offsets.remove(queue);
    if (offsets.isEmpty()) PrivateFields.removeOffsets(broker.getConsumerOffsetManager(), subscription);
  }

  private static boolean isOwnProgress(String subscription) {
    return subscription.contains(ConsumerOffsetManager.TOPIC_GROUP_SEPARATOR + MixAll.CID_RMQ_SYS_PREFIX);
  }

  /**
   * Deals with the offsets that the master lacks. A broker's own groups, such as the one that checks transactions, advance on
   * messages that a replaced master has truncated, so their offsets are removed.
   *
   * <p>An application's offset may count the messages of a deleted topic. But after an unsafe election it may be the group's only
   * one, and a group without an offset begins at the end of its queue. So it goes back to the start, where it skips nothing.
   */
  static void distrustOthers(Map<String, ? extends Map<Integer, Long>> own, Map<String, Set<Integer>> queuesOfMaster) {
    own.forEach((subscription, offsets) -> {
      Set<Integer> copied = queuesOfMaster.getOrDefault(subscription, Collections.emptySet());
      if (isOwnProgress(subscription)) offsets.keySet().retainAll(copied);
      else offsets.replaceAll((queue, offset) -> copied.contains(queue) ? offset : 0L);
    });
  }
}
