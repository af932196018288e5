package pollux.rocketmq.redelivery;

import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.store.MessageStore;
import org.apache.rocketmq.store.PutMessageResult;
import org.apache.rocketmq.store.PutMessageStatus;
import org.apache.rocketmq.store.hook.PutMessageHook;
import org.apache.rocketmq.store.logfile.MappedFile;
import pollux.rocketmq.membership.MasterEpoch;
import pollux.rocketmq.membership.Mastership;
import pollux.rocketmq.release.ServiceThreads;
import pollux.rocketmq.sends.ClientSends;

/**
 * Keeps the broker's own messages out of a log that would not keep them.
 *
 * <p>A client's send that falls into a hole gets no SEND_OK. But the broker's services take such a write for done, and store
 * their progress outside the log. The next start truncates the log at the hole, and the services then skip the lost messages.
 * RocketMQ looks at its disk only every 10 s, so this class looks before each of these writes.
 */
public final class DiskRoom implements PutMessageHook {
  /** Clients' sends can take some room between the look at the disk and the write. */
  private static final long RESERVE_BYTES = 8 << 20;

  private final MessageStore store;
  private final Mastership mastership;
  private final ClientSends clientSends;

  public DiskRoom(MessageStore store, Mastership mastership, ClientSends clientSends) {
    this.store = store;
    this.mastership = mastership;
    this.clientSends = clientSends;
  }

  public boolean wouldLose(MessageExt message) {
    MasterEpoch epoch = mastership.masterEpoch();
    if (epoch != null && epoch.writeCheck.findsHole()) return true;
    MappedFile lastFile = store.getCommitLog().getMappedFileQueue().getLastMappedFile();
    long bodyBytes = message.getBody() == null ? 0 : message.getBody().length;
    return lastFile != null && lastFile.getFile().getUsableSpace() < bodyBytes + RESERVE_BYTES;
  }

  @Override
  public String hookName() {
    return "polluxDiskRoom";
  }

  /** The broker repeats a POP checkpoint and the check of a transaction after a refusal. {@link Redeliveries} wait instead. */
  @Override
  public PutMessageResult executeBeforePutMessage(MessageExt message) {
    boolean isRepeated = ServiceThreads.isCheckThread() || (clientSends.isOwnMessage() && !ServiceThreads.isRedelivery());
    return isRepeated && wouldLose(message) ? new PutMessageResult(PutMessageStatus.SERVICE_NOT_AVAILABLE, null) : null;
  }
}
