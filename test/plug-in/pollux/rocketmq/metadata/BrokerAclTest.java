package pollux.rocketmq.metadata;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BrokerAclTest {
  @TempDir Path folder;
  private MemoryAcl master;
  private MemoryAcl slave;

  @BeforeEach
  void copyOneUser() throws Exception {
    master = new MemoryAcl(folder, "master");
    slave = new MemoryAcl(folder, "slave");
    master.set("shop", "first", "Pub");
    slave.copy(master);
  }

  private void expectAtSlave(Map<String, String> users, Map<String, String> rights) throws Exception {
    slave.copy(master);
    assertEquals(users, slave.users.rows);
    assertEquals(rights, slave.rights.rows);
  }

  @Test
  void aSlaveFollowsEachChange() throws Exception {
    expectAtSlave(Map.of("shop", "first"), Map.of("shop", "Pub"));
    master.set("shop", "zweites Paßwort", "Sub".repeat(30_000));
    expectAtSlave(Map.of("shop", "zweites Paßwort"), Map.of("shop", "Sub".repeat(30_000)));
    master.set("shop", "first", null);
    master.deleteRights("shop");
    expectAtSlave(Map.of("shop", "first"), Map.of());
    master.set("shop", "first", "Pub");
    slave.copy(master);
    master.delete("shop");
    expectAtSlave(Map.of(), Map.of());
  }

  @Test
  void theJsonOfAnotherReleaseIsNoDifference() throws Exception {
    master.set("shop", " first", " Pub");
    assertEquals(Set.of(), slave.acl.beginCopy(master.sent()));
  }

  @Test
  void aUserThatTheMasterOnlyLacksIsKept() throws Exception {
    master = new MemoryAcl(folder, "new-disk");
    expectAtSlave(Map.of("shop", "first"), Map.of("shop", "Pub"));
    master.delete("shop");
    expectAtSlave(Map.of("shop", "first"), Map.of("shop", "Pub"));
  }

  @Test
  void rightsOutlastTheRepairOfAMasterThatGetsTheUserFirst() throws Exception {
    master = new MemoryAcl(folder, "new-disk");
    master.set("shop", "first", null);
    expectAtSlave(Map.of("shop", "first"), Map.of("shop", "Pub"));
  }

  @Test
  void aMissedDeletionOutlastsAFailoverAndARestart() throws Exception {
    master.delete("shop");
    MemoryAcl successor = new MemoryAcl(folder, "successor");
    successor.copy(master);
    successor.restart();
    master = successor;
    expectAtSlave(Map.of(), Map.of());
  }

  @Test
  void aUserThatIsCreatedAgainHasNotItsFormerRights() throws Exception {
    master.delete("shop");
    master.set("shop", "second", null);
    assertEquals(Set.of(), master.sent().deletedUsers);
    expectAtSlave(Map.of("shop", "second"), Map.of());
  }

  @Test
  void aMasterThatChecksNothingChangesNothing() throws Exception {
    master.rights.isInUse = false;
    master.set("shop", "second", "Sub");
    expectAtSlave(Map.of("shop", "second"), Map.of("shop", "Pub"));
    master.users.isInUse = false;
    assertFalse(master.acl.isOffered());
  }

  @Test
  void aSlaveWithAnotherProviderOfRightsCopiesOnlyUsers() throws Exception {
    slave.acl = new BrokerAcl(slave.users, null, slave.store, () -> 0);
    master.set("shop", "second", "Sub");
    expectAtSlave(Map.of("shop", "second"), Map.of("shop", "Pub"));
  }

  @Test
  void anEditAtTheSlaveHasTimeToReachTheMaster() throws Exception {
    slave.set("shop", "second", "Sub");
    slave.nowMs += BrokerAcl.EDIT_PROTECTED_MS - 1;
    expectAtSlave(Map.of("shop", "second"), Map.of("shop", "Sub"));
    slave.nowMs += 1;
    expectAtSlave(Map.of("shop", "first"), Map.of("shop", "Pub"));
  }

  @Test
  void theOldestDeletionsAreForgotten() {
    AclDeletions deleted = new AclDeletions(folder.resolve("deletions"));
    deleted.replace(IntStream.range(0, AclDeletions.MAX_NAMES).mapToObj(String::valueOf).toList());
    deleted.add("newest");
    List<String> stored = new AclDeletions(folder.resolve("deletions")).namesMissingIn(Map.of());
    assertEquals(AclDeletions.MAX_NAMES, stored.size());
    assertEquals(List.of("1", "newest"), List.of(stored.get(0), stored.get(stored.size() - 1)));
  }

  @Test
  void aDamagedListOfDeletionsRemovesNobody() throws Exception {
    Files.writeString(master.store.resolve(BrokerAcl.DELETED_USERS_FILE), "[\"sho");
    master.restart();
    assertEquals(Set.of(), master.sent().deletedUsers);
  }
}
