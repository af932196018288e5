package pollux.rocketmq.role;

import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.common.ThreadFactoryImpl;
import org.apache.rocketmq.remoting.RPCHook;
import org.apache.rocketmq.remoting.RemotingClient;
import org.apache.rocketmq.remoting.netty.NettyRemotingClient;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RemotingSerializable;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import org.apache.rocketmq.remoting.protocol.body.SyncStateSet;
import org.apache.rocketmq.remoting.protocol.header.controller.AlterSyncStateSetRequestHeader;
import pollux.rocketmq.membership.MasterEpoch;
import pollux.rocketmq.membership.Membership;
import pollux.rocketmq.membership.SlaveHosts;
import pollux.rocketmq.membership.SlaveKey;
import pollux.rocketmq.support.BrokerLog;
import pollux.rocketmq.support.Clock;

/**
 * Polls all nodes independently, and sends a master's proposals to a node that answers. The broker itself talks to one
 * controller, and needs several timeouts to replace a lost one. Sends would wait for all that time.
 *
 * <p>The link has connections of its own, because a timeout closes a connection with all other requests on it.
 */
public final class ControllerLink {
  private static final int GET_REPLICATION_STATE = 29_003;
  private static final long TICK_MS = 50;
  private static final long POLL_PERIOD_MS = 1_000;
  /** The period while the broker cannot take writes, replicate or serve consumers without an answer. */
  private static final long URGENT_POLL_PERIOD_MS = 200;
  private static final long REQUEST_TIMEOUT_MS = 1_500;
  /** The pause after a refused proposal. A policy that blocks refuses the same proposal for as long as a slave is lost. */
  private static final long REFUSAL_PAUSE_MS = 1_000;

  private static final class Node {
    final String address;
    long polledAtMs = Long.MIN_VALUE;
    volatile boolean isBeingPolled;
    volatile boolean answers;

    Node(String address) {
      this.address = address;
    }
  }

  private final BrokerController broker;
  private final ConsentHAService replication;
  private final RemotingClient client;
  private final ScheduledExecutorService timer =
      Executors.newSingleThreadScheduledExecutor(new ThreadFactoryImpl("pollux-link-timer-", true));
  /** It runs at most one poll for each node, and one proposal. */
  private final ExecutorService requests = Executors.newCachedThreadPool(new ThreadFactoryImpl("pollux-link-", true));
  /** The nodes of {@code controllerAddr}, by address. */
  private final Map<String, Node> nodes = new ConcurrentHashMap<>();
  /** The master epoch at the last tick. */
  private MasterEpoch polledEpoch;
  private volatile long nextProposalAtMs = Long.MIN_VALUE;
  /** The number of proposals that have failed since the last commit. */
  private volatile int failures;

  /** {@code hooks} are those of the broker's own requests, which sign them with its account. */
  public ControllerLink(BrokerController broker, ConsentHAService replication, List<RPCHook> hooks) {
    this.broker = broker;
    this.replication = replication;
    client = new NettyRemotingClient(broker.getNettyClientConfig());
    hooks.forEach(client::registerRPCHook);
  }

  public void start() {
    client.start();
    timer.scheduleWithFixedDelay(this::tick, 0, TICK_MS, TimeUnit.MILLISECONDS);
  }

  public void shutdown() {
    timer.shutdownNow();
    requests.shutdownNow();
    client.shutdown();
  }

  private void tick() {
    try {
      MasterEpoch epoch = replication.masterEpoch();
      if (epoch != null) {
        epoch.checkTimeouts();
        beginProposal(epoch);
      }
      beginPolls();
    } catch (Throwable failure) {
      // The timer would never run a task again that has thrown.
      BrokerLog.LOG.error("pollux: the plug-in's periodic task has failed, and will run again.", failure);
    }
  }

  private void beginPolls() {
    List<String> addresses = broker.getReplicasManager().getControllerAddresses();
    if (addresses == null || replication.getLocalBrokerId() == null) return;
    nodes.keySet().retainAll(addresses);
    MasterEpoch epoch = replication.masterEpoch();
    boolean isNewEpoch = epoch != polledEpoch;
    polledEpoch = epoch;
    boolean isUrgent = !replication.knowsPolicy()
        || replication.masterAddress.isConnecting()
        || (epoch != null && !epoch.cleanlinessKnown.isDone());
    long periodMs = isNewEpoch ? 0 : isUrgent ? URGENT_POLL_PERIOD_MS : POLL_PERIOD_MS;
    long nowMs = Clock.monotonicMs();
    for (String address : addresses) {
      Node node = nodes.computeIfAbsent(address, Node::new);
      if (node.isBeingPolled || nowMs < node.polledAtMs + periodMs) continue;
      node.isBeingPolled = true;
      node.polledAtMs = nowMs;
      requests.execute(() -> poll(node));
    }
  }

