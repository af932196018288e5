package pollux.rocketmq.role;

import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.common.ThreadFactoryImpl;
import org.apache.rocketmq.remoting.RemotingClient;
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
 */
public final class ControllerLink {
  private static final int GET_REPLICATION_STATE = 29_003;
  private static final int PULSE = 29_004;
  /** A node that misses a master's pulse checks at once whether its host is still there. */
  private static final long PULSE_PERIOD_MS = 100;
  private static final long TICK_MS = 50;
  private static final long POLL_PERIOD_MS = 1_000;
  /** The period while the broker cannot take writes, replicate or serve consumers without an answer. */
  private static final long URGENT_POLL_PERIOD_MS = 200;
  /** How long a broker polls at every tick once an election was announced to it. A hold is over by then. */
  private static final long EXPECTS_ELECTION_MS = 2_500;
  private static final long REQUEST_TIMEOUT_MS = 1_500;
  /** A timeout closes the connection. On a busy host, each new one would otherwise be closed again before its TLS handshake has ended. */
  private static final long RECONNECT_TIMEOUT_MS = 6_000;
  /** The pause after a refused proposal. A policy that blocks refuses the same proposal for as long as a slave is lost. */
  private static final long REFUSAL_PAUSE_MS = 1_000;

  private static final class Node {
    final String address;
    long polledAtMs = Long.MIN_VALUE;
    volatile boolean isBeingPolled;
    volatile boolean answers;
    volatile boolean wantsPulses;
    volatile boolean isBeingPulsed;
    /** Whether the node knows a broker that can replace this stopping master. Null until it has said so. */
    volatile Boolean seesSuccessor;
    volatile boolean seesNoMaster;

    Node(String address) {
      this.address = address;
    }
  }

  private final BrokerController broker;
  private final ConsentHAService replication;
  private final RemotingClient client;
  private final ScheduledExecutorService timer =
      Executors.newScheduledThreadPool(2, new ThreadFactoryImpl("pollux-link-timer-", true));
  /** It runs at most one poll and one pulse for each node, and one proposal. */
  private final ExecutorService requests = Executors.newCachedThreadPool(new ThreadFactoryImpl("pollux-link-", true));
  /** The nodes of {@code controllerAddr}, by address. */
  private final Map<String, Node> nodes = new ConcurrentHashMap<>();
  /** The master epoch at the last tick, or what the broker ran as a slave. */
  private Object polledRole;
  /** The brokers whose plug-in holds, forwards and takes over requests. It is empty under nodes that know no handover. */
  private volatile Set<Long> brokersThatHandOver = Collections.emptySet();
  /** The client addresses of the other members of the sync state set. */
  private volatile List<String> possibleSuccessors = Collections.emptyList();
  private volatile long nextProposalAtMs = Long.MIN_VALUE;
  /** The number of proposals that have failed since the last commit. */
  private volatile int failures;
  private volatile long expectsElectionUntilMs = Long.MIN_VALUE;
  private final AtomicBoolean isChangingRole = new AtomicBoolean();

  public ControllerLink(BrokerController broker, ConsentHAService replication, RemotingClient client) {
    this.broker = broker;
    this.replication = replication;
    this.client = client;
  }

  public void start() {
    timer.scheduleAtFixedRate(this::beginPulses, 0, PULSE_PERIOD_MS, TimeUnit.MILLISECONDS);
    timer.scheduleWithFixedDelay(this::tick, 0, TICK_MS, TimeUnit.MILLISECONDS);
  }

  public void shutdown() {
    timer.shutdownNow();
    requests.shutdownNow();
  }

  /**
   * Makes the broker take its next role from these polls. The leader's notice needs a new connection, and on a busy host its TLS handshake
   * can outlast the hold of the clients' sends.
   */
  public void expectElection() {
    expectsElectionUntilMs = Clock.monotonicMs() + EXPECTS_ELECTION_MS;
  }

  private boolean expectsElection() {
    return Clock.monotonicMs() < expectsElectionUntilMs;
  }

  public boolean handsOver(Long brokerId) {
    return brokersThatHandOver.contains(brokerId);
  }

  public List<String> possibleSuccessors() {
    return possibleSuccessors;
  }

  /** False once the nodes have said that no broker can replace this stopping master. */
  public boolean expectsSuccessor() {
    boolean isDenied = nodes.values().stream().anyMatch(node -> Boolean.FALSE.equals(node.seesSuccessor));
    return !isDenied || nodes.values().stream().anyMatch(node -> Boolean.TRUE.equals(node.seesSuccessor));
  }

