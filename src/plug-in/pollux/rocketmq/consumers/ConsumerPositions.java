package pollux.rocketmq.consumers;

import io.netty.channel.ChannelHandlerContext;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.common.sysflag.PullSysFlag;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import org.apache.rocketmq.remoting.protocol.header.PullMessageResponseHeader;
import org.apache.rocketmq.store.PutMessageStatus;
import pollux.rocketmq.membership.MasterEpoch;
import pollux.rocketmq.progress.OffsetFeed;
import pollux.rocketmq.requests.ClientLibrary;
import pollux.rocketmq.requests.HeldAnswer;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.role.Role;
import pollux.rocketmq.store.BrokerStore;
import pollux.rocketmq.store.QueueEntries;

/**
 * Applies {@link FirstOffsets} and {@link StalePositions} to the requests with which consumers read and commit at a master.
 *
 * <p>A broker without a role serves no consumer. Its configuration file may still call it the master, and its store may be
 * older than the set's. It would then deliver deleted messages, and move consumers to its own queues' ends.
 */
public final class ConsumerPositions {
  /** Further requests do not wait. They are refused if they need a copy of the offsets, and otherwise served at once. */
  private static final int MAX_DEFERRED_REQUESTS = 10_000;
  private static final String FIRST_OFFSET_UNCONFIRMED = "The slaves have not confirmed the offset at which this consumer group begins.";

  private final BrokerController broker;
  private final Role role;
  private final OffsetFeed offsets;
  private final BrokerStore store;
  private final UncopiedOffsets uncopied = new UncopiedOffsets();
  private final FirstOffsets firstOffsets;
  private final StalePositions stalePositions = new StalePositions();
  private final Semaphore deferrals = new Semaphore(MAX_DEFERRED_REQUESTS);

  public ConsumerPositions(BrokerController broker, Role role, OffsetFeed offsets, BrokerStore store) {
    this.broker = broker;
    this.role = role;
    this.offsets = offsets;
    this.store = store;
    firstOffsets = new FirstOffsets(broker, store, uncopied);
  }

  public void install() {
    Processors.intercept(broker, this::pull, RequestCode.PULL_MESSAGE, RequestCode.LITE_PULL_MESSAGE);
    Processors.intercept(broker, this::pop, RequestCode.POP_MESSAGE);
    Processors.intercept(broker, this::commit, RequestCode.UPDATE_CONSUMER_OFFSET);
  }

  private RemotingCommand pull(ChannelHandlerContext connection, RemotingCommand request, Processors.Stock stock) throws Exception {
    MasterEpoch epoch = role.masterEpoch();
    if (epoch == null && role.following() == null) return HeldAnswer.refusal("This broker has no role yet.");
    ConsumerRequest pull = epoch == null ? null : ConsumerRequest.of(broker, request);
    if (pull == null || pull.queueId < 0) return stock.processor.processRequest(connection, request);
    if (!epoch.cleanlinessKnown.isDone() && defer(epoch.cleanlinessKnown, connection, request, stock, this::pull)) return null;
    GroupQueue queue = new RequestedQueue(pull, store, epoch);
    OptionalLong validPosition = stalePositions.checkPull(connection.channel(), queue, Processors.numberOf(request, "queueOffset"));
    if (validPosition.isPresent()) return movedTo(validPosition.getAsLong(), queue.entries());
    removeStaleCommit(connection, request, queue);
    if (firstOffsets.commitForPull(pull)) return repeatAfterCopy(epoch, connection, request, stock, this::pull);
    return stock.processor.processRequest(connection, request);
  }

  private static RemotingCommand movedTo(long position, QueueEntries entries) {
    RemotingCommand answer = RemotingCommand.createResponseCommand(PullMessageResponseHeader.class);
    answer.setCode(ResponseCode.PULL_OFFSET_MOVED);
    answer.setRemark("pollux: this position may count messages that the queue no longer has.");
    PullMessageResponseHeader header = (PullMessageResponseHeader) answer.readCustomHeader();
    header.setNextBeginOffset(position);
    header.setMinOffset(entries.firstIndex());
    header.setMaxOffset(entries.endIndex());
    header.setSuggestWhichBrokerId(MixAll.MASTER_ID);
    return answer;
  }

