package pollux.rocketmq.transfer;

import java.util.ArrayList;
import java.util.List;
import java.util.function.LongSupplier;
import org.apache.rocketmq.remoting.protocol.EpochEntry;
import org.apache.rocketmq.store.ha.autoswitch.EpochFileCache;
import pollux.rocketmq.support.OwnMethod;

/**
 * An epoch file that also records an epoch whose predecessor has no messages. The file's format stays the same.
 *
 * <p>RocketMQ refuses such an epoch, and the new master then writes under the number of the old one. Slaves find the
 * offset at which to truncate by these numbers, so a returning master would keep messages that its successor never had.
 */
public final class CompleteEpochFile extends EpochFileCache {
  private final LongSupplier startOnDisk;
  private final LongSupplier logEnd;

  public CompleteEpochFile(String path, LongSupplier startOnDisk, LongSupplier logEnd) {
    super(path);
    this.startOnDisk = startOnDisk;
    this.logEnd = logEnd;
  }

  /** A master calls this method when it is promoted, and a slave when its master begins to send another epoch. */
  @Override
  public synchronized boolean appendEntry(EpochEntry added) {
    List<EpochEntry> kept = new ArrayList<>();
    for (EpochEntry entry : getAllEntries()) {
      // Never relabel stored messages with an older epoch.
      if (entry.getEpoch() > added.getEpoch() && entry.getStartOffset() < logEnd.getAsLong()) return false;
      // Entries that do not precede the new one are left over from a tail that this slave has truncated.
      if (entry.getEpoch() < added.getEpoch() && entry.getStartOffset() <= added.getStartOffset()) kept.add(entry);
    }
    kept.add(new EpochEntry(added.getEpoch(), added.getStartOffset()));
    initCacheFromEntries(kept);
    return true;
  }

  /**
   * Removes the epochs that the log no longer reaches. A starting broker cuts its log at a damaged or unflushed message, but
   * keeps its epoch file. Its handshake would then take the last epoch for complete, and confirm messages that it lacks.
   */
  @OwnMethod
  public synchronized void dropLostEpochs() {
    long end = logEnd.getAsLong();
    // The brokers of a set without any message may have no epoch in common. Only a slave without epochs can join then.
    if (end <= 0) initCacheFromEntries(new ArrayList<>());
    else truncateSuffixByOffset(end);
  }

  /**
   * Keeps an epoch that begins exactly where the log now ends. A slave that reconnects to the same master is not told of
   * that epoch again, and would store the epoch's messages under the number of its predecessor.
   */
  @Override
  public synchronized void truncateSuffixByOffset(long offset) {
    super.truncateSuffixByOffset(offset + 1);
  }

  /**
   * Keeps the epochs of every file that is still on the disk. An expired file stays there for up to two minutes if a reader
   * holds it, and a restart makes it the start of the log again. A master cannot send an empty slave a log that begins without an epoch.
   */
  @Override
  public synchronized void truncatePrefixByOffset(long offset) {
    super.truncatePrefixByOffset(Math.min(offset, startOnDisk.getAsLong() - 1));
  }
}
