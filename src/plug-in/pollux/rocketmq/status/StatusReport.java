package pollux.rocketmq.status;

import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.header.namesrv.BrokerHeartbeatRequestHeader;
import pollux.rocketmq.comparison.OwnFault;
import pollux.rocketmq.comparison.ReadCheck;
import pollux.rocketmq.membership.MasterEpoch;
import pollux.rocketmq.peers.OutdatedPlugIn;
import pollux.rocketmq.release.Requirements;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.role.Following;
import pollux.rocketmq.role.Role;
import pollux.rocketmq.store.BrokerStore;

/** What the plug-in tells the nodes about its broker, in fields that it adds to heartbeats and to the answer to a probe. */
public final class StatusReport {
  /** The plug-in of 0.5.0 reports no revision. From revision 3 on, it hands the master's role over. */
  private static final String REVISION = "3";
  private static final String DISK_FULL = "diskFull";

  private final Role role;
  private final BrokerStore store;
  private final OwnFault fault;
  private final ReadCheck readCheck;
  private final String untestedRelease = Requirements.isTestedRelease() ? null : Requirements.release();

  public StatusReport(Role role, BrokerStore store, OwnFault fault, ReadCheck readCheck) {
    this.role = role;
    this.store = store;
    this.fault = fault;
    this.readCheck = readCheck;
  }

  /** The nodes probe every candidate before an election, so they know of a fault that is newer than the last heartbeat. */
  public void installIn(BrokerController broker) {
    Processors.intercept(broker, (connection, request, stock) -> {
      RemotingCommand answer = stock.processor.processRequest(connection, request);
      if (answer != null) addObjections(answer);
      return answer;
    }, RequestCode.GET_BROKER_EPOCH_CACHE);
  }

  void addToHeartbeat(RemotingCommand heartbeat) {
    heartbeat.addExtField("polluxRevision", REVISION);
    if (untestedRelease != null) heartbeat.addExtField("polluxUntestedRelease", untestedRelease);
    addObjections(heartbeat);
    correctOffsets(heartbeat);
    Following following = role.following();
    if (following != null) following.offsets.ageMs().ifPresent(ms -> heartbeat.addExtField("polluxOffsetsAgeMs", String.valueOf(ms)));
    readCheck.unreadableMs(role.masterEpoch()).ifPresent(ms -> heartbeat.addExtField("polluxUnreadableMs", String.valueOf(ms)));
  }

  private void correctOffsets(RemotingCommand heartbeat) {
    MasterEpoch epoch = role.masterEpoch();
    if (epoch == null || !(heartbeat.readCustomHeader() instanceof BrokerHeartbeatRequestHeader)) return;
    BrokerHeartbeatRequestHeader header = (BrokerHeartbeatRequestHeader) heartbeat.readCustomHeader();
    if (header.getConfirmOffset() == null) return;
    // The nodes elect no broker whose log ends before the master's confirm offset. That offset can lie inside a large message,
    // which a slave that has lost its master removes as incomplete.
    header.setConfirmOffset(store.startOfRecordAt(epoch.writeCheck.writtenUpTo(header.getConfirmOffset())));
    // The nodes drop a member that stays behind its master's log. But no slave can copy a hole, and the slaves are needed to take over.
    if (epoch.writeCheck.findsHole()) header.setMaxOffset(header.getConfirmOffset());
  }

  /** Adds the reasons not to elect this broker. */
  private void addObjections(RemotingCommand command) {
    if (role.isStopping()) command.addExtField(Role.STOPPING, "true");
    OwnFault.Fault known = fault.current();
    MasterEpoch epoch = role.masterEpoch();
    Following following = role.following();
    if ((epoch != null && epoch.writeCheck.findsHole()) || store.failedWrites.hasFailed()) {
      addFault(command, DISK_FULL, "a write to its log has failed, probably because its disk is full, so it needs a restart");
    } else if (following != null && store.isUnwritable()) {
      addFault(command, DISK_FULL, "its disk is full or cannot be written, so it has stopped replicating");
    } else if (epoch != null && store.isUnwritable()) {
      addFault(command, DISK_FULL, "its disk is full or cannot be written, so it refuses sends");
    } else if (known != null) {
      addFault(command, known.code, known.detail);
    } else if (following != null && following.offsets.hasOutdatedMaster()) {
      // This is no OwnFault, whose file would also keep the slave from being elected after a change to the jar of 0.6.0.
      addFault(command, OutdatedPlugIn.FAULT, OutdatedPlugIn.AT_MASTER);
    }
  }

  private static void addFault(RemotingCommand command, String code, String detail) {
    command.addExtField("polluxFault", code);
    command.addExtField("polluxFaultDetail", detail);
  }
}
