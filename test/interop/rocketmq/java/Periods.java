import org.apache.rocketmq.client.ClientConfig;

/** The periods and timeouts of a client that a test chooses by system properties. */
final class Periods {
  private Periods() {}

  static void applyTo(ClientConfig client) {
    client.setPollNameServerInterval(Integer.getInteger("agent.pollMs", 1_000));
    client.setMqClientApiTimeout(Integer.getInteger("agent.apiTimeoutMs", client.getMqClientApiTimeout()));
    client.setHeartbeatBrokerInterval(Integer.getInteger("agent.heartbeatMs", client.getHeartbeatBrokerInterval()));
  }
}
