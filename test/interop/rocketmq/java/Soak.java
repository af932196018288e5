import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import org.apache.rocketmq.client.ClientConfig;

/** The commands of the soak's profile for one set, and the records of its clients, which the run collects several times a second. */
final class Soak {
  static final String IDC = System.getProperty("rocketmq.zone");
  /** The clients of this process keep RocketMQ's default settings, and use only what RocketMQ 4.9 has. */
  static final boolean KEEPS_DEFAULTS = Boolean.getBoolean("soak.keepsDefaults");
  /** Begins the id of each message that this process sends. */
  static final String SENDER = System.getProperty("soak.sender", IDC.substring(IDC.length() - 1));
  private static final Queue<String> RECORDS = new ConcurrentLinkedQueue<>();
  private static final Map<String, SoakConsumer> CONSUMERS = new ConcurrentHashMap<>();
  /** Each record is added with a read lock. Before a crash, the write lock is taken for good. */
  private static final ReadWriteLock RECORDING = new ReentrantReadWriteLock();
  private static volatile SoakProducers producers;

  private Soak() {}

  /** All clients of this process share one client instance, because each instance polls for routes by itself. */
  static void configure(ClientConfig client, String nameServers) {
    client.setNamesrvAddr(nameServers);
    if (KEEPS_DEFAULTS) return;
    client.setInstanceName("soak-" + IDC);
    Periods.applyTo(client);
  }

  /** Adds a record, given as alternating names and values. */
  static void record(Object... fields) {
    List<String> members = new ArrayList<>();
    for (int index = 0; index < fields.length; index += 2) {
      Object value = fields[index + 1];
      members.add("\"" + fields[index] + "\":" + (value instanceof String ? Say.text((String) value) : value));
    }
    RECORDING.readLock().lock();
    RECORDS.add("{" + String.join(",", members) + "}");
    RECORDING.readLock().unlock();
  }

  private static String takeRecords() {
    List<String> taken = new ArrayList<>();
    for (String record = RECORDS.poll(); record != null; record = RECORDS.poll()) taken.add(record);
    return "[" + String.join(",", taken) + "]";
  }

  /** Runs one command, and returns the answer as JSON. */
  static String perform(String nameServers, String[] of) throws Exception {
    switch (of[0]) {
      case "records":
        return takeRecords();
      case "lastRecords":
        // No handler returns from now on, so the consumer commits no message whose record the crash would lose.
        RECORDING.writeLock().lock();
        return takeRecords();
      case "produce":
        producers = new SoakProducers(nameServers, Long.parseLong(of[1]));
        return "null";
      case "traffic":
        producers.setTraffic(of[1]);
        return "null";
      case "scratch":
        producers.setScratchOpen(of[1].equals("open"));
        return "null";
      case "burst":
        producers.burst();
        return "null";
      case "join":
        CONSUMERS.put(of[1], new SoakConsumer(nameServers, of[1], of[2], of[3], of[4]));
        return "null";
      case "leave":
        CONSUMERS.remove(of[1]).close();
        return "null";
      case "topics":
        return SoakReading.readQueueCounts(producers.api(), of[1]);
      case "read":
        return SoakReading.messagesOf(producers.api(), of[1], of[2], Integer.parseInt(of[3]));
      default:
        throw new IllegalArgumentException(of[0]);
    }
  }
}
