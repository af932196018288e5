package pollux.rocketmq.metadata;

import static org.apache.rocketmq.remoting.protocol.ResponseCode.NO_PERMISSION;
import static org.apache.rocketmq.remoting.protocol.ResponseCode.SUCCESS;
import static org.apache.rocketmq.remoting.protocol.ResponseCode.SYSTEM_ERROR;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class AclEditsTest {
  private MemoryAcl slave;

  @BeforeEach
  void copyASuperUser(@TempDir Path folder) {
    slave = new MemoryAcl(folder, "slave");
    slave.users.put("root", "{'username':'root','password':'secret','userType':'Super','userStatus':'enable'}");
  }

  private int create(String json, int stockCode) throws Exception {
    RemotingCommand request = RemotingCommand.createRequestCommand(AclEdits.CREATE_USER, null);
    request.addExtField("username", "root");
    request.setBody(json.getBytes(StandardCharsets.UTF_8));
    return new AclEdits(slave.acl, () -> null).answer(request, () -> RemotingCommand.createResponseCommand(stockCode, null)).getCode();
  }

  @Test
  void aSlaveAcceptsTheCreationOfExactlyTheUserThatItHas() throws Exception {
    assertEquals(SUCCESS, create("{'password':'secret','userType':'super'}", NO_PERMISSION));
    assertEquals(NO_PERMISSION, create("{'password':'other','userType':'Super'}", NO_PERMISSION));
    assertEquals(NO_PERMISSION, create("{'password':'secret','userType':'Super','userStatus':'disable'}", NO_PERMISSION));
  }

  @Test
  void aNormalUserLearnsNothingOfASuperUsersPassword() throws Exception {
    assertEquals(NO_PERMISSION, create("{'password':'secret'}", NO_PERMISSION));
    assertEquals(SYSTEM_ERROR, create("{'password':'secret','userType':'Super'}", SYSTEM_ERROR));
  }

  private int deleteRightsOf(String user) throws Exception {
    RemotingCommand request = RemotingCommand.createRequestCommand(AclEdits.DELETE_ACL, null);
    request.addExtField("subject", "User:" + user);
    return new AclEdits(slave.acl, () -> null).answer(request, () -> RemotingCommand.createResponseCommand(NO_PERMISSION, null)).getCode();
  }

  @Test
  void aSlaveAcceptsADeletionOfRightsThatItHasCopiedAlready(@TempDir Path folder) throws Exception {
    MemoryAcl master = new MemoryAcl(folder, "master");
    master.set("shop", "secret", "Pub");
    slave.copy(master);
    master.deleteRights("shop");
    slave.copy(master);
    assertEquals(SUCCESS, deleteRightsOf("shop"));
    assertEquals(NO_PERMISSION, deleteRightsOf("mistyped"));
  }
}
