package pollux.rocketmq.membership;

import java.util.UUID;
import org.apache.commons.codec.digest.DigestUtils;

/**
 * The secret by which this process proves itself to a master that sees it at a translated address. The nodes get the key's digest
 * from the broker's own host, and pass it on to the master.
 */
public final class SlaveKey {
  /** The field of a slave's requests to its master. */
  public static final String FIELD = "polluxSlaveKey";
  public static final String OWN = UUID.randomUUID().toString();

  private SlaveKey() {}

  public static String digestOf(String key) {
    return DigestUtils.sha256Hex(key);
  }
}
