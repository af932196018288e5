package pollux.rocketmq.handover;

import io.netty.channel.ChannelHandlerContext;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import org.apache.rocketmq.store.PutMessageStatus;
import pollux.rocketmq.membership.MasterEpoch;
import pollux.rocketmq.membership.Mastership;
import pollux.rocketmq.progress.FinishedTransactions;
import pollux.rocketmq.requests.HeldAnswer;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.support.Clock;

/**
 * Serves the leader's request to hold clients' writes before a planned election. The master answers once its slaves have confirmed
 * the earlier writes, because a send that still waits for them at the election would fail.
 *
 * <p>Invariant: a hold ends by itself, and with the master epoch. It exists only in memory, so no crash leaves one behind.
 */
final class SendHold implements Processors.Interceptor {
  /** A field of the request that changes a broker's settings, so that the ACL demands that right. 0 ends the hold. */
  private static final String HOLD_MS = "polluxHoldSendsMs";
  /** The master answers after this time even if a slave lags, so that the election has the rest of the hold. */
  private static final long LONGEST_DRAIN_MS = 500;

  /** An election can outlast its hold. It can even be committed after the leader has given it up, and has ended the hold. */
  private static final long ANNOUNCES_FOR_MS = 10_000;

  private static final class Hold {
    final MasterEpoch epoch;
    final long untilMs;

    Hold(MasterEpoch epoch, long untilMs) {
      this.epoch = epoch;
      this.untilMs = untilMs;
    }
  }

  private final BrokerController broker;
  private final Mastership mastership;
  private final Runnable onHold;
  /** The clients' writes that are being appended to the log. */
  private final AtomicInteger writes = new AtomicInteger();
  private volatile Hold hold = new Hold(null, 0);

  SendHold(BrokerController broker, Mastership mastership, Runnable onHold) {
    this.broker = broker;
    this.onHold = onHold;
    this.mastership = mastership;
  }

  void install() {
    Processors.intercept(broker, this, RequestCode.UPDATE_BROKER_CONFIG);
  }

  boolean isOn(MasterEpoch epoch) {
    Hold current = hold;
    return current.epoch == epoch && Clock.monotonicMs() < current.untilMs;
  }

  /** Whether the leader has announced an election in this epoch lately. */
  boolean announcesEndOf(MasterEpoch epoch) {
    Hold current = hold;
    return current.epoch == epoch && Clock.monotonicMs() < current.untilMs + ANNOUNCES_FOR_MS;
  }

  void writeBegins() {
    writes.incrementAndGet();
  }

  void writeEnds() {
    writes.decrementAndGet();
  }

  @Override
  public RemotingCommand intercept(ChannelHandlerContext connection, RemotingCommand request, Processors.Stock stock) throws Exception {
    long holdMs = Processors.numberOf(request, HOLD_MS);
    if (holdMs < 0) return stock.processor.processRequest(connection, request);
    MasterEpoch epoch = mastership.masterEpoch();
    if (epoch == null) return HeldAnswer.refusal(HeldAnswer.NOT_MASTER);
    hold = new Hold(epoch, Clock.monotonicMs() + Math.min(holdMs, Routing.LONGEST_HOLD_MS));
    if (holdMs > 0) onHold.run();
    if (holdMs > 0 && !drains(epoch)) return HeldAnswer.refusal(HeldAnswer.LOG_UNCONFIRMED);
    return RemotingCommand.createResponseCommand(ResponseCode.SUCCESS, null);
  }

  private boolean drains(MasterEpoch epoch) throws InterruptedException, ExecutionException {
    long deadlineMs = Clock.monotonicMs() + LONGEST_DRAIN_MS;
    Clock.waitWhile(() -> writes.get() > 0, LONGEST_DRAIN_MS);
    FinishedTransactions.store(broker);
    CompletableFuture<PutMessageStatus> confirmation = epoch.awaitWholeLog();
    try {
      return confirmation.get(deadlineMs - Clock.monotonicMs(), TimeUnit.MILLISECONDS) == PutMessageStatus.PUT_OK;
    } catch (TimeoutException late) {
      return false;
    }
  }
}
