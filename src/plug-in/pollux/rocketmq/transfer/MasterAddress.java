package pollux.rocketmq.transfer;

import org.apache.rocketmq.store.ha.HAClient;
import org.apache.rocketmq.store.ha.HAConnectionState;
import pollux.rocketmq.support.Clock;

/**
 * Gives a slave the replication address of its master. RocketMQ takes that address from the answer to a registration,
 * which waits for every name server, and does not say to which epoch the address belongs.
 */
public final class MasterAddress {
  /** For this long after a node's answer, addresses from other sources are ignored. */
  private static final long ANSWER_VALID_MS = 5_000;
  /**
   * A slave can be faster than its new master, which then refuses the connection. So the slave retries at once for this
   * long after its role change. Later it keeps RocketMQ's pause of 5 s, because connecting to a lost host would delay
   * the slave's own promotion.
   */
  private static final long PROMPT_RETRIES_MS = 5_000;

  /** Null while the broker is no slave, or changes its role. */
  private HAClient client;
  private int masterEpoch;
  private long promptUntilMs;
  private long answerValidUntilMs = Long.MIN_VALUE;

  public synchronized void follow(HAClient client, int masterEpoch) {
    this.client = client;
    this.masterEpoch = masterEpoch;
    promptUntilMs = Clock.monotonicMs() + PROMPT_RETRIES_MS;
  }

  public synchronized void stopFollowing() {
    client = null;
  }

  /** Whether the broker has just become a slave, and does not replicate. A re-elected master may close its connection. */
  public synchronized boolean isConnecting() {
    if (client == null || client.getCurrentState() == HAConnectionState.TRANSFER) return false;
    return Clock.monotonicMs() < promptUntilMs;
  }

  /** Takes a node's answer. {@code address} is null if the node does not know the address, or withholds it. */
  public synchronized void answered(int epoch, String address) {
    answerValidUntilMs = Clock.monotonicMs() + ANSWER_VALID_MS;
    if (client == null || epoch != masterEpoch || address == null) return;
    client.updateHaMasterAddress(address);
    if (isConnecting() && client.getCurrentState() == HAConnectionState.READY) client.wakeup();
  }

  /** Takes an address without an epoch. A broker needs it under controllers that do not know the plug-in. */
  public synchronized void offered(String address) {
    if (client != null && Clock.monotonicMs() >= answerValidUntilMs) client.updateHaMasterAddress(address);
  }
}
