package pollux.rocketmq.metadata;

import java.util.Map;
import org.apache.rocketmq.broker.topic.TopicConfigManager;
import org.apache.rocketmq.common.TopicConfig;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RemotingSerializable;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.body.TopicConfigSerializeWrapper;
import pollux.rocketmq.peers.MasterClient;
import pollux.rocketmq.peers.SlaveLoop;
import pollux.rocketmq.support.BrokerLog;
import pollux.rocketmq.support.Clock;
import pollux.rocketmq.transfer.GuardedHAClient;

/**
 * Gives a slave with an empty log the {@link UnprotectedTopics} that its master still has, before the slave copies their messages.
 * Otherwise it would build plain queues for them, never pass a comparison, and fail at its next start.
 *
 * <p>It uses RocketMQ's own request, because the {@link MetadataFeed} serves only a slave that replicates already. A slave
 * that has a log does not wait, so no failover does.
 */
public final class FirstTopics extends SlaveLoop {
  private static final long REQUEST_TIMEOUT_MS = 5_000;
  private static final long FAILURE_PAUSE_MS = 500;
  /** Few sets have such a topic, so a request that keeps failing must not keep a slave from copying the log. */
  private static final long GIVES_UP_AFTER_MS = 10_000;

  private final TopicConfigManager topics;
  private final MasterClient master;
  private final GuardedHAClient client;
  private final long deadlineMs = Clock.monotonicMs() + GIVES_UP_AFTER_MS;

  public FirstTopics(TopicConfigManager topics, MasterClient master, GuardedHAClient client) {
    super("pollux-first-topics", "read the topics of " + master.address, FAILURE_PAUSE_MS);
    this.topics = topics;
    this.master = master;
    this.client = client;
  }

  @Override
  protected void step() throws Exception {
    if (!client.awaitsTopics()) {
      finish();
    } else if (Clock.monotonicMs() >= deadlineMs) {
      report(BrokerLog.LOG::warn, "copies the log although it could not read the topics of " + master.address + ".");
      finish();
    } else {
      RemotingCommand request = RemotingCommand.createRequestCommand(RequestCode.GET_ALL_TOPIC_CONFIG, null);
      byte[] body = master.send(request, REQUEST_TIMEOUT_MS).getBody();
      adopt(RemotingSerializable.decode(body, TopicConfigSerializeWrapper.class).getTopicConfigTable());
      finish();
    }
  }

  private synchronized void adopt(Map<String, TopicConfig> ofMaster) {
    if (isStopped()) return;
    ofMaster.values().removeIf(topic -> !UnprotectedTopics.kindOf(topic.getAttributes()).isPresent());
    if (ofMaster.isEmpty()) return;
    topics.getTopicConfigTable().putAll(ofMaster);
    // A broker does not start with a batch queue whose topic it does not know.
    topics.persist();
  }

  private synchronized void finish() {
    if (!isStopped()) client.stopAwaitingTopics();
    stop();
  }
}
