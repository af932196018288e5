package pollux.rocketmq.metadata;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.zip.DeflaterOutputStream;
import java.util.zip.InflaterInputStream;

/** A master's ACL at one moment, as its slaves get it. It contains passwords. */
final class AclSnapshot {
  /** JSON by user's name. */
  final Map<String, String> users;
  /** JSON by user's name. Null if the master checks no rights, or keeps them in another provider. */
  final Map<String, String> rights;
  /** The users that were deleted and do not exist again, oldest first. */
  final Set<String> deletedUsers;
  /** The users whose rights were all deleted, and who have got none since, oldest first. */
  final Set<String> deletedRights;

  AclSnapshot(Map<String, String> users, Map<String, String> rights, List<String> deletedUsers, List<String> deletedRights) {
    this.users = users;
    this.rights = rights;
    this.deletedUsers = new LinkedHashSet<>(deletedUsers);
    this.deletedRights = new LinkedHashSet<>(deletedRights);
  }

  /** Compressed, so that the tables of a large broker fit into one frame. */
  byte[] encode() throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    try (DataOutputStream body = new DataOutputStream(new DeflaterOutputStream(bytes))) {
      writeTable(body, users);
      body.writeBoolean(rights != null);
      if (rights != null) writeTable(body, rights);
      writeNames(body, deletedUsers);
      writeNames(body, deletedRights);
    }
    return bytes.toByteArray();
  }

  static AclSnapshot decode(byte[] bytes) throws IOException {
    try (DataInputStream body = new DataInputStream(new InflaterInputStream(new ByteArrayInputStream(bytes)))) {
      Map<String, String> users = readTable(body);
      Map<String, String> rights = body.readBoolean() ? readTable(body) : null;
      List<String> deletedUsers = readNames(body);
      return new AclSnapshot(users, rights, deletedUsers, readNames(body));
    }
  }

  private static void writeTable(DataOutputStream body, Map<String, String> table) throws IOException {
    body.writeInt(table.size());
    for (Map.Entry<String, String> row : table.entrySet()) {
      writeText(body, row.getKey());
      writeText(body, row.getValue());
    }
  }

  private static Map<String, String> readTable(DataInputStream body) throws IOException {
    Map<String, String> table = new TreeMap<>();
    for (int left = body.readInt(); left > 0; left--) table.put(readText(body), readText(body));
    return table;
  }

  private static void writeNames(DataOutputStream body, Set<String> names) throws IOException {
    body.writeInt(names.size());
    for (String name : names) writeText(body, name);
  }

  private static List<String> readNames(DataInputStream body) throws IOException {
    List<String> names = new ArrayList<>();
    for (int left = body.readInt(); left > 0; left--) names.add(readText(body));
    return names;
  }

  /** One user's rights can exceed the 64 KiB of {@code writeUTF}. */
  private static void writeText(DataOutputStream body, String text) throws IOException {
    byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
    body.writeInt(bytes.length);
    body.write(bytes);
  }

  private static String readText(DataInputStream body) throws IOException {
    byte[] bytes = new byte[body.readInt()];
    body.readFully(bytes);
    return new String(bytes, StandardCharsets.UTF_8);
  }
}
