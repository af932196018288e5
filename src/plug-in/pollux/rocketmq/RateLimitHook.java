package pollux.rocketmq;

import java.nio.ByteBuffer;
import java.util.Map;
import java.util.function.BooleanSupplier;
import java.util.logging.Level;
import java.util.logging.Logger;
import org.apache.rocketmq.common.AbortProcessException;
import org.apache.rocketmq.remoting.RPCHook;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RemotingSysResponseCode;
import org.apache.rocketmq.remoting.protocol.RequestCode;

/**
 * Refuses the sends beyond this broker's share of a topic's rate limit. The broker loads this hook from its class path,
 * and calls it before every request. Retries, dead letters and probes go to topics that have no limit, and the request
 * that ends a transaction is not counted.
 *
 * <p>Invariant: a fault in this hook neither refuses a send nor keeps the broker from starting.
 */
public final class RateLimitHook implements RPCHook {
  static final Logger LOG = Logger.getLogger(RateLimitHook.class.getName());
  /** Every message of the TypeScript SDK has this property, and that SDK enforces rate limits itself. */
  private static final String SDK_PROPERTY = "pollux\u0001";
  /**
   * The prefix of the producer group with which a slave that acts as master forwards delayed and transactional messages
   * to another broker set. These sends are never limited.
   */
  private static final String BROKER_GROUP = "InnerProducerGroup_";
  /**
   * The producer group of {@code pollux topic send}. Its user sees a refusal directly, so the refusal is not reported
   * to the tier.
   */
  private static final String NODE_GROUP = "pollux-send";

  /**
   * This is a separate class so that the JVM can still load the hook on RocketMQ 4, which has no {@code
   * AbortProcessException}.
   */
  private static final class Refusal extends AbortProcessException {
    private Refusal(String topic) {
      super(RemotingSysResponseCode.SYSTEM_BUSY, "Topic " + topic + " has reached the rate that pollux allows.");
    }

    static RuntimeException of(String topic) {
      return new Refusal(topic);
    }

    /** Skips the stack trace, because a flood of refusals has to be cheap, and the broker never prints the trace. */
    @Override
    public Throwable fillInStackTrace() {
      return this;
    }
  }

  /** A send that a replaced master forwards counts at its successor. The broker creates this hook itself, so these fields are static. */
  static volatile BooleanSupplier forwardsSends = () -> false;
  static volatile BooleanSupplier isNewMaster = () -> false;

  private final RefusalCounts refusals = new RefusalCounts();
  private final BrokerShares shares = new BrokerShares(refusals);
  private volatile boolean hasFailed;

  public RateLimitHook() {
    try {
      Class.forName("org.apache.rocketmq.common.AbortProcessException");
      shares.follow(new BrokerSettings());
    } catch (ClassNotFoundException tooOld) {
      LOG.warning("pollux limits no sends at this broker: that needs RocketMQ 5.1.4 or newer.");
    } catch (Exception | LinkageError failure) {
      LOG.log(Level.WARNING, "pollux limits no sends at this broker.", failure);
    }
  }

  @Override
  public void doBeforeRequest(String remoteAddress, RemotingCommand request) {
    String exceeded = null;
    try {
      exceeded = exceededTopicOf(remoteAddress, request);
    } catch (RuntimeException | LinkageError failure) {
      if (!hasFailed) LOG.log(Level.WARNING, "pollux lets a send pass that it cannot count. This is logged once.", failure);
      hasFailed = true;
    }
    if (exceeded != null) throw Refusal.of(exceeded);
  }

  @Override
  public void doAfterResponse(String remoteAddress, RemotingCommand request, RemotingCommand response) {}

  /**
   * Counts a send, and returns its topic if the send exceeds this broker's share of the limit. Returns null for every
   * request that may pass.
   */
  private String exceededTopicOf(String remoteAddress, RemotingCommand request) {
    int code = request.getCode();
    boolean hasShortNames = code == RequestCode.SEND_MESSAGE_V2 || code == RequestCode.SEND_BATCH_MESSAGE;
    if (!hasShortNames && code != RequestCode.SEND_MESSAGE) return null;
    Map<String, String> header = request.getExtFields();
    String topic = header.get(hasShortNames ? "b" : "topic");
    if (!shares.isLimited(topic) || forwardsSends.getAsBoolean()) return null;
    String properties = header.getOrDefault(hasShortNames ? "i" : "properties", "");
    String group = header.get(hasShortNames ? "a" : "producerGroup");
    if (isPaced(properties, topic) || group.startsWith(BROKER_GROUP)) return null;
    boolean isBatch = Boolean.parseBoolean(header.get(hasShortNames ? "m" : "batch"));
    int messages = isBatch ? messagesIn(request.getBody()) : 1;
    if (shares.tryTake(topic, messages, isNewMaster.getAsBoolean())) return null;
    if (!group.equals(NODE_GROUP)) refusals.add(topic, remoteAddress, messages, request.isOnewayRPC());
    return topic;
  }

  /**
   * Whether the producer has already applied the rate limit. The Java library's property has to name this topic,
   * because a consumer may forward a message with its properties to another topic.
   */
  private static boolean isPaced(String properties, String topic) {
    String delimited = '\u0002' + properties + '\u0002';
    return delimited.contains('\u0002' + SDK_PROPERTY)
        || delimited.contains('\u0002' + ShareRequest.PACED_PROPERTY + '\u0001' + topic + '\u0002');
  }

  /** Counts the messages in the body of a batch, in which each message begins with its size. */
  private static int messagesIn(byte[] batch) {
    ByteBuffer bytes = ByteBuffer.wrap(batch);
    int messages = 0;
    for (int at = 0; at < batch.length; messages++) {
      int size = bytes.getInt(at);
      if (size < Integer.BYTES) throw new IllegalArgumentException("A message of a batch has the size " + size);
      at += size;
    }
    return messages;
  }
}
