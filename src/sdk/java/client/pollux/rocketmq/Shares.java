package pollux.rocketmq;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import java.util.logging.Logger;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.impl.MQClientManager;
import org.apache.rocketmq.client.impl.factory.MQClientInstance;
import pollux.rocketmq.ShareRequest.Share;

/**
 * One producer's or consumer's shares of rate limits. A thread asks the tier for them, reports slow calls, and ends
 * with that client.
 */
final class Shares {
  private static final int MOST_NAMES = 1_024;
  private static final double BURST_SECONDS = 0.2;
  /** A call that takes longer counts as slow. The value equals SLOW_MS in src/core/streams/session-messages.ts. */
  private static final long SLOW_NANOS = TimeUnit.MILLISECONDS.toNanos(800);
  private static final long SMOOTHING_WITHOUT_TIER_NANOS = TimeUnit.SECONDS.toNanos(10);
  private static final Logger LOG = Logger.getLogger(RateLimits.class.getName());

  private final ClientConfig config;
  private final String kind;
  private final Map<String, Pacer> pacers = new ConcurrentHashMap<>();
  private final Semaphore news = new Semaphore(0);
  private final Pacer unlimited = new Pacer(BURST_SECONDS, () -> {});
  private final LongAdder calls = new LongAdder();
  private final LongAdder slowCalls = new LongAdder();
  private Thread thread;
  private long answeredNanos = System.nanoTime();
  private boolean isFailing;

  Shares(ClientConfig config, String kind) {
    this.config = config;
    this.kind = kind;
    unlimited.settle();
  }

  Pacer of(String group, String name) {
    Pacer known = pacers.get(name);
    return known == null ? add(group, name) : known;
  }

  /** Counts a send, or a call of a listener, that has just ended. */
  void countCall(long startNanos) {
    calls.increment();
    if (System.nanoTime() - startNanos > SLOW_NANOS) slowCalls.increment();
  }

  private synchronized Pacer add(String group, String name) {
    if (pacers.size() >= MOST_NAMES) return unlimited;
    Pacer pacer = pacers.computeIfAbsent(name, unused -> new Pacer(BURST_SECONDS, news::release));
    news.release();
    if (thread == null) {
      // The client is running, so its instance exists.
      MQClientInstance client = MQClientManager.getInstance().getOrCreateMQClientInstance(config);
      thread = new Thread(() -> follow(client, group), "pollux-rates-" + group);
      thread.setDaemon(true);
      thread.start();
    }
    return pacer;
  }

  private void follow(MQClientInstance client, String group) {
    try {
      while (client.selectProducer(group) != null || client.selectConsumer(group) != null) {
        news.drainPermits();
        refresh(client, group);
        news.tryAcquire(ShareRequest.periodMs(pacers.values()), TimeUnit.MILLISECONDS);
      }
    } catch (InterruptedException stopping) {
      Thread.currentThread().interrupt();
    }
  }

  private void refresh(MQClientInstance client, String group) {
    Map<String, Pacer> asked = new HashMap<>(pacers);
    try {
      Map<String, Share> shares = new ShareRequest()
          .with("client", client.getClientId() + " " + Integer.toHexString(System.identityHashCode(this)))
          .with("kind", kind)
          .with("group", group)
          .with("slowCalls", slowCalls)
          .with("calls", calls)
          .send(client.getMQClientAPIImpl().getRemotingClient(), asked);
      asked.forEach((name, pacer) -> {
        Share share = shares.getOrDefault(name, Share.NONE);
        pacer.setShare(share.perSecond, share.isLimit);
      });
      answeredNanos = System.nanoTime();
      isFailing = false;
    } catch (Exception failure) {
      if (!isFailing) LOG.warning("Group " + group + " keeps its last shares of rate limits: " + failure.getMessage());
      isFailing = true;
      asked.values().forEach(Pacer::settle);
      if (System.nanoTime() - answeredNanos > SMOOTHING_WITHOUT_TIER_NANOS) asked.values().forEach(Pacer::endSmoothing);
    }
  }
}
