package pollux.rocketmq;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.rocketmq.remoting.RemotingClient;
import pollux.rocketmq.ShareRequest.Share;

/**
 * Holds this broker's share of each topic's rate limit. The tier's answer names all limited topics, and bounds their
 * number. The broker claims a part of a limit only while it receives sends that it counts, so slaves and idle masters
 * do not reduce the shares of other brokers and clients.
 */
final class BrokerShares {
  /**
   * The capacity of the token bucket, in seconds of the rate. It is larger than a client's, because a broker cannot
   * make a send wait.
   */
  private static final double BURST_SECONDS = 1;
  /** The sends that a handover has held reach the successor at once. So a new master also gets the share of that time. */
  private static final double HANDOVER_SECONDS = 2;
  /** A topic's use is no longer reported to the tier after this time without a counted send. */
  private static final long IDLE_NANOS = TimeUnit.SECONDS.toNanos(3);
  /**
   * A failure to get shares is logged only after it has lasted this long. Short failures are normal during an election,
   * and before the broker has registered.
   */
  private static final long QUIET_NANOS = TimeUnit.SECONDS.toNanos(60);

  private final class Topic {
    final Pacer pacer = new Pacer(BURST_SECONDS, news::release);
    final AtomicLong spareMessages = new AtomicLong();
    volatile long usedNanos = System.nanoTime() - IDLE_NANOS;

    Topic(Share share) {
      pacer.setShare(share.perSecond, true);
      pacer.fillUp();
    }

    boolean isIdle() {
      return System.nanoTime() - usedNanos >= IDLE_NANOS;
    }
  }

  private final Map<String, Topic> topics = new ConcurrentHashMap<>();
  private final Semaphore news = new Semaphore(0);
  private final RefusalCounts refusals;
  private long answeredNanos = System.nanoTime();
  private boolean hasWarned;

  /** {@code refusals} are reported with each request for shares. */
  BrokerShares(RefusalCounts refusals) {
    this.refusals = refusals;
  }

  boolean isLimited(String name) {
    return topics.containsKey(name);
  }

  boolean tryTake(String name, int messages, boolean isNewMaster) {
    Topic topic = topics.get(name);
    if (topic == null) return true;
    if (topic.isIdle()) {
      // Idle time must not lower the first reported rate, because a new master would then lose its predecessor's share.
      topic.pacer.forgetRate();
      topic.spareMessages.set((long) (HANDOVER_SECONDS * topic.pacer.perSecond()));
    }
    topic.usedNanos = System.nanoTime();
    return topic.pacer.tryTake(messages) == 0 || (isNewMaster && topic.spareMessages.addAndGet(-messages) >= 0);
  }

  /** Starts the thread that polls the tier for shares as long as the broker runs. */
  void follow(BrokerSettings settings) {
    RemotingClient client = settings.startClient();
    Thread thread = new Thread(() -> {
      try {
        while (true) {
          news.drainPermits();
          Map<String, Pacer> used = usedPacers();
          refresh(client, settings.address(), used);
          news.tryAcquire(ShareRequest.periodMs(used.values()), TimeUnit.MILLISECONDS);
        }
      } catch (InterruptedException stopping) {
        client.shutdown();
      }
    }, "pollux-rates");
    thread.setDaemon(true);
    thread.start();
  }

  private Map<String, Pacer> usedPacers() {
    Map<String, Pacer> used = new HashMap<>();
    topics.forEach((name, topic) -> {
      if (!topic.isIdle()) used.put(name, topic.pacer);
    });
    return used;
  }

  void adopt(Map<String, Share> shares) {
    topics.keySet().retainAll(shares.keySet());
    shares.forEach((name, share) -> topics.computeIfAbsent(name, unused -> new Topic(share)).pacer.setShare(share.perSecond, true));
  }

  private void refresh(RemotingClient client, String address, Map<String, Pacer> used) {
    try {
      adopt(new ShareRequest().with("broker", address).withRefusals(refusals.report()).send(client, used));
      answeredNanos = System.nanoTime();
      hasWarned = false;
    } catch (Exception failure) {
      if (hasWarned || System.nanoTime() - answeredNanos < QUIET_NANOS) return;
      RateLimitHook.LOG.warning("This broker keeps its last shares of rate limits, because pollux gives none: " + failure);
      hasWarned = true;
    }
  }
}
