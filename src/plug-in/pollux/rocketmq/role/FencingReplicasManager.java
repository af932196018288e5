package pollux.rocketmq.role;

import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.controller.ReplicasManager;

/** Ends a master's epoch before its role changes. RocketMQ informs the HA service only afterwards; see {@code WriteGate}. */
public final class FencingReplicasManager extends ReplicasManager {
  public interface Listener {
    /** Called while the broker still has its former role. */
    void beforeFollowing(String masterAddress, long masterId, int masterEpoch);
  }

  private final ConsentHAService replication;
  private final Listener listener;
  private final Runnable beforeStart;

  public FencingReplicasManager(BrokerController broker, ConsentHAService replication, Listener listener, Runnable beforeStart) {
    super(broker);
    this.replication = replication;
    this.listener = listener;
    this.beforeStart = beforeStart;
  }

  /** This is the only call between the creation of the broker's processors and the opening of its ports. */
  @Override
  public void start() {
    beforeStart.run();
    super.start();
  }

  @Override
  public synchronized void changeToSlave(String masterAddress, int masterEpoch, Long masterBrokerId) {
    // A broker that could reach no controller at its start opens its port before it has its id. RocketMQ would note the epoch,
    // fail for lack of the id, and then ignore every further notice of that epoch, so the broker would never replicate.
    if (getBrokerControllerId() == null)
      throw new IllegalStateException("pollux: this broker takes no role until it has its id.");
    if (masterEpoch > getMasterEpoch()) {
      listener.beforeFollowing(masterAddress, masterBrokerId, masterEpoch);
      replication.stepDown();
    }
    super.changeToSlave(masterAddress, masterEpoch, masterBrokerId);
  }
}
