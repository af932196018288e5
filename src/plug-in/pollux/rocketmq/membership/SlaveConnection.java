package pollux.rocketmq.membership;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.channels.SocketChannel;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.rocketmq.store.MessageStore;
import org.apache.rocketmq.store.ha.HAConnectionState;
import org.apache.rocketmq.store.ha.autoswitch.AutoSwitchHAConnection;
import org.apache.rocketmq.store.ha.autoswitch.AutoSwitchHAService;
import org.apache.rocketmq.store.ha.autoswitch.EpochFileCache;
import pollux.rocketmq.support.BrokerLog;
import pollux.rocketmq.support.Clock;

/** A master's replication connection to one slave. A comparison counts for one connection, because a slave may return with another disk. */
public final class SlaveConnection extends AutoSwitchHAConnection {
  private static final long NO_SLAVE = -1;

  public final String name = UUID.randomUUID().toString();
  final InetAddress host;
  /** A comparison proves something only once the slave has copied the master's log up to this offset. */
  public final long logEndAtStart;
  /** Null until the slave has sent a request of the plug-in. */
  public final AtomicReference<Membership.Fitness> fitness = new AtomicReference<>();
  private final MessageStore store;
  private final SlaveHosts hosts;
  private volatile long admittedId = NO_SLAVE;

  public SlaveConnection(AutoSwitchHAService service, SocketChannel socket, EpochFileCache epochFile, SlaveHosts hosts) throws IOException {
    super(service, socket, epochFile);
    this.hosts = hosts;
    host = socket.socket().getInetAddress();
    store = service.getDefaultMessageStore();
    logEndAtStart = logEnd();
  }

  /** The id in the handshake counts only if the host is that slave's. Otherwise the host could acknowledge for another broker. */
  @Override
  public long getSlaveId() {
    long claimedId = super.getSlaveId();
    if (claimedId != admittedId && claimedId >= 0 && hosts.admits(claimedId, host)) admittedId = claimedId;
    return claimedId == admittedId ? claimedId : NO_SLAVE;
  }

  /** The master sends its log only in the state TRANSFER. */
  @Override
  public void changeCurrentState(HAConnectionState state) {
    if (state == HAConnectionState.TRANSFER && getSlaveId() == NO_SLAVE) {
      BrokerLog.LOG.warn("pollux: {} may not replicate as broker {}, because it is not that broker's host.", host, super.getSlaveId());
      hosts.noteRefusal(super.getSlaveId(), host, Clock.monotonicMs());
      close();
      return;
    }
    super.changeCurrentState(state);
  }

  long logEnd() {
    return store.getMaxPhyOffset();
  }
}
