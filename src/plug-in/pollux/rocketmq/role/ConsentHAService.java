package pollux.rocketmq.role;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.channels.SocketChannel;
import java.util.Collections;
import java.util.Set;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.store.CommitLog.GroupCommitRequest;
import org.apache.rocketmq.store.DefaultMessageStore;
import org.apache.rocketmq.store.PutMessageStatus;
import org.apache.rocketmq.store.ha.HAConnection;
import org.apache.rocketmq.store.ha.HAConnectionState;
import org.apache.rocketmq.store.ha.autoswitch.AutoSwitchHAService;
import pollux.rocketmq.comparison.OwnFault;
import pollux.rocketmq.membership.MasterEpoch;
import pollux.rocketmq.membership.SlaveConnection;
import pollux.rocketmq.membership.SlaveConnections;
import pollux.rocketmq.membership.SlaveHosts;
import pollux.rocketmq.metadata.BrokerAcl;
import pollux.rocketmq.metadata.UncopiedTopics;
import pollux.rocketmq.peers.MasterClient;
import pollux.rocketmq.progress.ServiceProgress;
import pollux.rocketmq.release.PrivateFields;
import pollux.rocketmq.release.Requirements;
import pollux.rocketmq.sends.ClientSends;
import pollux.rocketmq.sends.WriteGate;
import pollux.rocketmq.store.BrokerStore;
import pollux.rocketmq.store.WriteCheck;
import pollux.rocketmq.support.BrokerLog;
import pollux.rocketmq.support.Clock;
import pollux.rocketmq.support.OwnMethod;
import pollux.rocketmq.timers.Timers;
import pollux.rocketmq.transfer.CompleteEpochFile;
import pollux.rocketmq.transfer.GuardedHAClient;
import pollux.rocketmq.transfer.MasterAddress;

/**
 * RocketMQ's HA service, with {@code Membership} in place of its own sync state set. RocketMQ still transfers and
 * truncates the log. Its own set is not used, because from 5.4.0 on it loses a slave whose connection closes, without
 * the controller's consent.
 */
public final class ConsentHAService extends AutoSwitchHAService implements Role {
  /** A number of replicas that is below any {@code minInSyncReplicas}, so that the store refuses the send. */
  private static final int REFUSES_SENDS = -1;
  /** A number of replicas that is above any {@code minInSyncReplicas}. */
  private static final int ADMITS_SEND = Integer.MAX_VALUE;
  /** A promotion or a stop waits for RocksDB to write the consume queues' last entries, until this long after the last dispatch. */
  private static final long QUEUED_WITHIN_MS = 5_000;
  private static final long DISPATCH_WITHIN_MS = 100;
  private static final long PROMOTED_WITHIN_MS = 500;
  private static final String HOLE_IN_LOG = "pollux: a write to the commit log has failed, probably because the disk is full. "
      + "This master confirms no further message. Stop the broker, make room on the disk, and start it again.";
  private static final String NOT_ERASED = "pollux: the incomplete last message of the log could not be erased.";

  final MasterAddress masterAddress = new MasterAddress();
  final SlaveConnections slaves;
  private final BrokerController broker;
  private final WriteGate gate;
  private final BrokerStore brokerStore;
  private final OwnFault fault;
  private final ClientSends clientSends;
  private final Timers timers;
  private final BrokerAcl acl;
  private final UncopiedTopics uncopiedTopics;
  private CompleteEpochFile epochFile;
  private volatile boolean hasStarted;
  /** Null while this broker is not the master. */
  private volatile MasterEpoch epoch;
  /** Null until this broker first becomes a slave. */
  private volatile GuardedHAClient client;
  /** Null while this broker is no slave. */
  private volatile Following following;
  /** Set during the whole change to the master's role, and {@link #isBeingPromoted} only during RocketMQ's part of it. */
  private volatile boolean isTakingOver;
  private volatile boolean isBeingPromoted;
  private volatile boolean isStopping;
  private volatile boolean hasLeft;
  /** Writes need one of these brokers as a member, unless the set is empty. Null until a controller has answered. */
  private volatile Set<Long> requiredMembers;

  public ConsentHAService(
      BrokerController broker, SlaveConnections slaves, WriteGate gate, BrokerStore brokerStore, OwnFault fault, ClientSends clientSends, Timers timers,
      BrokerAcl acl) {
    this.broker = broker;
    this.slaves = slaves;
    this.gate = gate;
    this.brokerStore = brokerStore;
    this.fault = fault;
    this.clientSends = clientSends;
    this.timers = timers;
    this.acl = acl;
    uncopiedTopics = new UncopiedTopics(broker.getTopicConfigManager(), brokerStore.queues);
  }

