package pollux.rocketmq.peers;

import io.netty.channel.ChannelHandlerContext;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.common.ThreadFactoryImpl;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import pollux.rocketmq.membership.SlaveConnections;
import pollux.rocketmq.membership.SlaveKey;
import pollux.rocketmq.requests.HeldAnswer;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.support.BrokerLog;

/**
 * A master's thread for one kind of request from its slaves. It refuses whoever is no slave, and keeps only the newest
 * request of each slave. So its queue is no longer than the set has brokers, however many requests arrive.
 */
public final class SlaveRequests {
  public interface Server {
    void serve(long slaveId, RemotingCommand request, HeldAnswer held) throws Exception;
  }

  private final SlaveConnections slaves;
  private final ScheduledExecutorService thread;
  private final Map<Long, Runnable> newest = new ConcurrentHashMap<>();

  public SlaveRequests(SlaveConnections slaves, String threadName) {
    this.slaves = slaves;
    thread = Executors.newSingleThreadScheduledExecutor(new ThreadFactoryImpl(threadName + "-", true));
  }

  /** Returns a refusal, or null if {@code server} answers later. A slave has given up a request when it sends the next one. */
  public RemotingCommand take(ChannelHandlerContext connection, RemotingCommand request, Server server) {
    long slaveId = Processors.numberOf(request, MasterClient.SLAVE_ID);
    if (!slaves.isFromSlave(connection, slaveId, Processors.fieldOf(request, SlaveKey.FIELD))) {
      return HeldAnswer.refusal("Broker " + slaveId + " neither replicates from this request's host, nor has it registered that host.");
    }
    HeldAnswer held = new HeldAnswer(connection, request);
    Runnable replaced = newest.put(slaveId, () -> {
      try {
        server.serve(slaveId, request, held);
      } catch (Exception | InternalError failure) {
        // The JVM throws that error when it cannot read a page of a mapped file.
        held.refuse("The request has failed: " + failure);
      }
    });
    if (replaced == null) execute(() -> newest.remove(slaveId).run());
    return null;
  }

  public void execute(Runnable task) {
    thread.execute(() -> runLogged(task));
  }

  public void repeat(Runnable task, long periodMs) {
    thread.scheduleWithFixedDelay(() -> runLogged(task), 0, periodMs, TimeUnit.MILLISECONDS);
  }

  public void shutdown() {
    thread.shutdownNow();
  }

  /** The executor would hide a failure, and would never run a periodic task again that has thrown. */
  private static void runLogged(Runnable task) {
    try {
      task.run();
    } catch (Throwable failure) {
      BrokerLog.LOG.error("pollux: a task of the thread {} has failed.", Thread.currentThread().getName(), failure);
    }
  }
}
