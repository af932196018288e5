package pollux.rocketmq;

import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.StringJoiner;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.logging.Logger;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.impl.MQClientManager;
import org.apache.rocketmq.client.impl.factory.MQClientInstance;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RemotingSysResponseCode;

/** The shares of one producer or consumer. A thread asks the tier for them, and ends with that client. */
final class Shares {
  private static final int SHARE_RATES = 29_002;
  private static final int MOST_NAMES = 1_024;
  private static final long REQUEST_TIMEOUT_MS = 3_000;
  /** The tier gives the share of a client to the others when its report is late. */
  private static final long PERIOD_MS = 1_500;
  private static final long HELD_BACK_PERIOD_MS = 400;
  private static final long SMOOTHING_WITHOUT_TIER_NANOS = TimeUnit.SECONDS.toNanos(10);
  private static final Logger LOG = Logger.getLogger(RateLimits.class.getName());

  private final ClientConfig config;
  private final String kind;
  private final Map<String, Pacer> pacers = new ConcurrentHashMap<>();
  private final Semaphore news = new Semaphore(0);
  private final Pacer unlimited = new Pacer(() -> {});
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

  private synchronized Pacer add(String group, String name) {
    if (pacers.size() >= MOST_NAMES) return unlimited;
    Pacer pacer = pacers.computeIfAbsent(name, unused -> new Pacer(news::release));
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
        boolean isHeldBack = pacers.values().stream().anyMatch(Pacer::isHeldBack);
        news.tryAcquire(isHeldBack ? HELD_BACK_PERIOD_MS : PERIOD_MS, TimeUnit.MILLISECONDS);
      }
    } catch (InterruptedException stopping) {
      Thread.currentThread().interrupt();
    }
  }

  private void refresh(MQClientInstance client, String group) {
    Map<String, Pacer> asked = new HashMap<>(pacers);
    try {
      Map<String, String[]> shares = ask(client, asked);
      asked.forEach((name, pacer) -> {
        String[] share = shares.getOrDefault(name, new String[] {name, "NaN", "false"});
        pacer.setShare(Double.parseDouble(share[1]), Boolean.parseBoolean(share[2]));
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

  /** In the form that src/rocketmq/listener/commands/rates.ts describes. */
  private Map<String, String[]> ask(MQClientInstance client, Map<String, Pacer> asked) throws Exception {
    StringJoiner lines = new StringJoiner("\n");
    asked.forEach((name, pacer) -> lines.add(name + pacer.use()));
    RemotingCommand request = RemotingCommand.createRequestCommand(SHARE_RATES, null);
    request.addExtField("client", client.getClientId() + " " + Integer.toHexString(System.identityHashCode(this)));
    request.addExtField("kind", kind);
    request.setBody(lines.toString().getBytes(StandardCharsets.UTF_8));
    RemotingCommand answer = client.getMQClientAPIImpl().getRemotingClient().invokeSync(null, request, REQUEST_TIMEOUT_MS);
    if (answer.getCode() != RemotingSysResponseCode.SUCCESS) throw new IllegalStateException(answer.getRemark());
    Map<String, String[]> shares = new HashMap<>();
    if (answer.getBody() == null) return shares;
    for (String line : new String(answer.getBody(), StandardCharsets.UTF_8).split("\n")) {
      String[] words = line.split(" ");
      shares.put(words[0], words);
    }
    return shares;
  }
}