  @Override
  @OwnMethod
  public Following following() {
    return following;
  }

  @Override
  @OwnMethod
  public MasterEpoch masterEpoch() {
    return epoch;
  }

  @Override
  @OwnMethod
  public boolean isStopping() {
    return isStopping;
  }

  @OwnMethod
  public void announceStop() {
    isStopping = true;
  }

  /**
   * Ends a stopping slave's replication for good, before its store closes. A closed store refuses the master's data, which would
   * hold up the master's sends. It also reads nothing, so the next handshake would take the log's end for broken and remove it.
   */
  @OwnMethod
  public void leave() {
    hasLeft = true;
    GuardedHAClient replicating = client;
    if (replicating != null) replicating.disconnect();
  }

  @OwnMethod
  public boolean isTakingOver() {
    return isTakingOver;
  }

  @OwnMethod
  public boolean hasBeenSlave() {
    return client != null;
  }

  boolean knowsPolicy() {
    return requiredMembers != null;
  }

  void requireOneOf(Set<Long> members) {
    requiredMembers = members;
  }

  @Override
  public void init(DefaultMessageStore store) throws IOException {
    super.init(store);
    epochFile = new CompleteEpochFile(store.getMessageStoreConfig().getStorePathEpochFile(), brokerStore.log::startOnDisk, store::getMaxPhyOffset);
    epochFile.initCacheFromFile();
    PrivateFields.setEpochFile(this, epochFile);
    acceptSocketService = new MasterAcceptService();
  }

  /** The store calls this method after it has given its dispatcher a position. */
  @Override
  public void start() throws Exception {
    hasStarted = true;
    super.start();
  }

  /** The epoch ends first. Otherwise the master would propose to drop its successors when it closes their connections. */
  @Override
  public void shutdown() {
    stepDown();
    stopFollowing();
    super.shutdown();
    // A broker also shuts down a store that it has failed to load or to lock. That store's dispatcher has no position.
    if (!hasStarted) return;
    // After an orderly stop, the dispatcher resumes at the stored confirm offset, which has to be the start of a record.
    brokerStore.tail.holdDispatcher();
    // The store stops RocksDB's writer next. A writer that still has entries drops them, and holds up the stop for 90 s.
    brokerStore.lastDispatch.awaitQueued(QUEUED_WITHIN_MS);
  }

  // Changes of the role. The replicas manager makes one at a time.

  @Override
  public boolean changeToMaster(int masterEpoch) {
    isTakingOver = true;
    try {
      return takeOver(masterEpoch);
    } finally {
      isTakingOver = false;
    }
  }

  private boolean takeOver(int masterEpoch) {
    // RocketMQ truncates an incomplete last message only if the confirm offset lies beyond the dispatched messages.
    // The old master lowers that offset with each transfer, so replication has to stop before the offset is set.
    stopReplicating();
    removeInvalidTail();
    defaultMessageStore.setConfirmOffset(defaultMessageStore.getMaxPhyOffset());
    // RocketMQ waits for its dispatcher too, but in steps of 100 ms.
    Clock.waitWhile(() -> brokerStore.awaitsDispatchAt(brokerStore.dispatchedUpTo()), DISPATCH_WITHIN_MS);
    isBeingPromoted = true;
    try {
      if (!super.changeToMaster(masterEpoch)) return false;
    } finally {
      isBeingPromoted = false;
    }
    brokerStore.lastDispatch.awaitQueued(QUEUED_WITHIN_MS);
    uncopiedTopics.restore();
    ServiceProgress.prepareForMaster(broker, brokerStore);
    // The slaves now compare their copies with this one.
    fault.clear();
    begin(masterEpoch);
    timers.startDelivering();
    return true;
  }

  /** RocketMQ would remove an incomplete record too, but only after its dispatcher has waited 5 s for the rest of it. */
  private void removeInvalidTail() {
    try {
      if (client != null) client.finishTruncation();
      brokerStore.tail.removeInvalidTail();
      epochFile.truncateSuffixByOffset(brokerStore.log.end());
    } catch (IOException failure) {
      BrokerLog.LOG.error(NOT_ERASED, failure);
    }
  }

