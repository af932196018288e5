package pollux.rocketmq.role;

import io.netty.util.NetUtil;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import pollux.rocketmq.membership.SlaveHosts;

/** Reads the lists in a node's answer to the plug-in's poll. */
final class AnswerLists {
  private AnswerLists() {}

  /** Reads a list such as {@code 2,3}. */
  static Set<Long> idsIn(String list) {
    Set<Long> ids = new HashSet<>();
    for (String id : itemsOf(list)) ids.add(Long.valueOf(id));
    return ids;
  }

  /** A node of 0.6.0 names only the hosts that brokers have registered. */
  static SlaveHosts.Answer slaveHostsIn(Map<String, String> fields) throws UnknownHostException {
    Map<Long, Set<InetAddress>> hosts = new HashMap<>();
    for (String field : new String[] {"brokerHosts", "admittedHosts"}) {
      for (Map.Entry<Long, Set<String>> ofBroker : valuesIn(fields.get(field)).entrySet()) {
        Set<InetAddress> addresses = hosts.computeIfAbsent(ofBroker.getKey(), unused -> new HashSet<>());
        for (String host : ofBroker.getValue()) {
          // A host name is not looked up, because the nodes name the address from which that broker connects.
          byte[] address = NetUtil.createByteArrayFromIpAddressString(host);
          if (address != null) addresses.add(InetAddress.getByAddress(address));
        }
      }
    }
    return new SlaveHosts.Answer(hosts, valuesIn(fields.get("keyDigests")), fields.containsKey("admittedHosts"));
  }

  /** Reads a list such as {@code 2=10.1.0.7,2=10.9.0.1,3=10.2.0.7}. */
  private static Map<Long, Set<String>> valuesIn(String list) {
    Map<Long, Set<String>> values = new HashMap<>();
    for (String item : itemsOf(list)) {
      String[] idAndValue = item.split("=", 2);
      if (idAndValue.length == 2) values.computeIfAbsent(Long.valueOf(idAndValue[0]), unused -> new HashSet<>()).add(idAndValue[1]);
    }
    return values;
  }

  private static String[] itemsOf(String list) {
    return list == null || list.isEmpty() ? new String[0] : list.split(",");
  }
}
