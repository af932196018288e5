package pollux.rocketmq;

import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.logging.Level;
import java.util.logging.Logger;
import org.apache.rocketmq.client.impl.factory.MQClientInstance;

/**
 * Makes a consumer recover as soon as a broker has left its routes. On its own, RocketMQ's client waits up to 30 s for
 * its next route poll, 30 s for a pull that hangs at a silent broker, and 20 s after a rebalance that failed there.
 *
 * <p>Reflection reaches only public methods here, whose types differ between the client's releases.
 */
final class BrokerWatch {
  private static final long PROBE_TIMEOUT_MS = 1_000;
  /** A probe of a silent broker blocks its thread. The threads exist only during a recovery. */
  private static final int MOST_THREADS = 8;
  private static final long IDLE_THREAD_MS = 10_000;
  /** The rounds outlast a heartbeat of the client that is still waiting for the lost brokers. */
  private static final int RECOVERY_ROUNDS = 10;
  private static final long ROUND_PAUSE_MS = 1_000;
  private static final Logger LOG = Logger.getLogger(NearAllocation.class.getName());

  private final MQClientInstance client;
  private final String group;
  private final ScheduledThreadPoolExecutor threads;
  /** The addresses that the routes have listed since the last refresh. */
  private final Set<String> known = ConcurrentHashMap.newKeySet();
  private final AtomicInteger roundsLeft = new AtomicInteger();

  BrokerWatch(MQClientInstance client, String group, ThreadFactory factory) {
    this.client = client;
    this.group = group;
    threads = new ScheduledThreadPoolExecutor(MOST_THREADS, factory);
    threads.setKeepAliveTime(IDLE_THREAD_MS, TimeUnit.MILLISECONDS);
    threads.allowCoreThreadTimeOut(true);
  }

  /** Remembers the brokers of a topic from which the consumer is about to pull. */
  void note(String topic) {
    known.addAll(brokersOf(topic));
  }

  /** Fetches the routes, and starts a recovery if a broker has left them. Throws if the name server does not answer. */
  void refresh(Collection<String> topics) {
    Set<String> gone = new HashSet<>(known);
    for (String topic : topics) {
      client.updateTopicRouteInfoFromNameServer(topic);
      Set<String> listed = brokersOf(topic);
      known.addAll(listed);
      gone.removeAll(listed);
    }
    if (gone.isEmpty()) return;
    known.removeAll(gone);
    for (String address : gone) threads.execute(() -> probe(address));
    if (roundsLeft.getAndSet(RECOVERY_ROUNDS) == 0) threads.execute(this::recover);
  }

  /**
   * The client closes a connection on which a synchronous request times out. That fails the pulls that hang there, and
   * the client repeats them at the new master. A broker that answers keeps its connection.
   */
  private void probe(String address) {
    try {
      client.getMQClientAPIImpl().getConsumerIdListByGroup(address, group, PROBE_TIMEOUT_MS);
    } catch (Exception expected) {
      LOG.log(Level.FINE, "The broker at " + address + " has left the routes, and failed a probe", expected);
    }
  }

  /**
   * After a rebalance, brokers refuse pulls until a heartbeat has brought them the subscription's new version. The client
   * skips that heartbeat while another one is under way, so each round sends one.
   */
  private void recover() {
    if (client.selectConsumer(group) == null) return;
    try {
      call(client, "sendHeartbeatToAllBrokerWithLock");
    } catch (ReflectiveOperationException failure) {
      LOG.log(Level.WARNING, "Consumer group " + group + " cannot send a heartbeat", failure);
    }
    client.rebalanceImmediately();
    if (roundsLeft.decrementAndGet() > 0) threads.schedule(this::recover, ROUND_PAUSE_MS, TimeUnit.MILLISECONDS);
  }

  private Set<String> brokersOf(String topic) {
    Set<String> addresses = new HashSet<>();
    Map<String, ?> routes = client.getTopicRouteTable();
    Object route = routes.get(topic);
    if (route == null) return addresses;
    try {
      for (Object set : (List<?>) call(route, "getBrokerDatas")) {
        for (Object address : ((Map<?, ?>) call(set, "getBrokerAddrs")).values()) addresses.add((String) address);
      }
    } catch (ReflectiveOperationException failure) {
      LOG.log(Level.WARNING, "Consumer group " + group + " cannot read the route of topic " + topic, failure);
    }
    return addresses;
  }

  private static Object call(Object target, String method) throws ReflectiveOperationException {
    return target.getClass().getMethod(method).invoke(target);
  }
}
