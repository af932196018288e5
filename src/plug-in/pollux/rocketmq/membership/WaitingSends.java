package pollux.rocketmq.membership;

import java.util.Comparator;
import java.util.PriorityQueue;
import org.apache.rocketmq.store.CommitLog.GroupCommitRequest;
import org.apache.rocketmq.store.PutMessageStatus;

/**
 * The sends of one master epoch that wait for slaves. Each stays for at most the broker's {@code slaveTimeout}.
 *
 * <p>RocketMQ's own queue is not used, for two reasons. It counts connections, so a slave that reconnects can stand in
 * for another member. And its sends outlive the epoch, although their messages may be truncated.
 */
public final class WaitingSends {
  private final PriorityQueue<GroupCommitRequest> sends =
      new PriorityQueue<>(Comparator.comparingLong(GroupCommitRequest::getNextOffset));
  private boolean hasEnded;

  public synchronized void add(GroupCommitRequest send) {
    sends.add(send);
  }

  /** From now on, {@link #answer} fails every send that is not confirmed. */
  public synchronized void end() {
    hasEnded = true;
  }

  /** Answers the sends that are confirmed or have timed out. An answer runs the broker's callbacks, so it holds no lock. */
  public void answer(long confirmOffset) {
    for (GroupCommitRequest send = takeDue(confirmOffset); send != null; send = takeDue(confirmOffset)) {
      boolean isConfirmed = send.getNextOffset() <= confirmOffset;
      send.wakeupCustomer(isConfirmed ? PutMessageStatus.PUT_OK : PutMessageStatus.FLUSH_SLAVE_TIMEOUT);
    }
  }

  private synchronized GroupCommitRequest takeDue(long confirmOffset) {
    GroupCommitRequest oldest = sends.peek();
    if (oldest == null) return null;
    boolean isDue = hasEnded || oldest.getNextOffset() <= confirmOffset || oldest.getDeadLine() - System.nanoTime() <= 0;
    return isDue ? sends.poll() : null;
  }
}
