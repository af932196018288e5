package pollux.rocketmq.support;

import org.apache.rocketmq.common.constant.LoggerName;
import org.apache.rocketmq.logging.org.slf4j.Logger;
import org.apache.rocketmq.logging.org.slf4j.LoggerFactory;

/** The plug-in's one logger. It writes to the broker's own {@code broker.log}, and each line begins with "pollux:". */
public final class BrokerLog {
  public static final Logger LOG = LoggerFactory.getLogger(LoggerName.BROKER_LOGGER_NAME);

  private BrokerLog() {}
}
