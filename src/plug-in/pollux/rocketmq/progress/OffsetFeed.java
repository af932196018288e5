package pollux.rocketmq.progress;

import io.netty.channel.ChannelHandlerContext;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import org.apache.rocketmq.remoting.protocol.body.ConsumerOffsetSerializeWrapper;
import org.apache.rocketmq.store.CommitLog.GroupCommitRequest;
import org.apache.rocketmq.store.PutMessageStatus;
import pollux.rocketmq.membership.MasterEpoch;
import pollux.rocketmq.membership.Mastership;
import pollux.rocketmq.membership.SlaveConnections;
import pollux.rocketmq.membership.WaitingSends;
import pollux.rocketmq.peers.OutdatedPlugIn;
import pollux.rocketmq.peers.SlaveRequests;
import pollux.rocketmq.requests.HeldAnswer;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.support.BrokerLog;

/**
 * Gives a master's consumer offsets to the {@link OffsetCopier} of each slave, as they change. RocketMQ copies them every
 * 12 s, and 5.5.0 never does. A successor without a group's offsets lets that group start at the end of its queues.
 *
 * <p>A slave's request waits for the next round, and its next request confirms that round. The journal and the waiting
 * requests belong to the feed's own thread, so that a large table delays neither sends nor proposals.
 */
public final class OffsetFeed {
  static final long ROUND_MS = 500;
  /** How long a change waits for the slaves. mqadmin gives up after 5 s. */
  private static final long COPY_TIMEOUT_MS = 3_000;
  /** About 200 kB, so that an answer fits a frame, and arrives in time over a narrow line. */
  private static final int MAX_CHANGES_OF_PAGE = 10_000;

  private final BrokerController broker;
  private final Mastership mastership;
  private final SlaveConnections slaves;
  private final Supplier<String> metadataVersion;
  private final SlaveRequests requests;
  /** Null while this broker is not the master. */
  private MasterEpoch epoch;
  private OffsetJournal journal;
  /** They wait for a change's number as sends wait for an offset of the log. */
  private WaitingSends awaitedCopies;
  /** By slave: answers a slave that has copied all changes. */
  private final Map<Long, Runnable> waitingRequests = new HashMap<>();
  /** Shared by all who have asked for a round that has not begun. Guarded by this object's lock. */
  private CompletableFuture<PutMessageStatus> nextCopies;

  public OffsetFeed(BrokerController broker, Mastership mastership, SlaveConnections slaves, Supplier<String> metadataVersion) {
    this.broker = broker;
    this.mastership = mastership;
    this.slaves = slaves;
    this.metadataVersion = metadataVersion;
    requests = new SlaveRequests(slaves, "pollux-offset-feed");
  }

  public void start() {
    requests.repeat(this::nextRound, ROUND_MS);
  }

  public void shutdown() {
    requests.shutdown();
  }

  /** Takes a request for all offsets from a slave with the plug-in. Returns null if the answer follows later. */
  public RemotingCommand take(ChannelHandlerContext connection, RemotingCommand request) {
    // RocketMQ's own periodic copy gets no offsets, because it could overwrite newer ones from this feed.
    if (Processors.fieldOf(request, OffsetCopier.CURSOR) == null) return answerWith(new ConsumerOffsetSerializeWrapper());
    return requests.take(connection, request, this::serve);
  }

  /** Completes with PUT_OK once the members have the offsets that the master has now, if {@code ofChange} lasts that long. */
  public synchronized CompletableFuture<PutMessageStatus> awaitCopies(MasterEpoch ofChange) {
    if (nextCopies == null) {
      nextCopies = new CompletableFuture<>();
      requests.execute(this::beginAwaitedRound);
    }
    return nextCopies.thenApply(status -> mastership.masterEpoch() == ofChange ? status : PutMessageStatus.FLUSH_SLAVE_TIMEOUT);
  }

  private synchronized CompletableFuture<PutMessageStatus> takeNextCopies() {
    CompletableFuture<PutMessageStatus> copies = nextCopies;
    nextCopies = null;
    return copies;
  }

  private void beginAwaitedRound() {
    CompletableFuture<PutMessageStatus> copies = takeNextCopies();
    nextRound();
    if (epoch == null) {
      copies.complete(PutMessageStatus.FLUSH_SLAVE_TIMEOUT);
      return;
    }
    GroupCommitRequest awaited = new GroupCommitRequest(journal.lastChange(), COPY_TIMEOUT_MS);
    awaited.future().thenAccept(copies::complete);
    awaitedCopies.add(awaited);
    answerAwaitedCopies();
  }

