package pollux.rocketmq.metadata;

import java.nio.file.Path;
import java.nio.file.Paths;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.function.LongSupplier;
import org.apache.rocketmq.broker.BrokerController;
import pollux.rocketmq.release.AclTable;
import pollux.rocketmq.release.LocalAclTable;
import pollux.rocketmq.support.BrokerLog;
import pollux.rocketmq.support.Clock;

/**
 * This broker's users and rights of ACL 2.0, and the rule by which a slave adopts its master's. A slave takes every row that
 * its master has. It removes the rows of the master's {@link AclDeletions}, and keeps any other row.
 */
public final class BrokerAcl {
  /** {@code mqadmin -c} changes one broker after the other. A slave that comes before its master must not undo the change meanwhile. */
  static final long EDIT_PROTECTED_MS = 5_000;
  private static final int MAX_PROTECTED_EDITS = 10_000;
  static final String DELETED_USERS_FILE = "polluxDeletedUsers";
  private static final String DELETED_RIGHTS_FILE = "polluxDeletedRights";

  /** Null if the broker has no local provider of users. The plug-in then leaves its ACL alone. */
  private final AclTable users;
  /** Null if the broker has no local provider of rights. */
  private final AclTable rights;
  private final AclDeletions deletedUsers;
  private final AclDeletions deletedRights;
  private final LongSupplier clockMs;
  /** When a request last named each user, oldest first. */
  private final Map<String, Long> editedAtMs = new LinkedHashMap<>();
  private volatile String version = UUID.randomUUID().toString();

  BrokerAcl(AclTable users, AclTable rights, Path storeFolder, LongSupplier clockMs) {
    this.users = users;
    this.rights = rights;
    this.clockMs = clockMs;
    deletedUsers = new AclDeletions(storeFolder.resolve(DELETED_USERS_FILE));
    deletedRights = new AclDeletions(storeFolder.resolve(DELETED_RIGHTS_FILE));
  }

  public static BrokerAcl of(BrokerController broker) {
    Path storeFolder = Paths.get(broker.getMessageStoreConfig().getStorePathRootDir());
    return new BrokerAcl(LocalAclTable.usersOf(broker), LocalAclTable.rightsOf(broker), storeFolder, Clock::monotonicMs);
  }

  boolean isLocal() {
    return users != null;
  }

  /** Whether this broker, as the master, offers its ACL. A master that checks nothing may have outdated passwords. */
  boolean isOffered() {
    return isLocal() && users.isInUse();
  }

  /** Changes with each {@link #edit}, and at each start. */
  String version() {
    return version;
  }

  /** The JSON of a user, or null. */
  String userNamed(String user) {
    return users.read(user);
  }

  /** Runs a request that changes a user or its rights. */
  synchronized <T> T edit(String user, Callable<T> request) throws Exception {
    try {
      return request.call();
    } finally {
      editedAtMs.remove(user);
      editedAtMs.put(user, clockMs.getAsLong());
      if (editedAtMs.size() > MAX_PROTECTED_EDITS) editedAtMs.remove(editedAtMs.keySet().iterator().next());
      version = UUID.randomUUID().toString();
    }
  }

  /** Runs a request that deletes a user. The name is stored first, so that a crash cannot leave a deletion unrecorded. */
  synchronized <T> T deleteUser(String user, Callable<T> request) throws Exception {
    // RocketMQ cannot check whether the requester may delete a user that it does not know, such as a slave's super user.
    if (user != null && users.read(user) != null) {
      deletedUsers.add(user);
      deletedRights.add(user);
    }
    return edit(user, request);
  }

  /** Runs a request that deletes some or all of a user's rights. */
  synchronized <T> T deleteRights(String user, Callable<T> request) throws Exception {
    if (user != null && rights != null && rights.read(user) != null) deletedRights.add(user);
    return edit(user, request);
  }

  synchronized boolean hasDeletedRightsOf(String user) {
    return rights != null && deletedRights.has(user) && rights.read(user) == null;
  }

  synchronized AclSnapshot snapshot() {
    Map<String, String> allUsers = users.readAll();
    boolean offersRights = rights != null && rights.isInUse();
    Map<String, String> allRights = offersRights ? rights.readAll() : Collections.emptyMap();
    return new AclSnapshot(allUsers, offersRights ? allRights : null, deletedUsers.namesMissingIn(allUsers), deletedRights.namesMissingIn(allRights));
  }

  /** Takes over the master's deletions, and returns the users that {@link #adopt} has to change. */
  synchronized Set<String> beginCopy(AclSnapshot master) {
    deletedUsers.replace(new ArrayList<>(master.deletedUsers));
    deletedRights.replace(new ArrayList<>(master.deletedRights));
    Map<String, String> ownUsers = users.readAll();
    Map<String, String> ownRights = rights != null ? rights.readAll() : Collections.emptyMap();
    Set<String> differing = new TreeSet<>(ownUsers.keySet());
    differing.retainAll(master.deletedUsers);
    master.users.forEach((user, json) -> {
      boolean hasOtherRights = takesRights(user, master) && differs(rights, ownRights.get(user), master.rights.get(user));
      if (hasOtherRights || differs(users, ownUsers.get(user), json)) differing.add(user);
    });
    return differing;
  }

  /** Gives one user of {@link #beginCopy} the master's state. Returns false if that has to wait, because of a recent {@link #edit}. */
  synchronized boolean adopt(String user, AclSnapshot master) {
    Long editMs = editedAtMs.get(user);
    if (editMs != null && clockMs.getAsLong() - editMs < EDIT_PROTECTED_MS) return false;
    String ofMaster = master.users.get(user);
    if (ofMaster == null) {
      // The user goes last, so that the next copy repeats a removal that was interrupted.
      if (rights != null) adoptRights(user, null);
      users.remove(user);
      BrokerLog.LOG.info("pollux: this slave removes the ACL user {}, which was deleted at its master.", user);
      return true;
    }
    if (takesRights(user, master)) adoptRights(user, master.rights.get(user));
    String own = users.read(user);
    if (!differs(users, own, ofMaster)) return true;
    users.put(user, ofMaster);
    BrokerLog.LOG.info("pollux: this slave {} the ACL user {}.", own == null ? "copies" : "takes its master's password, type and status for", user);
    return true;
  }

  private void adoptRights(String user, String ofMaster) {
    String own = rights.read(user);
    if (!differs(rights, own, ofMaster)) return;
    if (own != null) BrokerLog.LOG.info("pollux: this slave takes its master's rights for the ACL user {}. Its own were {}", user, own);
    if (ofMaster == null) rights.remove(user);
    else rights.put(user, ofMaster);
  }

  /** An operator who repairs a master from this slave copies a user first, and its rights afterwards. They have to be here until then. */
  private boolean takesRights(String user, AclSnapshot master) {
    return rights != null && master.rights != null && (master.rights.containsKey(user) || master.deletedRights.contains(user));
  }

  private static boolean differs(AclTable table, String own, String ofMaster) {
    if (own == null || ofMaster == null) return own != null || ofMaster != null;
    return !own.equals(ofMaster) && !own.equals(table.normalize(ofMaster));
  }
}
