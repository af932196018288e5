import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.remoting.RPCHook;

/** The account with which the clients sign: the property agent.account, as ACCESS-KEY:SECRET-KEY. */
final class Account {
  private Account() {}

  /** Null without an account. */
  static RPCHook hook() {
    String[] keys = System.getProperty("agent.account", "").split(":");
    return keys.length == 2 ? new AclClientRPCHook(new SessionCredentials(keys[0], keys[1])) : null;
  }
}
