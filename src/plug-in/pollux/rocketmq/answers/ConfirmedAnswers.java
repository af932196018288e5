package pollux.rocketmq.answers;

import io.netty.channel.ChannelHandlerContext;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import pollux.rocketmq.comparison.ComparisonProtocol;
import pollux.rocketmq.comparison.MasterComparison;
import pollux.rocketmq.membership.MasterEpoch;
import pollux.rocketmq.membership.Mastership;
import pollux.rocketmq.metadata.MetadataCopier;
import pollux.rocketmq.metadata.MetadataFeed;
import pollux.rocketmq.progress.OffsetFeed;
import pollux.rocketmq.requests.HeldAnswer;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.status.RequestMarks;

/**
 * Holds back three kinds of answer until the slaves have confirmed. Each relies on something that RocketMQ stores without
 * waiting for slaves, and that a failover would lose:
 *
 * <ul>
 *   <li>A consumer that has returned a failed message commits an offset beyond it, and relies on the stored retry.
 *   <li>A slave that has copied the master's progress with delayed messages, timers and transactions will not deliver
 *       them again after its promotion.
 *   <li>An operator who has reset a group's offsets relies on the group reading from there.
 * </ul>
 *
 * <p>No thread waits here, because the broker handles retries on the few threads that also handle sends.
 */
public final class ConfirmedAnswers implements Processors.Interceptor {
  /** A field in the nodes' resets. The nodes give the offsets to each slave themselves, and name a slave that lacks them. */
  private static final String COMMITS_AT_SLAVES = "polluxCommitsAtSlaves";
  private static final String RESET_UNCONFIRMED =
      "The master has reset the offsets, but its slaves have not confirmed the reset. A failover can undo it, so repeat it.";

  private final Mastership mastership;
  private final OffsetFeed offsets;
  private final MasterComparison comparison;
  private final MetadataFeed metadata;

  public ConfirmedAnswers(Mastership mastership, OffsetFeed offsets, MasterComparison comparison, MetadataFeed metadata) {
    this.mastership = mastership;
    this.offsets = offsets;
    this.comparison = comparison;
    this.metadata = metadata;
  }

  public void installIn(BrokerController broker) {
    Processors.intercept(broker, this, RequestCode.CONSUMER_SEND_MSG_BACK, RequestCode.INVOKE_BROKER_TO_RESET_OFFSET);
    for (int code : RequestMarks.PROGRESS_REQUESTS) Processors.intercept(broker, this, code);
  }

  @Override
  public RemotingCommand intercept(ChannelHandlerContext connection, RemotingCommand request, Processors.Stock stock) throws Exception {
    int code = request.getCode();
    if (!waitsForSlaves(request)) return stock.processor.processRequest(connection, request);
    if (code == RequestCode.GET_ALL_CONSUMER_OFFSET) return takeFromSlave(connection, request);

    MasterEpoch epoch = mastership.masterEpoch();
    RemotingCommand answer = stock.processor.processRequest(connection, request);
    if (answer == null || answer.getCode() != ResponseCode.SUCCESS) return answer;
    HeldAnswer held = new HeldAnswer(connection, request);
    if (epoch == null) {
      held.refuse(HeldAnswer.NOT_MASTER);
    } else if (code == RequestCode.INVOKE_BROKER_TO_RESET_OFFSET) {
      held.sendAfter(offsets.awaitCopies(epoch), answer, RESET_UNCONFIRMED);
    } else {
      held.sendAfter(epoch.awaitWholeLog(), answer, HeldAnswer.LOG_UNCONFIRMED);
    }
    return null;
  }

  /** Except for the copy of the ACL, all requests of a slave's plug-in have this one code; see {@code MasterClient}. */
  private RemotingCommand takeFromSlave(ChannelHandlerContext connection, RemotingCommand request) {
    if (Processors.fieldOf(request, ComparisonProtocol.STEP) != null) return comparison.take(connection, request);
    if (Processors.fieldOf(request, MetadataCopier.WANTS_METADATA) != null) return metadata.take(connection, request);
    return offsets.take(connection, request);
  }

  private static boolean waitsForSlaves(RemotingCommand request) {
    if (request.isOnewayRPC()) return false;
    // Operators and the nodes have to read the progress also while the master waits for a slave.
    if (RequestMarks.PROGRESS_REQUESTS.contains(request.getCode())) return RequestMarks.isMarked(request);
    return Processors.fieldOf(request, COMMITS_AT_SLAVES) == null;
  }
}
