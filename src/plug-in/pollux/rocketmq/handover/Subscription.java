package pollux.rocketmq.handover;

import org.apache.rocketmq.broker.client.ConsumerManager;
import org.apache.rocketmq.common.sysflag.PullSysFlag;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.heartbeat.SubscriptionData;
import pollux.rocketmq.requests.Processors;

/**
 * The filter of a forwarded pull. A push consumer names it only in its heartbeats, every 30 s, so a successor that has just been
 * restarted would refuse the pull. A consumer may name the filter in a pull itself, so this gives it no further right.
 */
final class Subscription {
  private static final int NAMES_SUBSCRIPTION = PullSysFlag.buildSysFlag(false, false, true, false);
  private static final String IN_ENVELOPE = "polluxSubscription";
  private static final String TYPE_IN_ENVELOPE = "polluxExpressionType";

  private final String expression;
  private final String type;

  private Subscription(String expression, String type) {
    this.expression = expression;
    this.type = type;
  }

  /** Null if the pull names its filter, or if this broker does not know the consumer. */
  static Subscription of(RemotingCommand pull, ConsumerManager consumers) {
    if ((Processors.numberOf(pull, "sysFlag") & NAMES_SUBSCRIPTION) != 0) return null;
    SubscriptionData known = consumers.findSubscriptionData(Processors.fieldOf(pull, "consumerGroup"), Processors.fieldOf(pull, "topic"));
    return known == null ? null : new Subscription(known.getSubString(), known.getExpressionType());
  }

  /** Null if the envelope has none. */
  static Subscription in(RemotingCommand envelope) {
    String expression = Processors.fieldOf(envelope, IN_ENVELOPE);
    return expression == null ? null : new Subscription(expression, Processors.fieldOf(envelope, TYPE_IN_ENVELOPE));
  }

  void addToEnvelope(RemotingCommand envelope) {
    envelope.addExtField(IN_ENVELOPE, expression);
    envelope.addExtField(TYPE_IN_ENVELOPE, type);
  }

  void addToPull(RemotingCommand pull) {
    pull.addExtField("sysFlag", String.valueOf(Processors.numberOf(pull, "sysFlag") | NAMES_SUBSCRIPTION));
    pull.addExtField("subscription", expression);
    pull.addExtField("expressionType", type);
  }
}