  /** RocketMQ calls this method before it records a new master's epoch, and before a slave connects. */
  @Override
  public long truncateInvalidMsg() {
    // Every truncation parses the log from the confirm offset, which can lie inside a record. A held dispatcher also makes
    // RocketMQ skip its own truncation here, and GuardedHAClient then removes a slave's incomplete record.
    if (!isBeingPromoted) brokerStore.tail.holdDispatcher();
    long formerEnd = brokerStore.log.end();
    long truncatedAt = super.truncateInvalidMsg();
    try {
      brokerStore.tail.eraseInvalidUpTo(formerEnd);
    } catch (IOException failure) {
      BrokerLog.LOG.error(NOT_ERASED, failure);
    }
    boolean endsInPadding = Math.max(truncatedAt, brokerStore.dispatchedUpTo()) > brokerStore.log.end();
    if (isBeingPromoted && endsInPadding) brokerStore.tail.completePadding();
    return truncatedAt;
  }

  @Override
  public boolean changeToMasterWhenLastRoleIsMaster(int masterEpoch) {
    if (!super.changeToMasterWhenLastRoleIsMaster(masterEpoch)) return false;
    if (Requirements.sendsStaleEpoch()) destroyConnections();
    begin(masterEpoch);
    return true;
  }

  private void stopReplicating() {
    masterAddress.stopFollowing();
    stopFollowing();
    if (client != null) client.shutdown();
  }

  private void stopFollowing() {
    Following stopped = following;
    following = null;
    if (stopped != null) stopped.stop();
  }

  private void follow(String address, int masterEpoch) {
    masterAddress.follow(client, masterEpoch);
    stopFollowing();
    Following next = new Following(new MasterClient(broker, address, getLocalBrokerId()), broker, brokerStore, client, fault, uncopiedTopics, slaves, acl);
    following = next;
    next.start();
  }

  private void begin(int masterEpoch) {
    if (epoch != null) epoch.end();
    // A master that is elected again keeps its log, and so any hole in it.
    WriteCheck writeCheck = epoch == null ? new WriteCheck(brokerStore.log, this::noteHole) : epoch.writeCheck;
    MasterEpoch next = new MasterEpoch(masterEpoch, getLocalBrokerId(), defaultMessageStore, writeCheck, this::lacksMembers);
    next.commit(broker.getReplicasManager().getSyncStateSet());
    epoch = next;
    gate.open();
  }

  private void noteHole() {
    brokerStore.failedWrites.note();
    BrokerLog.LOG.error(HOLE_IN_LOG);
  }

  void stepDown() {
    gate.close();
    MasterEpoch ended = epoch;
    epoch = null;
    if (ended != null) ended.end();
  }

  @Override
  public boolean changeToSlave(String address, int masterEpoch, Long slaveId) {
    stopReplicating();
    epochFile.dropLostEpochs();
    try {
      if (client == null) client = new GuardedHAClient(this, epochFile, slaveId, brokerStore, () -> hasLeft);
    } catch (IOException failure) {
      BrokerLog.LOG.error("pollux: this broker cannot become a slave.", failure);
      return false;
    }
    PrivateFields.setHaClient(this, client);
    if (!super.changeToSlave(address, masterEpoch, slaveId)) return false;
    follow(address, masterEpoch);
    return true;
  }

  @Override
  public boolean changeToSlaveWhenMasterNotChange(String address, int masterEpoch) {
    if (!super.changeToSlaveWhenMasterNotChange(address, masterEpoch)) return false;
    follow(address, masterEpoch);
    return true;
  }

  @Override
  public void updateHaMasterAddress(String address) {
    masterAddress.offered(address);
  }

  // The slaves' connections.

  /** Only a master serves slaves, because a slave truncates its log to match the broker that it connects to. */
  private final class MasterAcceptService extends AcceptSocketService {
    MasterAcceptService() {
      super(defaultMessageStore.getMessageStoreConfig());
    }

    @Override
    public String getServiceName() {
      return MasterAcceptService.class.getSimpleName();
    }

    @Override
    protected HAConnection createConnection(SocketChannel socket) throws IOException {
      // A slave can be told of an election before its new master.
      Clock.waitWhile(() -> epoch == null, PROMOTED_WITHIN_MS);
      if (epoch == null) throw new IOException("pollux: a slave has to try again, because this broker is not the master.");
      InetAddress host = socket.socket().getInetAddress();
      if (!slaves.hosts.admits(SlaveHosts.ANY_SLAVE, host)) {
        slaves.hosts.noteRefusal(SlaveHosts.ANY_SLAVE, host, Clock.monotonicMs());
        throw new IOException("pollux: " + host + " may not replicate, because no node has named it as a host of this broker set.");
      }
      return new SlaveConnection(ConsentHAService.this, socket, epochFile, slaves.hosts);
    }
  }

