package pollux.rocketmq.membership;

import io.netty.channel.ChannelHandlerContext;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import pollux.rocketmq.membership.Membership.Fitness;

/** A master's replication connections, and what the nodes have said about its slaves. */
public final class SlaveConnections {
  public final SlaveHosts hosts = new SlaveHosts();
  /** Oldest first. Unlike RocketMQ's list, this one can be read without a lock. */
  private final List<SlaveConnection> connections = new CopyOnWriteArrayList<>();
  /** The brokers whose heartbeats show the plug-in, of any release. */
  private volatile Set<Long> brokersWithPlugIn = Collections.emptySet();
  private volatile boolean knowsBrokers;
  /** The end of the master's log when each slave's last connection closed. It has only ids of {@link #brokersWithPlugIn}. */
  private final Map<Long, Long> logEndsAtClose = new ConcurrentHashMap<>();

  public void add(SlaveConnection connection) {
    connections.add(connection);
  }

  public void remove(SlaveConnection connection) {
    if (brokersWithPlugIn.contains(connection.getSlaveId())) logEndsAtClose.put(connection.getSlaveId(), connection.logEnd());
    connections.remove(connection);
  }

  public void clear() {
    connections.clear();
  }

  public void learn(Set<Long> withPlugIn) {
    brokersWithPlugIn = withPlugIn;
    logEndsAtClose.keySet().retainAll(withPlugIn);
    knowsBrokers = true;
  }

  /** False until a controller has answered. */
  public boolean knowsBrokers() {
    return knowsBrokers;
  }

  /** Whether the set has at most two brokers with the plug-in. A slave may ask this too. */
  public boolean isPair() {
    return knowsBrokers && brokersWithPlugIn.size() <= 2;
  }

  /** A slave that has reconnected can leave a half-open connection behind. Null if the slave has no connection. */
  public SlaveConnection newestOf(long slaveId) {
    SlaveConnection newest = null;
    for (SlaveConnection connection : connections) {
      if (connection.getSlaveId() == slaveId) newest = connection;
    }
    return newest;
  }

  /**
   * The slaves with the plug-in that may have a copy of this offset of the log, whether or not they run or are in the sync state set.
   * A slave without a connection has nothing that the master stored after the epoch's start and after that slave's last connection.
   */
  public Set<Long> possibleHoldersOf(long logOffset, MasterEpoch epoch) {
    Set<Long> holders = new TreeSet<>();
    for (SlaveConnection connection : connections) {
      if (connection.fitness.get() != null || brokersWithPlugIn.contains(connection.getSlaveId())) holders.add(connection.getSlaveId());
    }
    for (long id : brokersWithPlugIn) {
      if (logOffset < Math.max(epoch.startOffset, logEndsAtClose.getOrDefault(id, 0L))) holders.add(id);
    }
    holders.remove(epoch.brokerId);
    return holders;
  }

  /** A slave's requests for offsets show that it has the plug-in, and so must not join before a comparison. */
  public void notePlugIn(long slaveId) {
    SlaveConnection connection = newestOf(slaveId);
    if (connection != null) connection.fitness.compareAndSet(null, Fitness.UNPROVEN);
  }

  /** Keeps the slave out of the sync state set for as long as its connection lasts. Returns whether that is new. */
  public boolean keepOut(long slaveId) {
    SlaveConnection connection = newestOf(slaveId);
    return connection != null && connection.fitness.getAndSet(Fitness.DIFFERS) != Fitness.DIFFERS;
  }

  /** False for a slave without a connection, because the master cannot tell. */
  public boolean isConnectedWithoutPlugIn(long slaveId) {
    SlaveConnection connection = newestOf(slaveId);
    return connection != null && connection.fitness.get() == null && !brokersWithPlugIn.contains(slaveId);
  }

  /** A slave without the plug-in cannot be compared, and has to join while the plug-in is being installed or removed. */
  public Fitness fitnessOf(SlaveConnection connection) {
    Fitness compared = connection.fitness.get();
    if (compared != null) return compared;
    return brokersWithPlugIn.contains(connection.getSlaveId()) ? Fitness.UNPROVEN : Fitness.FIT;
  }

  /**
   * Whether a request that names this slave comes from the slave's host. The broker's ACL lets every client send such a request.
   *
   * @param key null unless the slave has sent its {@link SlaveKey}
   */
  public boolean isFromSlave(ChannelHandlerContext request, long slaveId, String key) {
    if (slaveId < 0) return false;
    InetAddress host = ((InetSocketAddress) request.channel().remoteAddress()).getAddress();
    if (key != null) hosts.prove(slaveId, host, key);
    SlaveConnection connection = newestOf(slaveId);
    return (connection != null && connection.host.equals(host)) || hosts.isHostOf(slaveId, host);
  }
}
