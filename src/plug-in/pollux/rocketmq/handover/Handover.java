package pollux.rocketmq.handover;

import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.common.ThreadFactoryImpl;
import org.apache.rocketmq.remoting.RPCHook;
import org.apache.rocketmq.remoting.RemotingClient;
import pollux.rocketmq.membership.SlaveHosts;
import pollux.rocketmq.progress.FinishedTransactions;
import pollux.rocketmq.role.ConsentHAService;
import pollux.rocketmq.role.ControllerLink;
import pollux.rocketmq.role.FencingReplicasManager;
import pollux.rocketmq.support.BrokerLog;

/** Connects the classes of this package to the broker. */
public final class Handover implements FencingReplicasManager.Listener {
  /** The second time catches the polls that were on their way through the broker at the first. */
  private static final long[] END_POLLS_AFTER_MS = {0, 500};

  private final BrokerController broker;
  private final SendHold hold;
  private final Standings standings;
  private final ClientRequests clientRequests;
  private final ForwardedRequests forwardedRequests;
  private final OrderlyStop stop;
  /** At most one thread for each other broker, which blocks while that broker does not answer. */
  private final ExecutorService connections = Executors.newCachedThreadPool(new ThreadFactoryImpl("pollux-handover-connect-", true));
  private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor(new ThreadFactoryImpl("pollux-handover-", true));

  public Handover(BrokerController broker, ConsentHAService replication, ControllerLink link, SlaveHosts hosts, RemotingClient client) {
    this.broker = broker;
    Forwarder forwarder = new Forwarder(client, replication::getLocalBrokerId);
    hold = new SendHold(broker, replication, () -> {
      link.expectElection();
      link.possibleSuccessors().forEach(address -> connections.execute(() -> forwarder.connectTo(address)));
    });
    standings = new Standings(broker.getMessageStoreConfig(), replication, link, hold);
    RecentClients recentClients = new RecentClients(broker.getBrokerConfig().getBrokerName());
    clientRequests = new ClientRequests(broker, standings, hold, forwarder, recentClients);
    forwardedRequests = new ForwardedRequests(broker, hosts, link);
    stop = new OrderlyStop(broker, replication, link, standings, recentClients);
  }

  /** {@code requestHooks} are those of the broker's own requests. */
  public void delayStop(List<RPCHook> requestHooks) {
    requestHooks.add(0, stop);
    broker.setShutdownHook(stop);
  }

  /** Has to follow all other interceptors of clients' requests, so that it runs before them. The broker must not have a role yet. */
  public void interceptRequests() {
    hold.install();
    forwardedRequests.install();
    clientRequests.install();
    Rehearsal.run(broker);
  }

  public void shutdown() {
    clientRequests.shutdown();
    connections.shutdownNow();
    timer.shutdownNow();
  }

  /** Whether a send that arrives now is forwarded. */
  public boolean forwardsSends() {
    return standings.current() == Routing.Standing.REPLACED;
  }

  /** A forwarded send can reach a successor before the notice of its election. */
  public boolean isNewMaster() {
    return standings.isRoleChanging() && standings.current() != Routing.Standing.HOLDING_MASTER;
  }

  @Override
  public void beforeFollowing(String masterAddress, long masterId, int masterEpoch) {
    if (!standings.noteMaster(masterAddress, masterId, masterEpoch)) return;
    BrokerLog.LOG.info("pollux: broker {} at {} replaces this master in epoch {}.", masterId, masterAddress, masterEpoch);
    // In 5.5 the thread that stores these notes spins once no more follow.
    FinishedTransactions.forget(broker);
    for (long delayMs : END_POLLS_AFTER_MS) timer.schedule(() -> LongPolls.endAll(broker), delayMs, TimeUnit.MILLISECONDS);
  }
}
