package pollux.rocketmq.handover;

import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.ShutdownHook;
import org.apache.rocketmq.remoting.RPCHook;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import pollux.rocketmq.handover.Routing.Standing;
import pollux.rocketmq.role.ConsentHAService;
import pollux.rocketmq.role.ControllerLink;
import pollux.rocketmq.support.BrokerLog;
import pollux.rocketmq.support.Clock;

/**
 * Delays an orderly stop until the master's role has moved, and then until no client sends to this broker any more.
 *
 * <p>A stopping broker first unregisters, which would take a master's set out of the routes. It calls its {@link ShutdownHook} only
 * afterwards. So the handover runs in a hook of the broker's own requests.
 */
final class OrderlyStop implements RPCHook, ShutdownHook {
  /** It covers the election of a new leader among the nodes, and slaves that have yet to join a new master. */
  private static final long HANDOVER_WITHIN_MS = 5_000;
  /** Clients poll their routes every 30 s, and a forwarded long poll lasts up to 5 s. */
  private static final long LONGEST_WAIT_MS = 35_000;

  private final BrokerController broker;
  private final ConsentHAService replication;
  private final ControllerLink link;
  private final Standings standings;
  private final RecentClients recentClients;
  private boolean hasBegun;
  private long beganMs;

  OrderlyStop(BrokerController broker, ConsentHAService replication, ControllerLink link, Standings standings, RecentClients recentClients) {
    this.broker = broker;
    this.replication = replication;
    this.link = link;
    this.standings = standings;
    this.recentClients = recentClients;
  }

  @Override
  public void doBeforeRequest(String address, RemotingCommand request) {
    if (request.getCode() == RequestCode.UNREGISTER_BROKER) handOver();
  }

  @Override
  public void doAfterResponse(String address, RemotingCommand request, RemotingCommand response) {}

  /** The broker's ports are still open. */
  @Override
  public void beforeShutdown(BrokerController stopping) {
    // A broker that reaches no name server has sent no request.
    handOver();
    if (standings.current() == Standing.REPLACED) awaitClients();
    replication.leave();
  }

  private void awaitClients() {
    long replacedMs = standings.successor().replacedMs;
    long leftMs = Math.min(beganMs, replacedMs) + LONGEST_WAIT_MS - Clock.monotonicMs();
    if (leftMs <= 0) return;
    BrokerLog.LOG.info("pollux: this broker stops once its clients have moved to its successor, in {} ms at the latest.", leftMs);
    // If the successor is lost, there is nobody to forward to, and the set may need this broker's restart.
    Clock.waitWhile(() -> !link.isSetMasterless() && recentClients.mayStillSend(replacedMs, Clock.monotonicMs()), leftMs);
  }

  private synchronized void handOver() {
    if (hasBegun) return;
    hasBegun = true;
    beganMs = Clock.monotonicMs();
    if (!link.handsOver(replication.getLocalBrokerId())) return;
    replication.announceStop();
    broker.getReplicasManager().sendHeartbeatToController();
    // The nodes may have elected this slave just before they learned of its stop. It then has to pass the role on.
    Clock.waitWhile(() -> !isMaster(), Routing.NOTICE_WITHIN_MS);
    if (!isMaster()) return;
    BrokerLog.LOG.info("pollux: this master stops, and asks the nodes for a successor.");
    Clock.waitWhile(() -> isMaster() && link.expectsSuccessor(), HANDOVER_WITHIN_MS);
    if (isMaster()) BrokerLog.LOG.warn("pollux: this master has got no successor, and stops without a handover.");
  }

  /** A broker that is taking the role counts too. */
  private boolean isMaster() {
    return replication.isTakingOver() || replication.masterEpoch() != null;
  }
}
