package pollux.rocketmq.metadata;

import io.netty.channel.ChannelHandlerContext;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.Callable;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RemotingSerializable;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import pollux.rocketmq.membership.Mastership;
import pollux.rocketmq.release.LocalAclTable;
import pollux.rocketmq.requests.Processors;

/** Passes the requests that change users and rights through {@link BrokerAcl}, because RocketMQ's tables have no version. */
public final class AclEdits implements Processors.Interceptor {
  // RocketMQ 5.1.4 has no names for these codes.
  static final int CREATE_USER = 3001;
  private static final int UPDATE_USER = 3002;
  private static final int DELETE_USER = 3003;
  private static final int CREATE_ACL = 3006;
  private static final int UPDATE_ACL = 3007;
  static final int DELETE_ACL = 3008;

  /** The JSON of a user, with RocketMQ's defaults. */
  public static final class UserFields {
    public String password;
    public String userType;
    public String userStatus;

    boolean isSameAs(UserFields stored) {
      return stored.password.equals(password)
          && (userType == null ? "Normal" : userType).equalsIgnoreCase(stored.userType)
          && (userStatus == null ? "enable" : userStatus).equalsIgnoreCase(stored.userStatus);
    }
  }

  private final BrokerAcl acl;
  private final Mastership mastership;

  public AclEdits(BrokerAcl acl, Mastership mastership) {
    this.acl = acl;
    this.mastership = mastership;
  }

  public void installIn(BrokerController broker) {
    if (acl.isLocal()) Processors.intercept(broker, this, CREATE_USER, UPDATE_USER, DELETE_USER, CREATE_ACL, UPDATE_ACL, DELETE_ACL);
  }

  @Override
  public RemotingCommand intercept(ChannelHandlerContext connection, RemotingCommand request, Processors.Stock stock) throws Exception {
    return answer(request, () -> stock.processor.processRequest(connection, request));
  }

  RemotingCommand answer(RemotingCommand request, Callable<RemotingCommand> stock) throws Exception {
    int code = request.getCode();
    String user = code >= CREATE_ACL ? LocalAclTable.userIn(Processors.fieldOf(request, "subject")) : Processors.fieldOf(request, "username");
    if (code == DELETE_USER) return acl.deleteUser(user, stock);
    if (code == DELETE_ACL) return deleteRights(user, stock);
    RemotingCommand answer = acl.edit(user, stock);
    // RocketMQ refuses an existing user with this code. It uses another one if the requester may not create a super user.
    boolean mayExist = code == CREATE_USER && answer.getCode() == ResponseCode.NO_PERMISSION;
    // A slave can copy a new user before mqadmin createUser -c reaches it. After an error, mqadmin would skip the remaining sets.
    if (mayExist && mastership.masterEpoch() == null && hasAlready(user, request.getBody())) {
      return RemotingCommand.createResponseCommand(ResponseCode.SUCCESS, null);
    }
    return answer;
  }

  /** RocketMQ refuses to delete rights that are gone. A slave can copy their deletion before mqadmin deleteAcl -c reaches it. */
  private RemotingCommand deleteRights(String user, Callable<RemotingCommand> stock) throws Exception {
    RemotingCommand answer = acl.deleteRights(user, stock);
    boolean isDone = mastership.masterEpoch() == null && acl.hasDeletedRightsOf(user);
    return isDone ? RemotingCommand.createResponseCommand(ResponseCode.SUCCESS, null) : answer;
  }

  private boolean hasAlready(String user, byte[] requested) {
    String stored = acl.userNamed(user);
    return stored != null && fieldsOf(new String(requested, StandardCharsets.UTF_8)).isSameAs(fieldsOf(stored));
  }

  private static UserFields fieldsOf(String json) {
    return RemotingSerializable.fromJson(json, UserFields.class);
  }
}