  private void poll(Node node) {
    try {
      RemotingCommand request = RemotingCommand.createRequestCommand(GET_REPLICATION_STATE, null);
      request.addExtField("brokerName", broker.getBrokerConfig().getBrokerName());
      request.addExtField("brokerId", String.valueOf(replication.getLocalBrokerId()));
      request.addExtField("keyDigest", SlaveKey.digestOf(SlaveKey.OWN));
      request.addExtField("refusedHosts", String.join(",", replication.slaves.hosts.refusedHosts(Clock.monotonicMs())));
      RemotingCommand answer = client.invokeSync(node.address, request, REQUEST_TIMEOUT_MS);
      if (answer.getCode() == ResponseCode.SUCCESS) {
        adopt(node, answer);
      } else if (answer.getCode() == ResponseCode.REQUEST_CODE_NOT_SUPPORTED) {
        // Stock controllers name no policy, but they do take proposals.
        if (!replication.knowsPolicy()) replication.requireOneOf(Collections.emptySet());
        if (!replication.slaves.knowsBrokers()) replication.slaves.learn(Collections.emptySet());
        replication.slaves.hosts.learn(node.address, SlaveHosts.Answer.OF_STOCK, nodes.keySet());
        MasterEpoch epoch = replication.masterEpoch();
        if (epoch != null) epoch.cleanlinessKnown.complete(null);
      } else {
        noteFailure(node, answer.getRemark());
        return;
      }
      node.answers = true;
    } catch (Exception failure) {
      noteFailure(node, failure.toString());
    } finally {
      node.isBeingPolled = false;
    }
  }

  private void noteFailure(Node node, String cause) {
    if (node.answers) BrokerLog.LOG.warn("pollux: the plug-in gets no answer from {}: {}", node.address, cause);
    node.answers = false;
  }

  private void adopt(Node node, RemotingCommand answer) throws UnknownHostException {
    Map<String, String> fields = answer.getExtFields();
    replication.requireOneOf(AnswerLists.idsIn(fields.get("requiredMembers")));
    replication.slaves.learn(AnswerLists.idsIn(fields.get("brokersWithPlugIn")));
    replication.slaves.hosts.learn(node.address, AnswerLists.slaveHostsIn(fields), nodes.keySet());
    int masterEpoch = Integer.parseInt(fields.get("masterEpoch"));
    replication.masterAddress.answered(masterEpoch, fields.get("haServerAddr"));
    MasterEpoch epoch = replication.masterEpoch();
    boolean namesThisBroker = String.valueOf(replication.getLocalBrokerId()).equals(fields.get("masterBrokerId"));
    if (epoch == null || epoch.number != masterEpoch || !namesThisBroker) return;
    epoch.commit(setIn(answer));
    epoch.setUnclean(Boolean.parseBoolean(fields.get("uncleanEpoch")));
  }

  private void beginProposal(MasterEpoch epoch) {
    if (Clock.monotonicMs() < nextProposalAtMs) return;
    List<Node> answering = new ArrayList<>(nodes.values());
    answering.removeIf(node -> !node.answers || node.isBeingPolled);
    if (answering.isEmpty()) return;
    // The two forms alternate. A node refuses a joining slave whose heartbeats it misses, which must not hold up a drop.
    // And a policy that blocks allows the drop of the last remote member only together with its replacement.
    Membership.Proposal proposal = epoch.propose(failures % 2 == 1);
    if (proposal == null) return;
    Node node = answering.get(failures % answering.size());
    nextProposalAtMs = Long.MAX_VALUE;
    requests.execute(() -> propose(node, epoch, proposal));
  }

  private void propose(Node node, MasterEpoch epoch, Membership.Proposal proposal) {
    long pauseMs = 0;
    try {
      RemotingCommand answer = client.invokeSync(node.address, requestOf(epoch, proposal), REQUEST_TIMEOUT_MS);
      if (answer.getCode() == ResponseCode.SUCCESS) {
        failures = 0;
        epoch.commit(setIn(answer));
        return;
      }
      failures++;
      pauseMs = REFUSAL_PAUSE_MS;
      BrokerLog.LOG.warn("pollux: {} refuses the sync state set {}: {}", node.address, proposal.members, answer.getRemark());
    } catch (Exception failure) {
      failures++;
      noteFailure(node, failure.toString());
    } finally {
      nextProposalAtMs = Clock.monotonicMs() + pauseMs;
    }
  }

  private RemotingCommand requestOf(MasterEpoch epoch, Membership.Proposal proposal) {
    String set = broker.getBrokerConfig().getBrokerName();
    AlterSyncStateSetRequestHeader header = new AlterSyncStateSetRequestHeader(set, replication.getLocalBrokerId(), epoch.number);
    RemotingCommand request = RemotingCommand.createRequestCommand(RequestCode.CONTROLLER_ALTER_SYNC_STATE_SET, header);
    request.setBody(new SyncStateSet(proposal.members, proposal.baseEpoch).encode());
    return request;
  }

  private static SyncStateSet setIn(RemotingCommand answer) {
    return RemotingSerializable.decode(answer.getBody(), SyncStateSet.class);
  }
}