  public boolean isSetMasterless() {
    return nodes.values().stream().anyMatch(node -> node.answers && node.seesNoMaster);
  }

  /** Each node has a thread of its own here, because a lost one blocks it until the connection has timed out. */
  private void beginPulses() {
    if (replication.masterEpoch() == null) return;
    for (Node node : nodes.values()) {
      if (!node.wantsPulses || !node.answers || node.isBeingPulsed) continue;
      node.isBeingPulsed = true;
      requests.execute(() -> pulse(node));
    }
  }

  private void pulse(Node node) {
    try {
      client.invokeOneway(node.address, newRequest(PULSE), REQUEST_TIMEOUT_MS);
    } catch (Exception failure) {
      noteFailure(node, failure.toString());
    } finally {
      node.isBeingPulsed = false;
    }
  }

  private RemotingCommand newRequest(int code) {
    RemotingCommand request = RemotingCommand.createRequestCommand(code, null);
    request.addExtField("brokerName", broker.getBrokerConfig().getBrokerName());
    request.addExtField("brokerId", String.valueOf(replication.getLocalBrokerId()));
    return request;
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
    Object role = epoch != null ? epoch : replication.following();
    boolean isNewRole = role != polledRole;
    polledRole = role;
    boolean isUrgent = !replication.knowsPolicy()
        || replication.masterAddress.isConnecting()
        || (epoch != null && (!epoch.cleanlinessKnown.isDone() || replication.isStopping()));
    if (isNewRole) expectsElectionUntilMs = Long.MIN_VALUE;
    long periodMs = isNewRole || expectsElection() ? 0 : isUrgent ? URGENT_POLL_PERIOD_MS : POLL_PERIOD_MS;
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
      RemotingCommand request = newRequest(GET_REPLICATION_STATE);
      if (replication.isStopping()) request.addExtField(Role.STOPPING, "true");
      request.addExtField("keyDigest", SlaveKey.digestOf(SlaveKey.OWN));
      request.addExtField("refusedHosts", String.join(",", replication.slaves.hosts.refusedHosts(Clock.monotonicMs())));
      RemotingCommand answer = client.invokeSync(node.address, request, node.answers ? REQUEST_TIMEOUT_MS : RECONNECT_TIMEOUT_MS);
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
    brokersThatHandOver = AnswerLists.idsIn(fields.get("brokersThatHandOver"));
    possibleSuccessors = fields.containsKey("successors") ? Arrays.asList(fields.get("successors").split(",")) : Collections.emptyList();
    node.wantsPulses = Boolean.parseBoolean(fields.get("wantsPulses"));
    if (fields.containsKey("hasSuccessor")) node.seesSuccessor = Boolean.valueOf(fields.get("hasSuccessor"));
    node.seesNoMaster = fields.get("masterBrokerId") == null;
    int masterEpoch = Integer.parseInt(fields.get("masterEpoch"));
    replication.masterAddress.answered(masterEpoch, fields.get("haServerAddr"));
    if (expectsElection() && fields.containsKey("masterAddress")) takeRole(masterEpoch, answer);
    MasterEpoch epoch = replication.masterEpoch();
    boolean namesThisBroker = String.valueOf(replication.getLocalBrokerId()).equals(fields.get("masterBrokerId"));
    if (epoch == null || epoch.number != masterEpoch || !namesThisBroker) return;
    epoch.commit(setIn(answer));
    epoch.setUnclean(Boolean.parseBoolean(fields.get("uncleanEpoch")));
  }

  /** Does what the leader's notice does. A role change takes long, so it gets a thread of its own. */
  private void takeRole(int masterEpoch, RemotingCommand answer) {
    if (masterEpoch <= broker.getReplicasManager().getMasterEpoch() || !isChangingRole.compareAndSet(false, true)) return;
    requests.execute(() -> {
      try {
        Map<String, String> fields = answer.getExtFields();
        SyncStateSet set = setIn(answer);
        broker.getReplicasManager().changeBrokerRole(
            Long.valueOf(fields.get("masterBrokerId")), fields.get("masterAddress"), masterEpoch, set.getSyncStateSetEpoch(), set.getSyncStateSet());
      } catch (Exception failure) {
        BrokerLog.LOG.warn("pollux: this broker cannot take its role in epoch {}, and waits for the leader's notice.", masterEpoch, failure);
      } finally {
        isChangingRole.set(false);
      }
    });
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
