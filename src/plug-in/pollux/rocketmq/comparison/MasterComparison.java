package pollux.rocketmq.comparison;

import static pollux.rocketmq.comparison.ComparisonProtocol.endOfBlock;

import io.netty.channel.ChannelHandlerContext;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableSet;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import org.apache.rocketmq.store.DispatchRequest;
import pollux.rocketmq.membership.MasterEpoch;
import pollux.rocketmq.membership.Mastership;
import pollux.rocketmq.membership.Membership.Fitness;
import pollux.rocketmq.membership.SlaveConnection;
import pollux.rocketmq.membership.SlaveConnections;
import pollux.rocketmq.peers.SlaveRequests;
import pollux.rocketmq.requests.HeldAnswer;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.store.BrokerStore;
import pollux.rocketmq.store.ConsumeQueues;
import pollux.rocketmq.store.LogReader;
import pollux.rocketmq.store.QueueEntries;
import pollux.rocketmq.store.QueueName;
import pollux.rocketmq.store.QueueOutline;
import pollux.rocketmq.support.BrokerLog;
import pollux.rocketmq.support.Clock;

/**
 * The master's side of {@link ComparisonProtocol}. Where two copies differ, the master first checks its own. If that one
 * is wrong, the slave has the good copy, so it stays a member and the master reports its own fault.
 */
public final class MasterComparison {
  private static final long READ_CHECK_PERIOD_MS = 500;
  /** A slave's dispatcher can be ahead of its master's for a moment. */
  private static final long DISPATCH_WAIT_MS = 1_000;

  private final Mastership mastership;
  private final SlaveConnections slaves;
  /** Gets the id of a slave whose fitness has changed, so that the membership learns of that at once. */
  private final LongConsumer onVerdict;
  private final BrokerStore store;
  private final OwnFault fault;
  private final ReadCheck readCheck;
  private final SlaveRequests requests;

  public MasterComparison(Mastership mastership, SlaveConnections slaves, BrokerStore store, OwnFault fault, ReadCheck readCheck, LongConsumer onVerdict) {
    this.mastership = mastership;
    this.slaves = slaves;
    this.onVerdict = onVerdict;
    this.store = store;
    this.fault = fault;
    this.readCheck = readCheck;
    requests = new SlaveRequests(slaves, "pollux-comparison");
  }

  public void start() {
    requests.repeat(this::checkOwnCopy, READ_CHECK_PERIOD_MS);
  }

  public void shutdown() {
    requests.shutdown();
  }

  public RemotingCommand take(ChannelHandlerContext connection, RemotingCommand request) {
    return requests.take(connection, request, this::serve);
  }

  private void checkOwnCopy() {
    MasterEpoch epoch = mastership.masterEpoch();
    if (epoch == null) return;
    readCheck.check(epoch);
    OwnFault.Fault known = fault.current();
    boolean hasDamageExpired = known != null && known.logOffset <= store.log.start();
    if (hasDamageExpired) fault.clear();
  }

  private void serve(long slaveId, RemotingCommand request, HeldAnswer held) throws IOException, InterruptedException {
    MasterEpoch epoch = mastership.masterEpoch();
    SlaveConnection connection = slaves.newestOf(slaveId);
    if (epoch == null || connection == null) {
      held.refuse(epoch == null ? HeldAnswer.NOT_MASTER : "This slave has no replication connection.");
      return;
    }
    String step = Processors.fieldOf(request, ComparisonProtocol.STEP);
    RemotingCommand answer = RemotingCommand.createResponseCommand(ResponseCode.SUCCESS, null);
    answer.addExtField(ComparisonProtocol.STEP, step);
    switch (step) {
      case ComparisonProtocol.BEGIN:
        answer.addExtField(ComparisonProtocol.CONNECTION, connection.name);
        answer.addExtField(ComparisonProtocol.NEEDED_OFFSET, String.valueOf(connection.logEndAtStart));
        answer.addExtField(ComparisonProtocol.IS_MEMBER, String.valueOf(epoch.membership.awaited().contains(slaveId)));
        break;
      case ComparisonProtocol.LOG:
        compareLog(connection, bodyOf(request), answer);
        break;
      case ComparisonProtocol.QUEUES:
        compareQueues(epoch, bodyOf(request), answer);
        break;
      case ComparisonProtocol.VERDICT:
        takeVerdict(connection, request);
        break;
      default:
        throw new IOException("the step " + step + " is unknown");
    }
    held.send(answer);
  }

