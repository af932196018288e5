package pollux.rocketmq.sends;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.store.PutMessageResult;
import org.apache.rocketmq.store.PutMessageStatus;
import org.apache.rocketmq.store.hook.PutMessageHook;

/**
 * Keeps sends out of the store while the broker steps down.
 *
 * <p>The store reads the broker's role twice for a send: to admit it, and to decide whether it waits for slaves. If the
 * role turns to slave in between, the send gets SEND_OK at once. So the role may change only after this gate has closed,
 * and the admitted sends have read the role for the second time.
 */
public final class WriteGate implements PutMessageHook {
  /** The wait needs a limit, because a thread whose message the store finds invalid does not report back. */
  private static final long DRAIN_TIMEOUT_MS = 1_000;

  private final Set<Thread> admitted = ConcurrentHashMap.newKeySet();
  private volatile boolean isOpen;

  @Override
  public String hookName() {
    return "polluxWriteGate";
  }

  @Override
  public PutMessageResult executeBeforePutMessage(MessageExt message) {
    // The thread registers before it looks at the gate, so that close() cannot miss it.
    if (message.isWaitStoreMsgOK()) admitted.add(Thread.currentThread());
    if (isOpen) return null;
    leave();
    return new PutMessageResult(PutMessageStatus.SERVICE_NOT_AVAILABLE, null);
  }

  /** The outcome of the current thread's send no longer depends on the broker's role. */
  public void leave() {
    admitted.remove(Thread.currentThread());
  }

  public boolean isOpen() {
    return isOpen;
  }

  public void open() {
    isOpen = true;
  }

  public void close() {
    isOpen = false;
    // Counts the pauses instead of reading the clock, so that a pause of the whole process does not use up the time.
    for (long waitedMs = 0; !admitted.isEmpty() && waitedMs < DRAIN_TIMEOUT_MS; waitedMs++) {
      LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(1));
    }
    admitted.clear();
  }
}
