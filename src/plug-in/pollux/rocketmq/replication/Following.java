package pollux.rocketmq.replication;

import org.apache.rocketmq.broker.BrokerController;
import pollux.rocketmq.store.BrokerStore;

/** What a slave does beside copying the log, while it follows one master in one epoch. */
final class Following {
  final OffsetCopier offsets;
  private final MetadataCopier metadata;
  private final SlaveComparison comparison;

  Following(MasterClient master, BrokerController broker, BrokerStore store, GuardedHAClient client, OwnFault fault, UncopiedTopics uncopiedTopics) {
    offsets = new OffsetCopier(broker, master, store.log::end);
    metadata = new MetadataCopier(broker, master, offsets, uncopiedTopics);
    comparison = new SlaveComparison(master, store, client, fault, () -> offsets.hasCopiedAll() && metadata.hasCopied());
  }

  void start() {
    offsets.start();
    metadata.start();
    comparison.start();
  }

  void stop() {
    offsets.stop();
    metadata.stop();
    comparison.stop();
  }
}