  private static DataInputStream bodyOf(RemotingCommand request) {
    return new DataInputStream(new ByteArrayInputStream(request.getBody()));
  }

  private void takeVerdict(SlaveConnection connection, RemotingCommand request) throws IOException {
    if (!connection.name.equals(Processors.fieldOf(request, ComparisonProtocol.CONNECTION))) {
      throw new IOException("the slave has reconnected during the comparison");
    }
    Fitness fitness = Boolean.parseBoolean(Processors.fieldOf(request, ComparisonProtocol.IS_EQUAL)) ? Fitness.FIT : Fitness.DIFFERS;
    if (fitness == Fitness.FIT) {
      connection.wasEqual = true;
      connection.differingBlock = -1;
    }
    if (connection.fitness.getAndSet(fitness) == fitness) return;
    if (fitness == Fitness.FIT) BrokerLog.LOG.info("pollux: the copy of broker {} equals this master's.", connection.getSlaveId());
    else BrokerLog.LOG.warn("pollux: the copy of broker {} differs from this master's.", connection.getSlaveId());
    // In a quiet set, the slave's next report would come only with its next heartbeat.
    onVerdict.accept(connection.getSlaveId());
  }

  private void compareLog(SlaveConnection connection, DataInputStream body, RemotingCommand answer) throws IOException {
    long from = body.readLong();
    long to = body.readLong();
    long brokenHeader = body.readLong();
    if (to - from > (long) ComparisonProtocol.MAX_BLOCKS * ComparisonProtocol.BLOCK_BYTES) throw new IOException("the range is too long");
    long recordStart = -1;
    long blockEnd = -1;
    long start = -1;
    for (long block = from; block < to; block = endOfBlock(block, to)) {
      long end = endOfBlock(block, to);
      long ofSlave = body.readLong();
      long own = store.log.checksum(block, end);
      boolean stopsDispatcher = block <= brokenHeader && brokenHeader < end;
      if (own == LogReader.MISSING || ofSlave == LogReader.MISSING || (own == ofSlave && !stopsDispatcher)) continue;
      // Each differing block is checked, because a repair copies all later blocks too.
      start = store.log.startOfRecordAt(block, start);
      if (!store.log.isIntact(start, end) || isOutvoted(connection, block)) {
        reportDamage(start, end);
      } else if (recordStart < 0) {
        recordStart = start;
        blockEnd = end;
        connection.differingBlock = block;
      }
    }
    if (recordStart < 0) return;
    OwnFault.Fault known = fault.current();
    answer.addExtField(ComparisonProtocol.RECORD_START, String.valueOf(recordStart));
    answer.addExtField(ComparisonProtocol.BLOCK_END, String.valueOf(blockEnd));
    boolean awaitsWitness = connection.wasEqual && slaves.witnessesBeside(connection).findAny().isPresent();
    answer.addExtField(ComparisonProtocol.AWAITS_WITNESS, String.valueOf(awaitsWitness));
    answer.addExtField(ComparisonProtocol.MAY_COPY, String.valueOf(known == null || known.logOffset <= recordStart));
  }

  /**
   * By default, only a message's body has a checksum. But if two slaves that were equal now differ in the same block, then it
   * is the master's block that has changed.
   */
  private boolean isOutvoted(SlaveConnection connection, long block) {
    OwnFault.Fault known = fault.current();
    boolean isKnownDamage = known != null && block < known.logOffset && known.logOffset <= block + ComparisonProtocol.BLOCK_BYTES;
    return isKnownDamage || (connection.wasEqual && slaves.witnessesBeside(connection).anyMatch(other -> other.differingBlock == block));
  }

  private void reportDamage(long recordStart, long blockEnd) {
    OwnFault.Fault known = fault.current();
    // A file that has just expired is no damage.
    if (recordStart < store.log.start() || (known != null && known.logOffset >= blockEnd)) return;
    fault.set(OwnFault.LOG_DAMAGED, blockEnd, "its log is damaged after offset " + recordStart + ", and a slave has another copy");
  }

