package pollux.rocketmq.membership;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.channels.SocketChannel;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.rocketmq.store.MessageStore;
import org.apache.rocketmq.store.ha.autoswitch.AutoSwitchHAConnection;
import org.apache.rocketmq.store.ha.autoswitch.AutoSwitchHAService;
import org.apache.rocketmq.store.ha.autoswitch.EpochFileCache;

/** A master's replication connection to one slave. A comparison counts for one connection, because a slave may return with another disk. */
public final class SlaveConnection extends AutoSwitchHAConnection {
  public final String name = UUID.randomUUID().toString();
  final InetAddress host;
  /** A comparison proves something only once the slave has copied the master's log up to this offset. */
  public final long logEndAtStart;
  /** Null until the slave has sent a request of the plug-in. */
  public final AtomicReference<Membership.Fitness> fitness = new AtomicReference<>();
  private final MessageStore store;

  public SlaveConnection(AutoSwitchHAService service, SocketChannel socket, EpochFileCache epochFile) throws IOException {
    super(service, socket, epochFile);
    host = socket.socket().getInetAddress();
    store = service.getDefaultMessageStore();
    logEndAtStart = logEnd();
  }

  long logEnd() {
    return store.getMaxPhyOffset();
  }
}
