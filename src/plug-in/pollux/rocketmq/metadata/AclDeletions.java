package pollux.rocketmq.metadata;

import java.io.FileOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.apache.rocketmq.remoting.protocol.RemotingSerializable;
import pollux.rocketmq.support.BrokerLog;

/**
 * The names whose rows this broker set has deleted from one table of its ACL. A slave removes only these rows. A master can lack
 * other rows by accident, as after it was elected with a new disk, and its slaves then have the last copies.
 */
final class AclDeletions {
  /** A slave that is down during more deletions keeps the rows of the oldest ones. */
  static final int MAX_NAMES = 10_000;

  private final Path file;
  /** Oldest first. */
  private List<String> names = new ArrayList<>();

  AclDeletions(Path file) {
    this.file = file;
    if (!Files.exists(file)) return;
    try {
      for (String name : RemotingSerializable.decode(Files.readAllBytes(file), String[].class)) names.add(name);
    } catch (IOException | RuntimeException failure) {
      BrokerLog.LOG.warn("pollux: {} cannot be read, so a slave that has missed a deletion in the ACL may keep what was deleted: {}", file, failure.toString());
    }
  }

  /** Leaves out the names whose rows exist again. */
  List<String> namesMissingIn(Map<String, String> table) {
    return names.stream().filter(name -> !table.containsKey(name)).collect(Collectors.toList());
  }

  boolean has(String name) {
    return names.contains(name);
  }

  void add(String name) {
    List<String> next = new ArrayList<>(names);
    next.remove(name);
    next.add(name);
    replace(next);
  }

  void replace(List<String> next) {
    if (next.equals(names)) return;
    names = new ArrayList<>(next.subList(Math.max(0, next.size() - MAX_NAMES), next.size()));
    Path draft = file.resolveSibling(file.getFileName() + ".tmp");
    try {
      try (FileOutputStream output = new FileOutputStream(draft.toFile())) {
        output.write(RemotingSerializable.encode(names));
        output.getFD().sync();
      }
      Files.move(draft, file, StandardCopyOption.ATOMIC_MOVE);
    } catch (IOException failure) {
      // A full disk must not keep an operator from deleting a user. The running slaves get the name from memory.
      BrokerLog.LOG.warn("pollux: {} cannot be written: {}", file, failure.toString());
    }
  }
}
