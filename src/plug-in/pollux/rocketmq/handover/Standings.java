package pollux.rocketmq.handover;

import org.apache.rocketmq.store.config.BrokerRole;
import org.apache.rocketmq.store.config.MessageStoreConfig;
import pollux.rocketmq.handover.Routing.Standing;
import pollux.rocketmq.membership.MasterEpoch;
import pollux.rocketmq.role.ConsentHAService;
import pollux.rocketmq.role.ControllerLink;
import pollux.rocketmq.support.Clock;

/** Derives the broker's {@link Standing} from its role, and remembers the successor of a replaced master. */
final class Standings {
  /** Clients poll their routes every 30 s, and a poll at a lost node fails. */
  private static final long FORWARDS_FOR_MS = 120_000;

  private final MessageStoreConfig settings;
  private final ConsentHAService replication;
  private final ControllerLink link;
  private final SendHold hold;
  private volatile Successor successor;

  Standings(MessageStoreConfig settings, ConsentHAService replication, ControllerLink link, SendHold hold) {
    this.settings = settings;
    this.replication = replication;
    this.link = link;
    this.hold = hold;
  }

  /** Null unless this broker has been replaced as the master since its start. */
  Successor successor() {
    return successor;
  }

  /** Called before the broker steps down or changes its master. Returns whether it is the master so far. */
  boolean noteMaster(String address, long brokerId, int epoch) {
    boolean stepsDown = replication.masterEpoch() != null;
    if (stepsDown || successor != null) successor = new Successor(address, brokerId, epoch, stepsDown ? Clock.monotonicMs() : successor.replacedMs);
    return stepsDown;
  }

  /** The epoch begins a moment before RocketMQ changes the role that its processors read. */
  boolean isMaster() {
    return replication.masterEpoch() != null && settings.getBrokerRole() != BrokerRole.SLAVE;
  }

  Standing current() {
    // The epoch is read last, because it begins before the promotion ends.
    boolean isBeingPromoted = replication.isTakingOver();
    MasterEpoch epoch = replication.masterEpoch();
    if (epoch != null && settings.getBrokerRole() != BrokerRole.SLAVE) return ofMaster(epoch);
    if (epoch != null || isBeingPromoted) return Standing.BEING_PROMOTED;
    Successor known = successor;
    if (known != null && Clock.monotonicMs() - known.replacedMs < FORWARDS_FOR_MS) {
      return link.handsOver(known.brokerId) ? Standing.REPLACED : Standing.OTHER;
    }
    return replication.hasBeenSlave() ? Standing.SLAVE : Standing.OTHER;
  }

  private Standing ofMaster(MasterEpoch epoch) {
    if (hold.isOn(epoch)) return Standing.HOLDING_MASTER;
    return epoch.ageMs() < Routing.LONGEST_HOLD_MS && replication.lacksMembers() ? Standing.MASTER_AWAITING_SLAVES : Standing.MASTER;
  }
}
