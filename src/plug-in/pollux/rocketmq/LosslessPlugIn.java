package pollux.rocketmq;

import java.util.LinkedList;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.common.BoundaryType;
import org.apache.rocketmq.store.CommitLogDispatcher;
import org.apache.rocketmq.store.MessageStore;
import org.apache.rocketmq.store.plugin.AbstractPluginMessageStore;
import org.apache.rocketmq.store.plugin.MessageStorePluginContext;
import pollux.rocketmq.install.Installation;

/**
 * The class that {@code messageStorePlugIn} names. It installs the plug-in in the broker, and then
 * takes itself out of the message store's call path.
 *
 * <p>A store plug-in usually stays as a wrapper around the store. But the broker tests the store's class in several
 * places: with a wrapper it has no flow control for cold data, and 5.5 does not start with RocksDB's consume queues.
 */
public final class LosslessPlugIn extends AbstractPluginMessageStore {
  private final BrokerController broker;

  public LosslessPlugIn(MessageStorePluginContext context, MessageStore store) {
    super(context, store);
    Installation installation = Installation.begin(context, store, getClass());
    broker = installation.broker;
    RateLimitHook.forwardsSends = installation::forwardsSends;
    RateLimitHook.isNewMaster = installation::isNewMaster;
  }

  /** The broker calls this method first, right after it has stored the wrapper and before it passes the store on. */
  @Override
  public LinkedList<CommitLogDispatcher> getDispatcherList() {
    broker.setMessageStore(next);
    return next.getDispatcherList();
  }

  /** Only the compiler needs this method, which the base class of RocketMQ 5.1.4 leaves abstract. */
  @Override
  public long getOffsetInQueueByTime(String topic, int queueId, long timestamp, BoundaryType boundary) {
    return next.getOffsetInQueueByTime(topic, queueId, timestamp, boundary);
  }
}
