package pollux.rocketmq.membership;

import static java.util.Collections.emptyList;
import static java.util.Collections.emptyMap;
import static java.util.Collections.singleton;
import static java.util.Collections.singletonList;
import static java.util.Collections.singletonMap;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.Arrays;
import org.junit.jupiter.api.Test;

class SlaveHostsTest {
  private static final InetAddress SLAVE = host("10.1.0.7");
  private static final InetAddress GATEWAY = host("10.9.0.1");
  private static final InetAddress OTHER = host("10.1.0.99");

  private final SlaveHosts hosts = new SlaveHosts();

  private static InetAddress host(String address) {
    return new InetSocketAddress(address, 0).getAddress();
  }

  private void learn(String node, SlaveHosts.Answer answer) {
    hosts.learn(node, answer, Arrays.asList("a", "b"));
  }

  private static SlaveHosts.Answer naming(long slaveId, InetAddress host) {
    return new SlaveHosts.Answer(singletonMap(slaveId, singleton(host)), singletonMap(slaveId, singleton(SlaveKey.digestOf("key"))), true);
  }

  @Test
  void admitsNobodyBeforeTheFirstAnswer() {
    assertFalse(hosts.admits(SlaveHosts.ANY_SLAVE, SLAVE));
  }

  @Test
  void bindsEachIdToTheHostsThatAnyNodeNames() {
    learn("a", naming(2, SLAVE));
    learn("b", naming(2, GATEWAY));
    assertTrue(hosts.admits(2, SLAVE));
    assertTrue(hosts.admits(SlaveHosts.ANY_SLAVE, GATEWAY));
    assertFalse(hosts.admits(3, SLAVE));
    assertFalse(hosts.admits(SlaveHosts.ANY_SLAVE, OTHER));
  }

  @Test
  void forgetsARemovedBrokerThatALostNodeHasNamed() {
    learn("a", naming(2, SLAVE));
    learn("b", naming(3, GATEWAY));
    assertFalse(hosts.admits(2, SLAVE));
  }

  @Test
  void admitsEveryHostUntilAControllerKnowsTheHosts() {
    learn("a", SlaveHosts.Answer.OF_STOCK);
    learn("b", new SlaveHosts.Answer(singletonMap(2L, singleton(SLAVE)), emptyMap(), false));
    assertTrue(hosts.admits(2, OTHER));
    assertFalse(hosts.isHostOf(2, OTHER));
    learn("a", naming(2, SLAVE));
    assertFalse(hosts.admits(2, OTHER));
  }

  @Test
  void admitsATranslatedAddressOnlyWithTheSlavesKey() {
    learn("a", naming(2, SLAVE));
    hosts.prove(2, OTHER, SlaveKey.digestOf("key"));
    hosts.prove(2, GATEWAY, "key");
    assertFalse(hosts.admits(2, OTHER));
    assertTrue(hosts.admits(2, GATEWAY));
  }

  @Test
  void reportsOnlyARefusedHostThatStaysUnknown() {
    learn("a", naming(2, SLAVE));
    hosts.noteRefusal(SlaveHosts.ANY_SLAVE, GATEWAY, 0);
    hosts.noteRefusal(SlaveHosts.ANY_SLAVE, OTHER, 0);
    assertEquals(emptyList(), hosts.refusedHosts(SlaveHosts.REPORTED_AFTER_MS - 1));
    learn("b", naming(2, GATEWAY));
    assertEquals(singletonList("10.1.0.99"), hosts.refusedHosts(SlaveHosts.REPORTED_AFTER_MS));
    assertEquals(emptyList(), hosts.refusedHosts(SlaveHosts.REPORTED_FOR_MS + 1));
  }
}
