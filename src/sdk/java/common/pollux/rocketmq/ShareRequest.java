package pollux.rocketmq;

import java.nio.charset.StandardCharsets;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.StringJoiner;
import org.apache.rocketmq.remoting.RemotingClient;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RemotingSysResponseCode;

/** The request for shares of rate limits, in the form that src/rocketmq/listener/commands/rates.ts describes. */
final class ShareRequest {
  /**
   * The property by which a producer tells the broker that it enforces the rate limit itself. Its value is the topic.
   */
  static final String PACED_PROPERTY = "POLLUX_PACED";

  private static final int SHARE_RATES = 29_002;
  private static final long TIMEOUT_MS = 3_000;
  /** The interval between reports. If a client's report is late, the tier gives its share to the other clients. */
  private static final long PERIOD_MS = 1_500;
  private static final long HELD_BACK_PERIOD_MS = 400;

  static final class Share {
    static final Share NONE = new Share(Double.NaN, false);

    final double perSecond;
    /** True if the rate is a share of a declared limit, and false if it is only a ceiling that smooths a surge. */
    final boolean isLimit;

    Share(double perSecond, boolean isLimit) {
      this.perSecond = perSecond;
      this.isLimit = isLimit;
    }
  }

  private final RemotingCommand request = RemotingCommand.createRequestCommand(SHARE_RATES, null);
  private Collection<String> refusals = Collections.emptyList();

  /** The time until the next request. */
  static long periodMs(Collection<Pacer> pacers) {
    return pacers.stream().anyMatch(Pacer::isHeldBack) ? HELD_BACK_PERIOD_MS : PERIOD_MS;
  }

  ShareRequest with(String field, Object value) {
    request.addExtField(field, value.toString());
    return this;
  }

  /** Adds the lines in which a broker reports the sends that it has refused. */
  ShareRequest withRefusals(Collection<String> lines) {
    refusals = lines;
    return this;
  }

  /** Reports the use of these token buckets to one of the client's name servers, and returns the shares by name. */
  Map<String, Share> send(RemotingClient client, Map<String, Pacer> pacers) throws Exception {
    StringJoiner lines = new StringJoiner("\n");
    pacers.forEach((name, pacer) -> lines.add(name + pacer.use()));
    refusals.forEach(lines::add);
    request.setBody(lines.toString().getBytes(StandardCharsets.UTF_8));
    RemotingCommand answer = client.invokeSync(null, request, TIMEOUT_MS);
    if (answer.getCode() != RemotingSysResponseCode.SUCCESS) throw new IllegalStateException(answer.getRemark());
    Map<String, Share> shares = new HashMap<>();
    if (answer.getBody() == null) return shares;
    for (String line : new String(answer.getBody(), StandardCharsets.UTF_8).split("\n")) {
      String[] words = line.split(" ");
      shares.put(words[0], new Share(Double.parseDouble(words[1]), Boolean.parseBoolean(words[2])));
    }
    return shares;
  }
}
