package pollux.rocketmq.metadata;

import java.util.Collections;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import pollux.rocketmq.peers.MasterClient;
import pollux.rocketmq.peers.SlaveLoop;
import pollux.rocketmq.progress.OffsetCopier;
import pollux.rocketmq.progress.OffsetCopier.MetadataOffer;
import pollux.rocketmq.support.BrokerLog;
import pollux.rocketmq.support.Clock;

/**
 * Copies a master's ACL users and rights after each new replication connection, and whenever either broker has changed them.
 * RocketMQ never copies them, so a new master would refuse the applications whose users it lacks.
 */
public final class AclCopier extends SlaveLoop {
  /** After so many failures the slave joins without the copy, because the set needs its copy of the log. The nodes warn of missing users. */
  static final int MAX_FAILURES_BEFORE_JOINING = 3;
  private static final long REQUEST_TIMEOUT_MS = 15_000;
  private static final long RETRY_PAUSE_MS = 1_000;
  private static final long POLL_MS = 50;
  /** While users are created in bulk, the pause after a copy is this many times as long as the copy took, up to the retry pause. */
  private static final long PAUSE_FACTOR = 5;
  private static final long NO_CONNECTION = Long.MIN_VALUE;

  private final BrokerAcl acl;
  private final Callable<AclSnapshot> master;
  /** The version of the master's metadata. It is null until the master has answered, and under a master without the plug-in. */
  private final Supplier<String> metadataVersion;
  private final LongSupplier connectionNumber;
  private String copiedVersions;
  private long triedConnection = NO_CONNECTION;
  private int failures;
  /** The replication connection with which this slave may join. */
  private volatile long readyConnection = NO_CONNECTION;

  AclCopier(BrokerAcl acl, String address, Callable<AclSnapshot> master, Supplier<String> metadataVersion, LongSupplier connectionNumber) {
    super("pollux-acl-copier", "copy ACL users and rights from " + address, RETRY_PAUSE_MS);
    this.acl = acl;
    this.master = master;
    this.metadataVersion = metadataVersion;
    this.connectionNumber = connectionNumber;
  }

  public static AclCopier of(BrokerAcl acl, MasterClient master, OffsetCopier offsets, LongSupplier connectionNumber) {
    return new AclCopier(acl, master.address, () -> fetchFrom(master), () -> versionIn(offsets.metadataOffer()), connectionNumber);
  }

  private static String versionIn(MetadataOffer offer) {
    return offer == null ? null : offer.version;
  }

  private static AclSnapshot fetchFrom(MasterClient master) throws Exception {
    RemotingCommand request = master.newRequest(AclFeed.LIST_USERS);
    request.addExtField(AclFeed.WANTS_ACL, "true");
    return AclSnapshot.decode(master.send(request, REQUEST_TIMEOUT_MS).getBody());
  }

  /** Whether the slave may join. It also may if the master has offered no ACL. */
  public boolean isReady() {
    return offeredVersion() == null || readyConnection == connectionNumber.getAsLong();
  }

  private String offeredVersion() {
    return acl.isLocal() ? AclFeed.versionIn(metadataVersion.get()) : null;
  }

  @Override
  protected void step() throws Exception {
    long beganMs = Clock.monotonicMs();
    boolean isComplete = copyIfChanged();
    pause(isComplete ? Math.min(RETRY_PAUSE_MS, POLL_MS + PAUSE_FACTOR * (Clock.monotonicMs() - beganMs)) : RETRY_PAUSE_MS);
  }

  /** Returns false if a user has to wait for the next copy. */
  boolean copyIfChanged() throws Exception {
    String offered = offeredVersion();
    if (offered == null) return true;
    // A slave that was cut off can reconnect before it learns of a new version, so each connection needs a copy of its own.
    long connection = connectionNumber.getAsLong();
    String versions = offered + " " + acl.version() + " " + connection;
    if (versions.equals(copiedVersions)) return true;
    if (connection != triedConnection) failures = 0;
    triedConnection = connection;
    try {
      boolean isComplete = adopt(master.call());
      copiedVersions = isComplete ? versions : null;
      readyConnection = connection;
      report(BrokerLog.LOG::info, "copies its master's ACL users and rights.");
      return isComplete;
    } catch (Exception failure) {
      if (++failures >= MAX_FAILURES_BEFORE_JOINING) readyConnection = connection;
      throw failure;
    }
  }

  /** Takes the lock for the comparison, and then for one user at a time, so that a promotion does not wait for a long copy. */
  private boolean adopt(AclSnapshot snapshot) {
    boolean isComplete = true;
    for (String user : beginCopy(snapshot)) isComplete &= adoptUser(user, snapshot);
    return isComplete;
  }

  private synchronized Set<String> beginCopy(AclSnapshot snapshot) {
    return isStopped() ? Collections.emptySet() : acl.beginCopy(snapshot);
  }

  private synchronized boolean adoptUser(String user, AclSnapshot snapshot) {
    return !isStopped() && acl.adopt(user, snapshot);
  }
}
