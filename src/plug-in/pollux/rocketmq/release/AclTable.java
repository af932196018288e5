package pollux.rocketmq.release;

import java.util.Map;

/** A broker's users of ACL 2.0, or their rights. A key is a user's name, and a value is the JSON of RocketMQ's requests. */
public interface AclTable {
  /** Whether the broker checks requests against this table. An operator may not have filled a table that is not in use. */
  boolean isInUse();

  Map<String, String> readAll();

  /** Null if the table has no such row. */
  String read(String user);

  void put(String user, String json);

  void remove(String user);

  /** The text that this table would return after a {@link #put}. Releases write the same value with different JSON libraries. */
  String normalize(String json);
}
