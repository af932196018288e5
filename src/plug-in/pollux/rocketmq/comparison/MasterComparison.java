package pollux.rocketmq.comparison;

import static pollux.rocketmq.comparison.ComparisonProtocol.bodyOf;

import io.netty.channel.ChannelHandlerContext;
import java.io.ByteArrayOutputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.util.Set;
import java.util.function.LongConsumer;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import pollux.rocketmq.membership.MasterEpoch;
import pollux.rocketmq.membership.Mastership;
import pollux.rocketmq.membership.Membership.Fitness;
import pollux.rocketmq.membership.SlaveConnection;
import pollux.rocketmq.membership.SlaveConnections;
import pollux.rocketmq.peers.SlaveRequests;
import pollux.rocketmq.requests.HeldAnswer;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.store.BrokerStore;
import pollux.rocketmq.store.QueueOutline;
import pollux.rocketmq.support.BrokerLog;

/** The master's side of {@link ComparisonProtocol}. {@link LogJudge} and {@link QueueJudge} decide whose copy is wrong. */
public final class MasterComparison {
  private static final long READ_CHECK_PERIOD_MS = 500;

  private final Mastership mastership;
  private final SlaveConnections slaves;
  /** Gets the id of a slave whose fitness has changed, so that the membership learns of that at once. */
  private final LongConsumer onVerdict;
  private final BrokerStore store;
  private final OwnFault fault;
  private final ReadCheck readCheck;
  private final SlaveRequests requests;
  /** The epoch to which the two judges and their votes belong. Only the thread of the requests uses these three fields. */
  private MasterEpoch judgedEpoch;
  private LogJudge logJudge;
  private QueueJudge queueJudge;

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
    if (epoch != judgedEpoch) beginEpoch(epoch);
    String step = Processors.fieldOf(request, ComparisonProtocol.STEP);
    boolean votes = ComparisonProtocol.isSet(request, ComparisonProtocol.VOTES);
    RemotingCommand answer = RemotingCommand.createResponseCommand(ResponseCode.SUCCESS, null);
    answer.addExtField(ComparisonProtocol.STEP, step);
    answer.addExtField(ComparisonProtocol.VOTES, "true");
    ByteArrayOutputStream answerBytes = new ByteArrayOutputStream();
    DataOutputStream answerBody = new DataOutputStream(answerBytes);
    switch (step) {
      case ComparisonProtocol.BEGIN:
        answer.addExtField(ComparisonProtocol.CONNECTION, connection.name);
        answer.addExtField(ComparisonProtocol.NEEDED_OFFSET, String.valueOf(connection.logEndAtStart));
        answer.addExtField(ComparisonProtocol.IS_MEMBER, String.valueOf(epoch.membership.awaited().contains(slaveId)));
        answer.addExtField(ComparisonProtocol.WANTS_QUEUES, String.valueOf(queueJudge.awaits(slaveId)));
        logJudge.writeQuestions(slaveId, answerBody);
        break;
      case ComparisonProtocol.BALLOTS:
        logJudge.takeBallots(slaveId, bodyOf(request));
        break;
      case ComparisonProtocol.LOG:
        logJudge.compare(slaveId, votes, bodyOf(request), answer);
        break;
      case ComparisonProtocol.QUEUES:
        QueueDifferences found = queueJudge.compare(slaveId, bodyOf(request));
        // The plug-in of 0.6.0 rebuilds every queue that an answer names.
        if (found.obstacle != null && !votes) throw new IOException("a queue of this slave differs, and " + found.obstacle.clause);
        if (found.obstacle != null) found.obstacle.addTo(answer);
        QueueOutline.writeAll(found.ofMaster, answerBody);
        break;
      case ComparisonProtocol.VERDICT:
        queueJudge.endComparison(slaveId);
        takeVerdict(connection, request);
        break;
      default:
        throw new IOException("the step " + step + " is unknown");
    }
    answer.setBody(answerBytes.toByteArray());
    held.send(answer);
  }

  private void beginEpoch(MasterEpoch epoch) {
    Voters voters = logOffset -> votersAbout(logOffset, epoch);
    judgedEpoch = epoch;
    logJudge = new LogJudge(store, fault, voters);
    queueJudge = new QueueJudge(epoch, store, readCheck, voters);
  }

  /** The sync state set would not do: a slave leaves it when it restarts, and also when it finds the very difference that is in question. */
  private Set<Long> votersAbout(long logOffset, MasterEpoch epoch) {
    if (!slaves.knowsBrokers()) throw new IllegalStateException("a vote is needed, and no controller has named the set's brokers yet");
    return slaves.possibleHoldersOf(logOffset, epoch);
  }

  private void takeVerdict(SlaveConnection connection, RemotingCommand request) throws IOException {
    if (!connection.name.equals(Processors.fieldOf(request, ComparisonProtocol.CONNECTION))) {
      throw new IOException("the slave has reconnected during the comparison");
    }
    Fitness fitness = ComparisonProtocol.isSet(request, ComparisonProtocol.IS_EQUAL) ? Fitness.FIT : Fitness.DIFFERS;
    if (connection.fitness.getAndSet(fitness) == fitness) return;
    if (fitness == Fitness.FIT) BrokerLog.LOG.info("pollux: the copy of broker {} equals this master's.", connection.getSlaveId());
    else BrokerLog.LOG.warn("pollux: the copy of broker {} differs from this master's.", connection.getSlaveId());
    // In a quiet set, the slave's next report would come only with its next heartbeat.
    onVerdict.accept(connection.getSlaveId());
  }
}
