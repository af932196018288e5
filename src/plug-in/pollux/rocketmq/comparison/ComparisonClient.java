package pollux.rocketmq.comparison;

import static pollux.rocketmq.comparison.ComparisonProtocol.MAX_QUEUES;
import static pollux.rocketmq.comparison.ComparisonProtocol.bodyOf;
import static pollux.rocketmq.comparison.ComparisonProtocol.endOfBlock;

import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableMap;
import java.util.NavigableSet;
import java.util.TreeMap;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import pollux.rocketmq.peers.MasterClient;
import pollux.rocketmq.peers.OutdatedPlugIn;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.store.BrokerStore;
import pollux.rocketmq.store.QueueName;
import pollux.rocketmq.store.QueueOutline;

/** Builds and sends a slave's requests of {@link ComparisonProtocol}. */
final class ComparisonClient {
  /** The master may have to read its part of the log from the disk. */
  private static final long REQUEST_TIMEOUT_MS = 15_000;
  /** A comparison asks for no further page once it has found this many differing queues. The next one finds the rest. */
  private static final int MAX_DIFFERING_QUEUES = 200_000;

  private final MasterClient master;
  private final BrokerStore store;
  private int pagesOfQueues = 1;
  private long damageEndAtMaster = OwnFault.NO_OFFSET;

  ComparisonClient(MasterClient master, BrokerStore store) {
    this.master = master;
    this.store = store;
  }

  /** Throws if the master does not compare, because its answers to the later steps would read as "no difference". */
  RemotingCommand begin() throws Exception {
    RemotingCommand answer = master.send(requestFor(ComparisonProtocol.BEGIN), REQUEST_TIMEOUT_MS);
    if (Processors.fieldOf(answer, ComparisonProtocol.STEP) == null) throw new IllegalStateException(OutdatedPlugIn.AT_MASTER);
    return answer;
  }

  /** Votes on the blocks that the answer to {@link #begin} asks about. */
  void castBallots(RemotingCommand begun) throws Exception {
    DataInputStream questions = bodyOf(begun);
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    DataOutputStream body = new DataOutputStream(bytes);
    while (questions.available() > 0) {
      DisputedBlock block = DisputedBlock.read(questions);
      Ballot ballot = block.ballotOf(store);
      if (ballot == null) continue;
      block.write(body);
      ballot.write(body);
    }
    if (bytes.size() > 0) send(ComparisonProtocol.BALLOTS, bytes);
  }

  /** Compares the longest range that ends at this offset. Returns the first difference, or null. */
  LogDifference compareLogBefore(long to) throws Exception {
    long from = Math.max(store.log.start(), ComparisonProtocol.startOfRange(to));
    if (from >= to) return null;
    long dispatchedUpTo = store.dispatchedUpTo();
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    DataOutputStream body = new DataOutputStream(bytes);
    body.writeLong(from);
    body.writeLong(to);
    body.writeLong(store.log.hasBrokenHeaderAt(dispatchedUpTo) ? dispatchedUpTo : -1);
    for (long block = from; block < to; block = endOfBlock(block, to)) body.writeLong(store.log.checksum(block, endOfBlock(block, to)));
    RemotingCommand answer = send(ComparisonProtocol.LOG, bytes);
    damageEndAtMaster = Processors.numberOf(answer, ComparisonProtocol.DAMAGE_END);
    long recordStart = Processors.numberOf(answer, ComparisonProtocol.RECORD_START);
    if (recordStart < 0) return null;
    Obstacle obstacle = Obstacle.in(answer);
    // A master with the plug-in of 0.6.0 names no obstacle, and knows only this one.
    if (obstacle == null && !ComparisonProtocol.isSet(answer, ComparisonProtocol.MAY_COPY)) obstacle = Obstacle.MASTER_DAMAGED;
    return new LogDifference(recordStart, Processors.numberOf(answer, ComparisonProtocol.BLOCK_END), obstacle);
  }

