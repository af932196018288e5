package pollux.rocketmq.comparison;

import static pollux.rocketmq.comparison.ComparisonProtocol.BLOCK_BYTES;
import static pollux.rocketmq.comparison.ComparisonProtocol.MAX_QUEUES;
import static pollux.rocketmq.comparison.ComparisonProtocol.endOfBlock;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.util.ArrayList;
import java.util.List;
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

  static final class LogDifference {
    final long recordStart;
    final long blockEnd;
    final boolean awaitsWitness;
    final boolean mayCopy;

    private LogDifference(RemotingCommand answer) {
      recordStart = Processors.numberOf(answer, ComparisonProtocol.RECORD_START);
      blockEnd = Processors.numberOf(answer, ComparisonProtocol.BLOCK_END);
      awaitsWitness = Boolean.parseBoolean(Processors.fieldOf(answer, ComparisonProtocol.AWAITS_WITNESS));
      mayCopy = Boolean.parseBoolean(Processors.fieldOf(answer, ComparisonProtocol.MAY_COPY));
    }
  }

  private final MasterClient master;
  private final BrokerStore store;
  private int pagesOfQueues = 1;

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

  /** Compares the longest range that ends at this offset. Returns the first difference, or null. */
  LogDifference compareLogBefore(long to) throws Exception {
    long lastBlock = to - to % BLOCK_BYTES;
    long from = Math.max(store.log.start(), lastBlock - (long) (ComparisonProtocol.MAX_BLOCKS - 1) * BLOCK_BYTES);
    if (from >= to) return null;
    long dispatchedUpTo = store.dispatchedUpTo();
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    DataOutputStream body = new DataOutputStream(bytes);
    body.writeLong(from);
    body.writeLong(to);
    body.writeLong(store.log.hasBrokenHeaderAt(dispatchedUpTo) ? dispatchedUpTo : -1);
    for (long block = from; block < to; block = endOfBlock(block, to)) body.writeLong(store.log.checksum(block, endOfBlock(block, to)));
    RemotingCommand answer = send(ComparisonProtocol.LOG, bytes);
    return Processors.fieldOf(answer, ComparisonProtocol.RECORD_START) == null ? null : new LogDifference(answer);
  }

  /** Returns the master's outlines of the differing queues on the first page that has any. */
  List<QueueOutline> compareQueues(long outlinedAt) throws Exception {
    List<QueueName> names = new ArrayList<>(store.queues.names());
    pagesOfQueues = 1 + names.size() / MAX_QUEUES;
    for (int from = 0; ; from += MAX_QUEUES - 1) {
      int to = Math.min(names.size(), from + MAX_QUEUES);
      boolean isLastPage = to == names.size();
      List<QueueOutline> differing = comparePage(names.subList(from, to), outlinedAt, from == 0, isLastPage);
      if (!differing.isEmpty() || isLastPage) return differing;
    }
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

  private List<QueueOutline> comparePage(List<QueueName> names, long outlinedAt, boolean isFirst, boolean isLast) throws Exception {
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
    List<QueueOutline> differing = QueueOutline.readAll(new DataInputStream(new ByteArrayInputStream(answer.getBody())));
    // With RocksDB, a queue may be missing from the names only because nothing has used it. This use lists it for the next attempt.
    for (QueueOutline outline : differing) store.queues.entriesOf(outline.name);
    return differing;
  }

  private RemotingCommand send(String step, ByteArrayOutputStream body) throws Exception {
    RemotingCommand request = requestFor(step);
    request.setBody(body.toByteArray());
    return master.send(request, REQUEST_TIMEOUT_MS);
  }

  private RemotingCommand requestFor(String step) {
    RemotingCommand request = master.newRequest();
    request.addExtField(ComparisonProtocol.STEP, step);
    return request;
  }
}
