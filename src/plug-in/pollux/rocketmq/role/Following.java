package pollux.rocketmq.role;

import org.apache.rocketmq.broker.BrokerController;
import pollux.rocketmq.comparison.OwnFault;
import pollux.rocketmq.comparison.SlaveComparison;
import pollux.rocketmq.membership.SlaveConnections;
import pollux.rocketmq.metadata.AclCopier;
import pollux.rocketmq.metadata.BrokerAcl;
import pollux.rocketmq.metadata.FirstTopics;
import pollux.rocketmq.metadata.MetadataCopier;
import pollux.rocketmq.metadata.UncopiedTopics;
import pollux.rocketmq.peers.MasterClient;
import pollux.rocketmq.progress.OffsetCopier;
import pollux.rocketmq.store.BrokerStore;
import pollux.rocketmq.transfer.GuardedHAClient;

/** What a slave does beside copying the log, while it follows one master in one epoch. */
public final class Following {
  public final OffsetCopier offsets;
  private final FirstTopics firstTopics;
  private final MetadataCopier metadata;
  private final AclCopier users;
  private final SlaveComparison comparison;

  Following(MasterClient master, BrokerController broker, BrokerStore store, GuardedHAClient client, OwnFault fault, UncopiedTopics uncopiedTopics,
      SlaveConnections slaves, BrokerAcl acl) {
    offsets = new OffsetCopier(broker, master, store.log::end);
    firstTopics = new FirstTopics(broker.getTopicConfigManager(), master, client);
    metadata = new MetadataCopier(broker, master, offsets, uncopiedTopics);
    users = AclCopier.of(acl, master, offsets, client::connectionNumber);
    comparison = new SlaveComparison(master, store, client, fault, slaves::isPair, () -> offsets.hasCopiedAll() && metadata.hasCopied() && users.isReady());
  }

  void start() {
    offsets.start();
    firstTopics.start();
    metadata.start();
    users.start();
    comparison.start();
  }

  void stop() {
    offsets.stop();
    firstTopics.stop();
    metadata.stop();
    users.stop();
    comparison.stop();
  }
}