  /** A pull can carry a commit. That of a C++ consumer which was sent back can be higher than the pull's own position. */
  private void removeStaleCommit(ChannelHandlerContext connection, RemotingCommand pull, GroupQueue queue) {
    int flags = (int) Processors.numberOf(pull, "sysFlag");
    if (flags < 0 || !PullSysFlag.hasCommitOffsetFlag(flags)) return;
    long offset = Processors.numberOf(pull, "commitOffset");
    if (offset <= Processors.numberOf(pull, "queueOffset") && stalePositions.admitsCommit(connection.channel(), queue, offset)) return;
    pull.addExtField("sysFlag", String.valueOf(PullSysFlag.clearCommitOffsetFlag(flags)));
  }

  private RemotingCommand pop(ChannelHandlerContext connection, RemotingCommand request, Processors.Stock stock) throws Exception {
    MasterEpoch epoch = role.masterEpoch();
    // Only a master can store the checkpoint by which an unacknowledged message is delivered again.
    if (epoch == null) return HeldAnswer.refusal(HeldAnswer.NOT_MASTER);
    ConsumerRequest pop = ConsumerRequest.of(broker, request);
    if (pop != null && firstOffsets.commitForPop(pop)) return repeatAfterCopy(epoch, connection, request, stock, this::pop);
    return stock.processor.processRequest(connection, request);
  }

  /** Consumers commit without asking for an answer. An operator's tool asks for one, and may set any offset. */
  private RemotingCommand commit(ChannelHandlerContext connection, RemotingCommand request, Processors.Stock stock) throws Exception {
    MasterEpoch epoch = role.masterEpoch();
    ConsumerRequest commit = epoch == null || ClientLibrary.awaitsAnswer(request) ? null : ConsumerRequest.of(broker, request);
    if (commit == null || commit.queueId < 0) return stock.processor.processRequest(connection, request);
    if (!epoch.cleanlinessKnown.isDone() && defer(epoch.cleanlinessKnown, connection, request, stock, this::commit)) return null;
    GroupQueue queue = new RequestedQueue(commit, store, epoch);
    boolean isAdmitted = stalePositions.admitsCommit(connection.channel(), queue, Processors.numberOf(request, "commitOffset"));
    return isAdmitted ? stock.processor.processRequest(connection, request) : null;
  }

  /**
   * The request is refused if a member has not confirmed in time, and the consumer then asks again. That member may already be
   * the new master, at which the group would begin anew and skip what was sent in between.
   */
  private RemotingCommand repeatAfterCopy(
      MasterEpoch epoch, ChannelHandlerContext connection, RemotingCommand request, Processors.Stock stock, Processors.Interceptor again) {
    long lastNumber = uncopied.lastNumber();
    CompletableFuture<PutMessageStatus> copies = offsets.awaitCopies(epoch);
    Processors.Interceptor resumed = (sameConnection, sameRequest, sameStock) -> {
      if (copies.join() != PutMessageStatus.PUT_OK) return HeldAnswer.refusal(FIRST_OFFSET_UNCONFIRMED);
      uncopied.copiedUpTo(lastNumber);
      return again.intercept(sameConnection, sameRequest, sameStock);
    };
    return defer(copies, connection, request, stock, resumed) ? null : HeldAnswer.refusal(FIRST_OFFSET_UNCONFIRMED);
  }

  /** Runs {@code then} on the request's own threads once {@code event} has happened. Returns false if too many requests wait. */
  private boolean defer(
      CompletableFuture<?> event, ChannelHandlerContext connection, RemotingCommand request, Processors.Stock stock, Processors.Interceptor then) {
    if (!deferrals.tryAcquire()) return false;
    event.thenRun(() -> {
      deferrals.release();
      Processors.resume(connection, request, stock, then);
    });
    return true;
  }
}
