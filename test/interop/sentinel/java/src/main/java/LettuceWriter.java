import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisException;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.sync.RedisCommands;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.masterreplica.MasterReplica;
import io.lettuce.core.masterreplica.StatefulRedisMasterReplicaConnection;
import java.time.Duration;

/** Lettuce with its master-replica connection; commands end after a second instead of after a minute. */
public final class LettuceWriter {
  private static final int CONNECT_ATTEMPTS = 20;

  public static void main(String[] words) throws InterruptedException {
    RedisURI.Builder uri = RedisURI.builder().withSentinelMasterId(words[0]).withTimeout(Duration.ofSeconds(1));
    for (int at = 2; at < words.length; at += 1) {
      String[] parts = words[at].split(":");
      uri.withSentinel(parts[0], Integer.parseInt(parts[1]));
    }
    RedisCommands<String, String> commands = connect(uri.build()).sync();
    Report.writeOn(n -> commands.sadd(words[1], Long.toString(n)));
  }

  /** That second also holds for the first connection, and a JVM that starts on a busy machine can take longer. */
  private static StatefulRedisMasterReplicaConnection<String, String> connect(RedisURI uri) {
    RedisClient client = RedisClient.create();
    for (int attempt = 1; ; attempt += 1) {
      try {
        return MasterReplica.connect(client, StringCodec.UTF8, uri);
      } catch (RedisException failure) {
        if (attempt == CONNECT_ATTEMPTS) throw failure;
      }
    }
  }

  private LettuceWriter() {}
}
