package pollux.rocketmq.metadata;

import java.io.ByteArrayInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.util.Map;
import java.util.zip.InflaterInputStream;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.loadbalance.MessageRequestModeManager;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RemotingSerializable;
import org.apache.rocketmq.remoting.protocol.body.MessageRequestModeSerializeWrapper;
import org.apache.rocketmq.remoting.protocol.body.SubscriptionGroupWrapper;
import org.apache.rocketmq.remoting.protocol.body.TopicConfigSerializeWrapper;
import pollux.rocketmq.peers.MasterClient;
import pollux.rocketmq.peers.SlaveLoop;
import pollux.rocketmq.progress.OffsetCopier;
import pollux.rocketmq.progress.OffsetCopier.MetadataOffer;
import pollux.rocketmq.support.BrokerLog;
import pollux.rocketmq.support.Clock;

/**
 * Copies a master's topics, consumer groups and request modes whenever the feed of offsets shows that they have changed.
 * RocketMQ copies them every 12 s, and first does so long after a slave has joined. A new master gives up the POP
 * redeliveries of a topic or group that it does not know, and nobody reads the queues that its settings of a topic lack.
 */
public final class MetadataCopier extends SlaveLoop {
  /** Marks the request. */
  public static final String WANTS_METADATA = "polluxWantsMetadata";
  private static final long REQUEST_TIMEOUT_MS = 15_000;
  private static final long FAILURE_PAUSE_MS = 1_000;
  private static final long POLL_MS = 50;
  /** While topics are created in bulk, the pause after a copy is this many times as long as the copy took. */
  private static final long PAUSE_FACTOR = 5;

  private final BrokerController broker;
  private final MasterClient master;
  private final OffsetCopier offsets;
  private final UncopiedTopics uncopiedTopics;
  private volatile String copiedVersion;

  public MetadataCopier(BrokerController broker, MasterClient master, OffsetCopier offsets, UncopiedTopics uncopiedTopics) {
    super("pollux-metadata-copier", "copy topics and consumer groups from " + master.address, FAILURE_PAUSE_MS);
    this.broker = broker;
    this.master = master;
    this.offsets = offsets;
    this.uncopiedTopics = uncopiedTopics;
  }

  static MessageRequestModeManager modesOf(BrokerController broker) {
    return broker.getQueryAssignmentProcessor().getMessageRequestModeManager();
  }

  /** Also true if the master has not offered any metadata. */
  public boolean hasCopied() {
    MetadataOffer offer = offsets.metadataOffer();
    return copiedVersion != null || offer == null || offer.version == null;
  }

  @Override
  protected void step() throws Exception {
    long beganMs = Clock.monotonicMs();
    MetadataOffer offer = offsets.metadataOffer();
    if (offer != null) {
      if (offer.version != null) copyIfChanged(offer.version);
      noteCopied(offer);
    }
    pause(POLL_MS + PAUSE_FACTOR * (Clock.monotonicMs() - beganMs));
  }

  private synchronized void noteCopied(MetadataOffer offer) {
    if (isStopped()) return;
    if (offer.version == null) uncopiedTopics.noteUnknown();
    else uncopiedTopics.noteCopy(offer.logEnd);
  }

  private void copyIfChanged(String versionOfMaster) throws Exception {
    // RocketMQ's own copy changes this slave's versions. It may have brought older tables that were on their way, and in 5.5 it
    // drops the last topic or group if that is alone on its page.
    String version = versionOfMaster + " " + broker.getTopicConfigManager().getDataVersion() + " "
        + broker.getSubscriptionGroupManager().getDataVersion();
    if (version.equals(copiedVersion)) return;
    RemotingCommand request = master.newRequest();
    request.addExtField(WANTS_METADATA, "true");
    byte[] compressed = master.send(request, REQUEST_TIMEOUT_MS).getBody();
    try (DataInputStream body = new DataInputStream(new InflaterInputStream(new ByteArrayInputStream(compressed)))) {
      TopicConfigSerializeWrapper topics = read(body, TopicConfigSerializeWrapper.class);
      SubscriptionGroupWrapper groups = read(body, SubscriptionGroupWrapper.class);
      apply(topics, groups, read(body, MessageRequestModeSerializeWrapper.class));
    }
    copiedVersion = version;
    report(BrokerLog.LOG::info, "copies topics and consumer groups from " + master.address + ".");
  }

  private static <T> T read(DataInputStream body, Class<T> type) throws IOException {
    byte[] json = new byte[body.readInt()];
    body.readFully(json);
    return RemotingSerializable.decode(json, type);
  }

  /** The tables keep their own versions, so RocketMQ's copy still follows, and also writes the changes to RocksDB. */
  private synchronized void apply(TopicConfigSerializeWrapper topics, SubscriptionGroupWrapper groups, MessageRequestModeSerializeWrapper modes) {
    if (isStopped()) return;
    replace(broker.getTopicConfigManager().getTopicConfigTable(), topics.getTopicConfigTable());
    replace(broker.getSubscriptionGroupManager().getSubscriptionGroupTable(), groups.getSubscriptionGroupTable());
    replace(modesOf(broker).getMessageRequestModeMap(), modes.getMessageRequestModeMap());
    broker.getTopicConfigManager().persist();
    broker.getSubscriptionGroupManager().persist();
    modesOf(broker).persist();
  }

  private static <T> void replace(Map<String, T> own, Map<String, T> ofMaster) {
    own.putAll(ofMaster);
    own.keySet().retainAll(ofMaster.keySet());
  }
}
