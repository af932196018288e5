package pollux.rocketmq;

import java.lang.ref.WeakReference;
import java.util.HashMap;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.hook.CheckForbiddenContext;
import org.apache.rocketmq.client.hook.CheckForbiddenHook;
import org.apache.rocketmq.client.hook.SendMessageContext;
import org.apache.rocketmq.client.hook.SendMessageHook;
import org.apache.rocketmq.client.impl.CommunicationMode;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageAccessor;
import org.apache.rocketmq.common.message.MessageBatch;
import pollux.rocketmq.RateLimits.WhenLimited;

/**
 * Applies rate limits to the sends of one producer, and measures their duration. The client calls these hooks for each
 * attempt of a send.
 */
final class SendHooks implements CheckForbiddenHook, SendMessageHook {
  private static final String START_NANOS = "polluxStartNanos";

  /** The attempts of one synchronous send. They run on one thread, with the same message. */
  private static final class Send {
    final WeakReference<Message> message;
    final long startNanos = System.nanoTime();
    int retries;

    Send(Message message) {
      this.message = new WeakReference<>(message);
    }
  }

  private final DefaultMQProducer producer;
  private final WhenLimited whenLimited;
  private final Shares shares;
  private final ThreadLocal<Send> unfinished = new ThreadLocal<>();

  SendHooks(DefaultMQProducer producer, WhenLimited whenLimited) {
    this.producer = producer;
    this.whenLimited = whenLimited;
    shares = new Shares(producer, "topic");
  }

  @Override
  public String hookName() {
    return RateLimits.HOOK_NAME;
  }

  @Override
  public void checkForbidden(CheckForbiddenContext context) throws MQClientException {
    String topic = context.getMq().getTopic();
    Message message = context.getMessage();
    Pacer pacer = shares.of(context.getGroup(), topic);
    if (!pacer.pass(countOf(message), waitNanosOf(context), whenLimited == WhenLimited.WAIT)) {
      throw new MQClientException(RateLimits.RATE_LIMITED, "Topic " + topic + " has reached the rate that pollux allows.");
    }
    if (pacer.hasLimit()) MessageAccessor.putProperty(message, ShareRequest.PACED_PROPERTY, topic);
  }

  /**
   * Returns how long this attempt may wait for the rate limit. The client retries after this hook's exception. If each
   * attempt waited anew, the send would run into its timeout, and the caller would not learn of the limit. So all
   * attempts together wait for half of the timeout.
   */
  private long waitNanosOf(CheckForbiddenContext context) {
    long timeoutNanos = TimeUnit.MILLISECONDS.toNanos(producer.getSendMsgTimeout());
    if (context.getCommunicationMode() != CommunicationMode.SYNC) return timeoutNanos / 2;
    Send send = unfinished.get();
    boolean isRetry = send != null
        && send.message.get() == context.getMessage()
        && send.retries < producer.getRetryTimesWhenSendFailed()
        && System.nanoTime() - send.startNanos < timeoutNanos;
    if (!isRetry) {
      unfinished.set(new Send(context.getMessage()));
      return timeoutNanos / 2;
    }
    send.retries++;
    return Math.max(0, timeoutNanos / 2 - (System.nanoTime() - send.startNanos));
  }

  private static int countOf(Message message) {
    if (!(message instanceof MessageBatch)) return 1;
    int messages = 0;
    for (Message unused : (MessageBatch) message) messages++;
    return messages;
  }

  @Override
  public void sendMessageBefore(SendMessageContext context) {
    // The start time is kept in the context's properties. A thread-local would not do, because an asynchronous send
    // ends on another thread, and the context's only object field belongs to RocketMQ's tracing.
    if (context.getProps() == null) context.setProps(new HashMap<>());
    context.getProps().put(START_NANOS, Long.toString(System.nanoTime()));
  }

  @Override
  public void sendMessageAfter(SendMessageContext context) {
    if (context.getSendResult() != null) unfinished.remove();
    // For an asynchronous send, the client calls this hook once more before the answer has come.
    boolean hasEnded = context.getSendResult() != null || context.getException() != null;
    String startNanos = hasEnded ? context.getProps().remove(START_NANOS) : null;
    if (startNanos != null) shares.countCall(Long.parseLong(startNanos));
  }
}
