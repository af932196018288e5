package pollux.rocketmq.metadata;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.TreeMap;
import pollux.rocketmq.release.AclTable;

/** A broker's ACL with tables in memory, and a clock that a test sets. */
final class MemoryAcl {
  static final class Table implements AclTable {
    final Map<String, String> rows = new TreeMap<>();
    boolean isInUse = true;

    @Override
    public boolean isInUse() {
      return isInUse;
    }

    @Override
    public Map<String, String> readAll() {
      return new TreeMap<>(rows);
    }

    @Override
    public String read(String user) {
      return rows.get(user);
    }

    @Override
    public void put(String user, String json) {
      rows.put(user, json);
    }

    @Override
    public void remove(String user) {
      rows.remove(user);
    }

    @Override
    public String normalize(String json) {
      return json.trim();
    }
  }

  final Table users = new Table();
  final Table rights = new Table();
  final Path store;
  BrokerAcl acl;
  long nowMs;

  MemoryAcl(Path folder, String name) {
    store = folder.resolve(name);
    try {
      Files.createDirectories(store);
    } catch (IOException failure) {
      throw new UncheckedIOException(failure);
    }
    restart();
  }

  void restart() {
    acl = new BrokerAcl(users, rights, store, () -> nowMs);
  }

  /** Without {@code allowed}, the rights stay as they are. */
  void set(String user, String password, String allowed) throws Exception {
    acl.edit(user, () -> {
      users.put(user, password);
      return allowed == null ? null : rights.rows.put(user, allowed);
    });
  }

  void delete(String user) throws Exception {
    acl.deleteUser(user, () -> {
      rights.remove(user);
      return users.rows.remove(user);
    });
  }

  void deleteRights(String user) throws Exception {
    acl.deleteRights(user, () -> rights.rows.remove(user));
  }

  AclSnapshot sent() throws IOException {
    return AclSnapshot.decode(acl.snapshot().encode());
  }

  void copy(MemoryAcl master) throws IOException {
    AclSnapshot snapshot = master.sent();
    for (String user : acl.beginCopy(snapshot)) acl.adopt(user, snapshot);
  }
}