  private void compareQueues(MasterEpoch epoch, DataInputStream body, RemotingCommand answer) throws IOException, InterruptedException {
    long outlinedAt = body.readLong();
    long logStartOfSlave = body.readLong();
    long equalUpTo = body.readLong();
    boolean isFirstPage = body.readBoolean();
    boolean isLastPage = body.readBoolean();
    List<QueueOutline> ofSlave = QueueOutline.readAll(body);
    awaitDispatch(outlinedAt);

    NavigableSet<QueueName> unlisted = store.queues.names();
    if (!isFirstPage) unlisted = unlisted.tailSet(ofSlave.get(0).name, true);
    if (!isLastPage) unlisted = unlisted.headSet(ofSlave.get(ofSlave.size() - 1).name, true);
    for (QueueOutline outline : ofSlave) unlisted.remove(outline.name);
    for (QueueName name : unlisted) ofSlave.add(QueueOutline.empty(name));

    List<QueueOutline> differing = new ArrayList<>();
    for (QueueOutline outline : ofSlave) {
      QueueEntries entries = store.queues.entriesOf(outline.name);
      QueueOutline own = QueueOutline.of(outline.name, entries, outlinedAt);
      if (outline.agreesWith(own, entries, logStartOfSlave) || store.deletedTopics.isDeletedSince(outline.name.topic, outlinedAt)) continue;
      long topicStart = startOfPresentTopic(outline, own, equalUpTo);
      boolean isOwnQueueWrong = reportIfMissing(epoch, own.name, outline.endIndex - 1, outline.lastLogOffset, topicStart)
          || reportIfMissing(epoch, own.name, outline.firstIndex, outline.firstLogOffset, topicStart);
      if (!isOwnQueueWrong && differing.size() < ComparisonProtocol.MAX_QUEUES) differing.add(own);
    }
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    QueueOutline.writeAll(differing, new DataOutputStream(bytes));
    answer.setBody(bytes.toByteArray());
  }

  private void awaitDispatch(long offset) throws IOException, InterruptedException {
    long deadlineMs = Clock.monotonicMs() + DISPATCH_WAIT_MS;
    // A dispatcher that has passed a file's padding is at the start of the next file, which may not exist yet.
    while (store.dispatchedUpTo() < Math.min(offset, store.log.end())) {
      if (Clock.monotonicMs() > deadlineMs) throw new IOException("the master has not dispatched its log up to " + offset);
      TimeUnit.MILLISECONDS.sleep(5);
    }
    store.lastDispatch.awaitQueued(DISPATCH_WAIT_MS);
  }

  /**
   * The offset of the log from which a slave's entries are known not to belong to a deleted topic of the same name. A master
   * without the plug-in leaves no tombstone, so a slave's queue can be older than the topic.
   */
  private long startOfPresentTopic(QueueOutline ofSlave, QueueOutline own, long equalUpTo) {
    boolean wasEqual = ofSlave.firstLogOffset != QueueEntries.UNREADABLE && ofSlave.firstLogOffset < equalUpTo;
    if (wasEqual && own.endIndex == 0) return ofSlave.firstLogOffset;
    if (own.firstLogOffset == QueueEntries.UNREADABLE) return Long.MAX_VALUE;
    boolean isOwnEntryBroken = own.firstLogOffset >= store.log.start() && messageOf(own.name, own.firstIndex, own.firstLogOffset) == null;
    return isOwnEntryBroken ? 0 : own.firstLogOffset;
  }

  /** Whether a slave's entry names a message of the master's log that the master's queue lacks. */
  private boolean reportIfMissing(MasterEpoch epoch, QueueName queue, long index, long logOffset, long topicStart) {
    DispatchRequest message = logOffset < topicStart ? null : messageOf(queue, index, logOffset);
    return message != null && readCheck.watchIfUnreadable(epoch, message);
  }

  /** The message at this offset of the log, if it has this queue and index. */
  private DispatchRequest messageOf(QueueName queue, long index, long logOffset) {
    DispatchRequest message = store.log.messageAt(logOffset);
    return message != null && ConsumeQueues.queueOf(message).equals(queue) && message.getConsumeQueueOffset() == index ? message : null;
  }
}
