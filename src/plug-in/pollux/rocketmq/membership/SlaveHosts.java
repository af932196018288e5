package pollux.rocketmq.membership;

import java.net.InetAddress;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** The hosts from which a master admits each slave. Nodes can see a slave at different addresses, so the answers of all nodes count. */
public final class SlaveHosts {
  /** Stands for every slave, as long as a connection has not named its own id. */
  public static final long ANY_SLAVE = -1;
  /** A new slave can connect before a node has named it. So a refusal is reported only if the host is still unknown after this time. */
  static final long REPORTED_AFTER_MS = 3_000;
  static final long REPORTED_FOR_MS = 10_000;
  private static final int MOST_REFUSALS = 8;
  /** A NAT gateway can use several addresses. */
  private static final int PROVEN_HOSTS_PER_SLAVE = 8;

  /** What one controller has said about the set's brokers, by id. */
  public static final class Answer {
    /** Stock controllers name no hosts. */
    public static final Answer OF_STOCK = new Answer(Collections.emptyMap(), Collections.emptyMap(), false);

    final Map<Long, Set<InetAddress>> hosts;
    final Map<Long, Set<String>> keyDigests;
    /** False if the controller does not know the hosts from which brokers really connect, so that no host may be refused. */
    final boolean isComplete;

    public Answer(Map<Long, Set<InetAddress>> hosts, Map<Long, Set<String>> keyDigests, boolean isComplete) {
      this.hosts = hosts;
      this.keyDigests = keyDigests;
      this.isComplete = isComplete;
    }
  }

  private static final class Refusal {
    long slaveId;
    long firstAtMs;
    long lastAtMs;
  }

  /** By the controller's address. */
  private final Map<String, Answer> answers = new HashMap<>();
  /** The hosts from which each slave has sent its key, oldest first. */
  private final Map<Long, Set<InetAddress>> provenHosts = new HashMap<>();
  private final Map<InetAddress, Refusal> refusals = new HashMap<>();
  /** The brokers of the newest answer. The last answer of a lost node can still have a broker that was removed since. */
  private Set<Long> brokers = Collections.emptySet();

  public synchronized void learn(String controller, Answer answer, Collection<String> controllers) {
    answers.put(controller, answer);
    answers.keySet().retainAll(controllers);
    brokers = answer.hosts.keySet();
    provenHosts.keySet().retainAll(brokers);
  }

  /** Whether the host is known to be this slave's. */
  public synchronized boolean isHostOf(long slaveId, InetAddress host) {
    if (slaveId == ANY_SLAVE) return brokers.stream().anyMatch(id -> isHostOf(id, host));
    if (!brokers.contains(slaveId)) return false;
    return provenHosts.getOrDefault(slaveId, Collections.emptySet()).contains(host)
        || answers.values().stream().anyMatch(answer -> answer.hosts.getOrDefault(slaveId, Collections.emptySet()).contains(host));
  }

  /** Whether the host may replicate as this slave. Before the first answer, no host may. */
  public synchronized boolean admits(long slaveId, InetAddress host) {
    boolean admitsEveryHost = !answers.isEmpty() && answers.values().stream().noneMatch(answer -> answer.isComplete);
    return admitsEveryHost || isHostOf(slaveId, host);
  }

  public synchronized boolean isKeyOf(long slaveId, String key) {
    String digest = SlaveKey.digestOf(key);
    return brokers.contains(slaveId)
        && answers.values().stream().anyMatch(answer -> answer.keyDigests.getOrDefault(slaveId, Collections.emptySet()).contains(digest));
  }

  /** Admits the host as this slave's if the key is that slave's. */
  public synchronized void prove(long slaveId, InetAddress host, String key) {
    if (isHostOf(slaveId, host) || !isKeyOf(slaveId, key)) return;
    Set<InetAddress> hosts = provenHosts.computeIfAbsent(slaveId, unused -> new LinkedHashSet<>());
    if (hosts.size() >= PROVEN_HOSTS_PER_SLAVE) hosts.remove(hosts.iterator().next());
    hosts.add(host);
  }

  public synchronized void noteRefusal(long slaveId, InetAddress host, long nowMs) {
    Refusal refusal = refusals.get(host);
    if (refusal == null) {
      if (refusals.size() >= MOST_REFUSALS) return;
      refusal = new Refusal();
      refusal.firstAtMs = nowMs;
      refusals.put(host, refusal);
    }
    refusal.slaveId = slaveId;
    refusal.lastAtMs = nowMs;
  }

  /** The hosts that the nodes should name in an alert. */
  public synchronized List<String> refusedHosts(long nowMs) {
    refusals.entrySet().removeIf(entry -> nowMs - entry.getValue().lastAtMs > REPORTED_FOR_MS || admits(entry.getValue().slaveId, entry.getKey()));
    List<String> hosts = new ArrayList<>();
    refusals.forEach((host, refusal) -> {
      if (nowMs - refusal.firstAtMs >= REPORTED_AFTER_MS) hosts.add(host.getHostAddress());
    });
    return hosts;
  }
}
