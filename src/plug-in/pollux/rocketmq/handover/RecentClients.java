package pollux.rocketmq.handover;

import io.netty.channel.Channel;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import pollux.rocketmq.sends.ClientSends;

/**
 * Estimates whether a client still takes this broker for the master. A client says nothing when it has fetched its routes, and keeps
 * its connection. So a producer counts until it has been quiet for twice as long as it ever was on that connection.
 */
final class RecentClients {
  /** A consumer repeats its poll, and a busy producer its send, well within this time. */
  static final long SHORTEST_QUIET_MS = 2_000;
  private static final long UNKNOWN_PAUSE = -1;

  /** Threads that race here can only lose one measurement. */
  private static final class Producer {
    volatile long sentMs;
    volatile long longestPauseMs = UNKNOWN_PAUSE;

    boolean maySendAgain(long nowMs) {
      return longestPauseMs == UNKNOWN_PAUSE || nowMs - sentMs < Math.max(SHORTEST_QUIET_MS, 2 * longestPauseMs);
    }
  }

  private final String probeTopic;
  /** One entry for each open connection that has carried a send. */
  private final Map<Channel, Producer> producers = new ConcurrentHashMap<>();
  private final AtomicInteger forwarding = new AtomicInteger();
  private volatile long forwardedMs = Long.MIN_VALUE;

  /** The nodes write to {@code probeTopic}. They know of a new master at once, so they do not count. */
  RecentClients(String probeTopic) {
    this.probeTopic = probeTopic;
  }

  void noteSend(Channel connection, RemotingCommand send, long nowMs) {
    Producer producer = producers.get(connection);
    if (producer != null) {
      producer.longestPauseMs = Math.max(producer.longestPauseMs, Math.max(0, nowMs - producer.sentMs));
      producer.sentMs = nowMs;
    } else if (!(connection instanceof ForwardedChannel) && !probeTopic.equals(ClientSends.topicOf(send))) {
      Producer first = new Producer();
      first.sentMs = nowMs;
      if (producers.putIfAbsent(connection, first) == null) connection.closeFuture().addListener(closed -> producers.remove(connection));
    }
  }

  void forwardBegins() {
    forwarding.incrementAndGet();
  }

  void forwardEnds(long nowMs) {
    forwardedMs = nowMs;
    forwarding.decrementAndGet();
  }

  boolean mayStillSend(long replacedMs, long nowMs) {
    if (forwarding.get() > 0 || nowMs - Math.max(replacedMs, forwardedMs) < SHORTEST_QUIET_MS) return true;
    return producers.values().stream().anyMatch(producer -> producer.maySendAgain(nowMs));
  }
}
