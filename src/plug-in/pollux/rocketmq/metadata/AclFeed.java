package pollux.rocketmq.metadata;

import java.io.IOException;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import pollux.rocketmq.membership.Mastership;
import pollux.rocketmq.membership.SlaveConnections;
import pollux.rocketmq.peers.SlaveRequests;
import pollux.rocketmq.requests.HeldAnswer;
import pollux.rocketmq.requests.Processors;

/**
 * Gives a master's users and rights to the {@link AclCopier} of a slave.
 *
 * <p>The answer has passwords, so the request is RocketMQ's own for the list of users, which has them too. The broker's ACL
 * demands Get on the cluster for it. Up to 5.5.0, every account may send the code of the plug-in's other requests.
 */
public final class AclFeed {
  static final int LIST_USERS = 3005;
  /** Marks the request. */
  static final String WANTS_ACL = "polluxWantsAcl";
  private static final String VERSION_MARK = " acl=";

  private final BrokerAcl acl;
  private final Mastership mastership;
  private final SlaveRequests requests;

  public AclFeed(BrokerAcl acl, Mastership mastership, SlaveConnections slaves) {
    this.acl = acl;
    this.mastership = mastership;
    requests = new SlaveRequests(slaves, "pollux-acl-feed");
  }

  /** Appends the ACL's version to that of the other metadata. The jar of 0.6.0 only compares the whole text. */
  public String addVersionTo(String metadataVersion) {
    return acl.isOffered() ? metadataVersion + VERSION_MARK + acl.version() : metadataVersion;
  }

  /** Null if the master offers no ACL, as with the jar of 0.6.0, or without the plug-in. */
  static String versionIn(String metadataVersion) {
    int mark = metadataVersion == null ? -1 : metadataVersion.indexOf(VERSION_MARK);
    return mark < 0 ? null : metadataVersion.substring(mark + VERSION_MARK.length());
  }

  public void installIn(BrokerController broker) {
    if (!acl.isOffered()) return;
    Processors.intercept(broker, (connection, request, stock) -> {
      if (Processors.fieldOf(request, WANTS_ACL) == null) return stock.processor.processRequest(connection, request);
      return requests.take(connection, request, this::serve);
    }, LIST_USERS);
  }

  public void shutdown() {
    requests.shutdown();
  }

  private void serve(long slaveId, RemotingCommand request, HeldAnswer held) throws IOException {
    if (mastership.masterEpoch() == null) {
      held.refuse(HeldAnswer.NOT_MASTER);
      return;
    }
    RemotingCommand answer = RemotingCommand.createResponseCommand(ResponseCode.SUCCESS, null);
    answer.setBody(acl.snapshot().encode());
    held.send(answer);
  }
}