  long damageEndAtMaster() {
    return damageEndAtMaster;
  }

  /** Collects the differences of all pages, so that one rebuild repairs them all. */
  QueueDifferences compareQueues(long outlinedAt) throws Exception {
    NavigableSet<QueueName> names = store.queues.namesWithEntries();
    pagesOfQueues = 1 + names.size() / MAX_QUEUES;
    NavigableMap<QueueName, QueueOutline> differing = new TreeMap<>();
    Obstacle obstacle = null;
    QueueName start = null;
    do {
      List<QueueName> page = pageOf(names, start);
      QueueName last = page.isEmpty() ? null : page.get(page.size() - 1);
      boolean isLastPage = last == null || names.higher(last) == null;
      QueueDifferences found = comparePage(page, outlinedAt, start == null, isLastPage);
      for (QueueOutline outline : found.ofMaster) differing.put(outline.name, outline);
      if (obstacle == null) obstacle = found.obstacle;
      // A full answer covers only the beginning of the page, so the next page goes on from its last queue.
      if (found.ofMaster.size() >= MAX_QUEUES) start = differing.lastKey();
      else start = isLastPage ? null : last;
    } while (start != null && differing.size() < MAX_DIFFERING_QUEUES);
    return new QueueDifferences(new ArrayList<>(differing.values()), obstacle);
  }

  int pagesOfQueues() {
    return pagesOfQueues;
  }

  void sendVerdict(RemotingCommand begun, boolean isEqual) throws Exception {
    RemotingCommand request = requestFor(ComparisonProtocol.VERDICT);
    request.addExtField(ComparisonProtocol.CONNECTION, Processors.fieldOf(begun, ComparisonProtocol.CONNECTION));
    request.addExtField(ComparisonProtocol.IS_EQUAL, String.valueOf(isEqual));
    master.send(request, REQUEST_TIMEOUT_MS);
  }

  /** {@code start} is null for the first page. Otherwise it begins the page, even if this slave has no such queue. */
  private static List<QueueName> pageOf(NavigableSet<QueueName> names, QueueName start) {
    List<QueueName> page = new ArrayList<>();
    if (start != null) page.add(start);
    for (QueueName name : start == null ? names : names.tailSet(start, false)) {
      if (page.size() == MAX_QUEUES) break;
      page.add(name);
    }
    return page;
  }

  private QueueDifferences comparePage(List<QueueName> names, long outlinedAt, boolean isFirst, boolean isLast) throws Exception {
    List<QueueOutline> outlines = new ArrayList<>();
    for (QueueName name : names) outlines.add(QueueOutline.of(name, store.queues.entriesOf(name), outlinedAt));
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    DataOutputStream body = new DataOutputStream(bytes);
    body.writeLong(outlinedAt);
    // Read after the outlines, so that a file which expires in between does not look like missing entries.
    body.writeLong(store.log.start());
    body.writeLong(store.queuesEqualUpTo);
    body.writeBoolean(isFirst);
    body.writeBoolean(isLast);
    QueueOutline.writeAll(outlines, body);
    RemotingCommand answer = send(ComparisonProtocol.QUEUES, bytes);
    List<QueueOutline> differing = QueueOutline.readAll(bodyOf(answer));
    // With RocksDB, a queue may be missing from the names only because nothing has used it. This use lists it for the next attempt.
    for (QueueOutline outline : differing) store.queues.entriesOf(outline.name);
    return new QueueDifferences(differing, Obstacle.in(answer));
  }

  private RemotingCommand send(String step, ByteArrayOutputStream body) throws Exception {
    RemotingCommand request = requestFor(step);
    request.setBody(body.toByteArray());
    return master.send(request, REQUEST_TIMEOUT_MS);
  }

  private RemotingCommand requestFor(String step) {
    RemotingCommand request = master.newRequest();
    request.addExtField(ComparisonProtocol.STEP, step);
    request.addExtField(ComparisonProtocol.VOTES, "true");
    return request;
  }
}
