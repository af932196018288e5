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
  /** In this time a new master loads its code, starts its services, and is compared with its slaves. */
  private static final long SETTLES_WITHIN_MS = 10_000;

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

  /** Null unless this broker's last epoch as the master has ended in a handover. */
  Successor successor() {
    return successor;
  }

  /**
   * Called before the broker steps down or changes its master. Returns whether it is the master so far.
   *
   * <p>A master that was taken for lost gets no successor. Sends that their clients have given up long ago may still reach it, and
   * would be stored behind those clients' later messages.
   */
  boolean noteMaster(String address, long brokerId, int epoch) {
    MasterEpoch own = replication.masterEpoch();
    if (own != null) {
      boolean handsOver = hold.announcesEndOf(own) || replication.isStopping();
      successor = handsOver ? new Successor(address, brokerId, epoch, Clock.monotonicMs()) : null;
    } else if (successor != null) {
      successor = new Successor(address, brokerId, epoch, successor.replacedMs);
    }
    return own != null;
  }

  /** The epoch begins a moment before RocketMQ changes the role that its processors read. */
  boolean isMaster() {
    return replication.masterEpoch() != null && settings.getBrokerRole() != BrokerRole.SLAVE;
  }

  /** A slave counts too, because it may be elected at any moment. */
  boolean isRoleChanging() {
    MasterEpoch epoch = replication.masterEpoch();
    return epoch == null || epoch.ageMs() < SETTLES_WITHIN_MS || hold.isOn(epoch);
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
