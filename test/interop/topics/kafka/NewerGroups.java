import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.Consumed;

/**
 * A share group and a streams group of Kafka 4, named after their topic. It reads commands and writes answers in the
 * same format as KafkaWitness.
 */
public class NewerGroups {
  static final AtomicInteger SHARED = new AtomicInteger();
  static final AtomicInteger STREAMED = new AtomicInteger();
  static String servers;
  static String stateDirectory;
  static Admin admin;

  public static void main(String[] arguments) throws Exception {
    servers = arguments[0];
    stateDirectory = arguments[1];
    admin = Admin.create(Map.<String, Object>of("bootstrap.servers", servers));
    var lines = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = lines.readLine()) != null; ) {
      String[] words = line.split(" ");
      try {
        System.out.println(words[0] + " ok " + run(words[1], words[2]));
      } catch (Exception error) {
        System.out.println(words[0] + " failed " + error);
      }
    }
    System.exit(0);
  }

  static Object run(String verb, String topic) throws Exception {
    return switch (verb) {
      case "start" -> {
        new Thread(() -> share(topic)).start();
        stream(topic);
        yield "";
      }
      case "have-read" -> (SHARED.get() > 0) + " " + (STREAMED.get() > 0);
      case "types" -> admin.listGroups().all().get().stream()
          .filter(group -> group.groupId().startsWith(topic + "-")).map(group -> group.type().get().name()).sorted().toList();
      default -> throw new IllegalArgumentException(verb);
    };
  }

  static void share(String topic) {
    var settings = Map.<String, Object>of("bootstrap.servers", servers, "group.id", topic + "-share");
    var consumer = new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    consumer.subscribe(List.of(topic));
    while (true) SHARED.addAndGet(consumer.poll(Duration.ofSeconds(1)).count());
  }

  static void stream(String topic) {
    var builder = new StreamsBuilder();
    builder.stream(topic, Consumed.with(Serdes.ByteArray(), Serdes.ByteArray())).foreach((key, value) -> STREAMED.incrementAndGet());
    var settings = Map.of(
        "bootstrap.servers", servers, "application.id", topic + "-streams", "group.protocol", "streams",
        "state.dir", stateDirectory, "commit.interval.ms", "100");
    new KafkaStreams(builder.build(), new StreamsConfig(settings)).start();
  }
}
