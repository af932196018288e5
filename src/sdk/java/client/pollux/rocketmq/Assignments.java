package pollux.rocketmq;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.logging.Logger;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.impl.MQClientManager;
import org.apache.rocketmq.client.impl.factory.MQClientInstance;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RemotingSysResponseCode;

/**
 * The newest assignment of each topic of one consumer. A thread of its own asks the tier over the client's connection to its
 * name server, so the library needs no address, account or certificate. The thread ends with the consumer.
 */
final class Assignments {
  private static final int ASSIGN_QUEUES = 29_001;
  private static final long REQUEST_TIMEOUT_MS = 3_000;
  /**
   * How long a rebalance waits for the tier's answer. It is short, because the client has only one thread to rebalance
   * all its consumers.
   */
  private static final long LONGEST_WAIT_MS = 500;
  /** A master's move or a pause reaches all members within this time, or within their poll for routes if that is shorter. */
  private static final long LONGEST_REFRESH_MS = 5_000;
  /** The client turns to another node after a failure, so a lost node need not cost a whole period. */
  private static final int ATTEMPTS_PER_REFRESH = 2;
  /** A topic that the client has not rebalanced for this long is no longer subscribed. */
  private static final long FORGET_AFTER_NANOS = TimeUnit.MINUTES.toNanos(10);
  /** Uses java.util.logging, because RocketMQ's own logger is in another package in each major release. */
  private static final Logger LOG = Logger.getLogger(NearAllocation.class.getName());

  private static final class Topic {
    volatile Question question;
    volatile long askedNanos;
    /** Null before the first answer, and where the name server assigns no queues. */
    volatile Assignment assignment;
  }

  private final MQClientInstance client;
  private final String group;
  private final Map<String, Topic> topics = new ConcurrentHashMap<>();
  private final ScheduledExecutorService thread;
  private final BrokerWatch brokers;
  /** While this is set, the rebalance thread does not wait for the tier at all. */
  private volatile boolean isTierSlow;
  private String problem;

  /** This is called while the consumer runs, so {@code getOrCreateMQClientInstance} returns the existing client. */
  Assignments(ClientConfig consumer, String group) {
    this.client = MQClientManager.getInstance().getOrCreateMQClientInstance(consumer);
    this.group = group;
    ThreadFactory daemons = work -> {
      Thread daemon = new Thread(work, "pollux-allocation-" + group);
      daemon.setDaemon(true);
      return daemon;
    };
    thread = Executors.newSingleThreadScheduledExecutor(daemons);
    brokers = new BrokerWatch(client, group, daemons);
    long periodMs = Math.min(LONGEST_REFRESH_MS, consumer.getPollNameServerInterval());
    thread.scheduleWithFixedDelay(this::refreshAll, periodMs, periodMs, TimeUnit.MILLISECONDS);
  }

  /** Returns the answer to this question if it arrives in time, and otherwise the previous assignment. */
  Assignment newest(String name, Question question) {
    Topic topic = topics.computeIfAbsent(name, unused -> new Topic());
    topic.askedNanos = System.nanoTime();
    brokers.note(name);
    boolean isNew = !question.equals(topic.question);
    topic.question = question;
    if (isNew && !isTierSlow) awaitAnswer(topic);
    return topic.assignment;
  }

  private void awaitAnswer(Topic topic) {
    try {
      Future<?> answer = thread.submit(() -> refresh(topic));
      answer.get(LONGEST_WAIT_MS, TimeUnit.MILLISECONDS);
    } catch (InterruptedException stopping) {
      Thread.currentThread().interrupt();
    } catch (TimeoutException | ExecutionException | RejectedExecutionException late) {
      isTierSlow = true;
    }
  }

  private void refreshAll() {
    if (client.selectConsumer(group) == null) {
      thread.shutdown();
      return;
    }
    topics.values().removeIf(topic -> System.nanoTime() - topic.askedNanos > FORGET_AFTER_NANOS);
    for (int attempt = 0; attempt < ATTEMPTS_PER_REFRESH; attempt += 1) {
      // Routes come first, so that the rebalance for a new assignment does not ask a lost master.
      if (refreshRoutes() && topics.values().stream().allMatch(this::refresh)) return;
    }
  }

  /** Returns false if the tier did not answer. */
  private boolean refreshRoutes() {
    try {
      brokers.refresh(topics.keySet());
      return true;
    } catch (RuntimeException failure) {
      noteFailure(failure.getCause() == null ? failure : failure.getCause());
      return false;
    }
  }

  /**
   * Asks the tier for a topic's assignment, and triggers a rebalance if it has changed. Returns false if the tier did
   * not answer.
   */
  private boolean refresh(Topic topic) {
    Question question = topic.question;
    if (question == null) return true;
    try {
      Assignment before = topic.assignment;
      Assignment after = ask(question);
      topic.assignment = after;
      isTierSlow = false;
      boolean isSame = before == null || after == null
          ? before == after
          : before.text.equals(after.text) && before.question.equals(after.question);
      if (!isSame) client.rebalanceImmediately();
      return true;
    } catch (Exception failure) {
      noteFailure(failure);
      return false;
    }
  }

  private void noteFailure(Throwable failure) {
    isTierSlow = true;
    report("cannot ask the tier, and keeps its last assignment: " + failure.getClass().getSimpleName());
  }

  /** Returns null if the name server does not assign these queues. All members then get that same answer. */
  private Assignment ask(Question question) throws Exception {
    RemotingCommand request = RemotingCommand.createRequestCommand(ASSIGN_QUEUES, null);
    request.addExtField("consumerGroup", group);
    request.setBody(question.body());
    RemotingCommand answer = client.getMQClientAPIImpl().getRemotingClient().invokeSync(null, request, REQUEST_TIMEOUT_MS);
    if (answer.getCode() == RemotingSysResponseCode.REQUEST_CODE_NOT_SUPPORTED) {
      report("uses its former strategy, because the name server assigns no queues:" + answer.getRemark());
      return null;
    }
    if (answer.getCode() != RemotingSysResponseCode.SUCCESS) throw new IllegalStateException(answer.getRemark());
    report(null);
    return new Assignment(question, answer.getBody());
  }

  /** Logs a problem once, and logs again when it has ended. */
  private void report(String next) {
    if (next != null && !next.equals(problem)) LOG.warning("Consumer group " + group + " " + next);
    if (next == null && problem != null) LOG.info("Consumer group " + group + " gets its queues from the tier again");
    problem = next;
  }
}