  private void nextRound() {
    boolean isNewEpoch = epoch != mastership.masterEpoch();
    if (isNewEpoch) changeEpoch();
    if (epoch == null) return;
    boolean hasAddedOrRemoved = journal.record(broker.getConsumerOffsetManager().getOffsetTable());
    List<Runnable> due = new ArrayList<>(waitingRequests.values());
    waitingRequests.clear();
    due.forEach(Runnable::run);
    // RocketMQ writes its file every 5 s. After a crash, an older offset repeats messages. But a missing one skips them, and
    // so does one that counts the messages of a deleted topic.
    if (hasAddedOrRemoved && !isNewEpoch) broker.getConsumerOffsetManager().persist();
    answerAwaitedCopies();
  }

  /** The slaves of an ended epoch get no answer. They have a new master, or ask again after their timeout. */
  private void changeEpoch() {
    if (epoch != null) {
      awaitedCopies.end();
      answerAwaitedCopies();
    }
    waitingRequests.clear();
    epoch = mastership.masterEpoch();
    journal = new OffsetJournal();
    awaitedCopies = new WaitingSends();
  }

  private void serve(long slaveId, RemotingCommand request, HeldAnswer held) {
    if (epoch != mastership.masterEpoch()) nextRound();
    if (epoch == null) {
      held.refuse(HeldAnswer.NOT_MASTER);
      return;
    }
    String cursor = Processors.fieldOf(request, OffsetCopier.CURSOR);
    long copiedChange = journal.changeOf(cursor);
    boolean isSweep = Processors.fieldOf(request, OffsetCopier.IS_SWEEP) != null;
    if (!isSweep) journal.copied(slaveId, cursor);
    answerAwaitedCopies();
    // The journal has noted the slave by now, so no change of offsets is confirmed while a refused slave is still a member.
    if (Processors.fieldOf(request, OffsetCopier.TAKES_PAGES) == null) {
      refuseOutdated(slaveId, held);
      return;
    }
    slaves.notePlugIn(slaveId);
    // A sweep would repeat old removals of offsets that exist again.
    Runnable send = () -> sendPage(held, slaveId, copiedChange, journal.pageAfter(copiedChange, MAX_CHANGES_OF_PAGE, !isSweep));
    if (isSweep || copiedChange < journal.lastChange()) send.run();
    else waitingRequests.put(slaveId, send);
  }

  private void refuseOutdated(long slaveId, HeldAnswer held) {
    String refusal = OutdatedPlugIn.refusalOf(slaveId);
    if (slaves.keepOut(slaveId)) BrokerLog.LOG.error("pollux: {}", refusal);
    held.refuse(refusal);
  }

  private void sendPage(HeldAnswer held, long slaveId, long copiedChange, OffsetJournal.Page page) {
    ConsumerOffsetSerializeWrapper changes = new ConsumerOffsetSerializeWrapper();
    changes.setOffsetTable(page.offsets);
    RemotingCommand answer = answerWith(changes);
    answer.addExtField(OffsetCopier.CURSOR, page.cursor);
    answer.addExtField(OffsetCopier.METADATA_VERSION, metadataVersion.get());
    if (!page.isLast) answer.addExtField(OffsetCopier.HAS_MORE, "true");
    if (copiedChange == OffsetJournal.NO_CHANGE) {
      answer.addExtField(OffsetCopier.BEGINS_WHOLE_TABLE, "true");
      ServiceProgress.addDelaysTo(answer, broker);
    }
    ServiceProgress.addTimersTo(answer, broker);
    // The progress of POP consumers and of the broker's own services relies on messages that the slave may not have yet.
    held.sendAfter(epoch.awaitWholeLogAt(slaveId), answer, HeldAnswer.LOG_UNCONFIRMED);
  }

  private RemotingCommand answerWith(ConsumerOffsetSerializeWrapper offsets) {
    offsets.setDataVersion(broker.getConsumerOffsetManager().getDataVersion());
    RemotingCommand answer = RemotingCommand.createResponseCommand(ResponseCode.SUCCESS, null);
    answer.setBody(offsets.encode());
    return answer;
  }

  private void answerAwaitedCopies() {
    Set<Long> copying = new HashSet<>(epoch.membership.awaited());
    // A slave that has asked earlier in this epoch may have been restarted without the plug-in.
    copying.removeIf(slaves::isConnectedWithoutPlugIn);
    awaitedCopies.answer(journal.changeOfAll(copying));
  }
}