  @Override
  public void addConnection(HAConnection connection) {
    slaves.add((SlaveConnection) connection);
    super.addConnection(connection);
    // The master may have stepped down since it accepted the connection.
    if (epoch == null) connection.shutdown();
    // In some releases the connection's threads run already, and may have ended before it was added.
    if (connection.getCurrentState() == HAConnectionState.SHUTDOWN) removeConnection(connection);
  }

  @Override
  public void destroyConnections() {
    slaves.clear();
    super.destroyConnections();
  }

  @Override
  public void removeConnection(HAConnection connection) {
    MasterEpoch current = epoch;
    long slaveId = ((SlaveConnection) connection).getSlaveId();
    boolean wasInUse = slaves.newestOf(slaveId) == connection;
    slaves.remove((SlaveConnection) connection);
    if (current != null && wasInUse) current.disconnected(slaveId);
    haConnectionStateNotificationService.checkConnectionStateAndNotify(connection);
    synchronized (connectionList) {
      connectionList.remove(connection);
    }
  }

  /** RocketMQ calls this method for every offset that a slave reports. */
  @Override
  public void updateConfirmOffsetWhenSlaveAck(Long slaveId) {
    MasterEpoch current = epoch;
    SlaveConnection connection = slaves.newestOf(slaveId);
    if (current == null || connection == null || connection.isAsyncLearner() || connection.getSlaveAckOffset() < 0) return;
    current.acknowledged(slaveId, connection.getSlaveAckOffset(), slaves.fitnessOf(connection));
  }

  // Sends.

  /**
   * The store calls this method once it has decided that a send waits for slaves, and before it appends the message.
   *
   * <p>A lack of members refuses only clients' sends. The broker's own messages redeliver a POP message or commit a
   * transaction, so they carry on a message that was acknowledged, and RocketMQ gives that message up if they are refused.
   */
  @Override
  public int inSyncReplicasNums(long offset) {
    gate.leave();
    return clientSends.isOwnMessage() ? ADMITS_SEND : countedMembers();
  }

  @OwnMethod
  public boolean lacksMembers() {
    return countedMembers() < defaultMessageStore.getMessageStoreConfig().getMinInSyncReplicas();
  }

  private int countedMembers() {
    MasterEpoch current = epoch;
    Set<Long> required = requiredMembers;
    if (current == null || required == null) return REFUSES_SENDS;
    Set<Long> members = current.membership.committed();
    return required.isEmpty() || !Collections.disjoint(required, members) ? members.size() : REFUSES_SENDS;
  }

  @Override
  public void putRequest(GroupCommitRequest stockRequest) {
    GroupCommitRequest send = clientSends.failUnconfirmedRetry(stockRequest);
    MasterEpoch current = epoch;
    if (current == null) send.wakeupCustomer(PutMessageStatus.FLUSH_SLAVE_TIMEOUT);
    else if (send.getAckNums() == MixAll.ALL_ACK_IN_SYNC_STATE_SET) current.await(send);
    else super.putRequest(send);
  }

  // The sync state set. Only ControllerLink proposes changes.

  /** The replicas manager has learned of a committed set, and has stored the set's epoch before this call. */
  @Override
  public void setSyncStateSet(Set<Long> members) {
    MasterEpoch current = epoch;
    if (current != null) current.commit(broker.getReplicasManager().getSyncStateSet());
  }

  @Override
  public Set<Long> getLocalSyncStateSet() {
    MasterEpoch current = epoch;
    return current == null ? Collections.emptySet() : current.localSyncStateSet();
  }

  /** Without an epoch the broker is being promoted, and its whole log becomes valid. */
  @Override
  public long computeConfirmOffset() {
    MasterEpoch current = epoch;
    return current == null ? defaultMessageStore.getMaxPhyOffset() : current.membership.confirmOffset();
  }

  @Override
  public Set<Long> maybeShrinkSyncStateSet() {
    return new UnchangedSet(broker.getReplicasManager());
  }

  @Override
  public void maybeExpandInSyncStateSet(Long slaveId, long offset) {}
}
