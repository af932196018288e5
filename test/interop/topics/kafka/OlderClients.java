import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.security.scram.ScramLoginModule;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.*;

/**
 * The producers and Kafka Streams of Kafka 3, logged in as the user `app`. It reads and answers lines as `KafkaWitness`
 * does.
 */
public class OlderClients {
  static final Map<String, KafkaProducer<String, String>> TRANSACTIONAL = new HashMap<>();
  static Map<String, Object> login;
  static KafkaStreams streams;
  static CompletableFuture<String> streamsFailure;

  public static void main(String[] arguments) throws Exception {
    login = Map.of(
        "bootstrap.servers", arguments[0], "security.protocol", "SASL_SSL",
        "ssl.truststore.type", "PEM", "ssl.truststore.location", arguments[1], "sasl.mechanism", "SCRAM-SHA-512",
        "sasl.jaas.config", ScramLoginModule.class.getName() + " required username=app password=\"" + arguments[2] + "\";");
    var lines = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = lines.readLine()) != null; ) {
      String[] words = line.split(" ");
      try {
        System.out.println(words[0] + " ok " + run(words[1], words[2], Arrays.copyOfRange(words, 3, words.length)));
      } catch (Exception error) {
        System.out.println(words[0] + " failed " + rootOf(error));
      }
    }
    System.exit(0);
  }

  static Throwable rootOf(Throwable error) {
    return error.getCause() == null ? error : rootOf(error.getCause());
  }

  static Properties settings(Map<String, Object> own) {
    var all = new Properties();
    all.putAll(login);
    all.putAll(own);
    return all;
  }

  static KafkaProducer<String, String> producer(Map<String, Object> own) {
    return new KafkaProducer<>(settings(own), new StringSerializer(), new StringSerializer());
  }

  static String run(String verb, String topic, String[] rest) throws Exception {
    switch (verb) {
      // Begins a transaction, and writes one record in it.
      case "begin" -> {
        if (!TRANSACTIONAL.containsKey(topic)) {
          TRANSACTIONAL.put(topic, producer(Map.of("transactional.id", topic)));
          TRANSACTIONAL.get(topic).initTransactions();
        }
        TRANSACTIONAL.get(topic).beginTransaction();
        TRANSACTIONAL.get(topic).send(new ProducerRecord<>(topic, rest[0])).get();
      }
      case "commit" -> TRANSACTIONAL.get(topic).commitTransaction();
      case "abort" -> TRANSACTIONAL.get(topic).abortTransaction();
      case "batch" -> {
        return sendBatch(topic, Integer.parseInt(rest[0]));
      }
      case "stream" -> startStreams(rest[0], topic, rest[1]);
      case "stream-failure" -> {
        return streamsFailure.get(90, TimeUnit.SECONDS);
      }
      case "stream-end" -> streams.close();
      default -> throw new IllegalArgumentException(verb);
    }
    return "";
  }

  /** Sends the smallest records that exist as one batch. Answers with their outcomes, and with how often the batch was split. */
  static String sendBatch(String topic, int count) throws Exception {
    try (var producer = producer(Map.of("linger.ms", 1_000, "delivery.timeout.ms", 40_000))) {
      var sends = new ArrayList<Future<RecordMetadata>>();
      for (int nth = 0; nth < count; nth++) sends.add(producer.send(new ProducerRecord<>(topic, null)));
      var outcomes = new TreeSet<String>();
      for (var send : sends) {
        try {
          send.get();
          outcomes.add("stored");
        } catch (ExecutionException refusal) {
          outcomes.add(rootOf(refusal).getClass().getSimpleName());
        }
      }
      var splits = producer.metrics().values().stream().filter(one -> one.metricName().name().equals("batch-split-total"));
      return outcomes + " splits " + splits.findAny().orElseThrow().metricValue();
    }
  }

  /**
   * Copies one topic to another. The exception handler only records the failure, and then shuts down as Kafka Streams
   * does by default.
   */
  static void startStreams(String from, String to, String guarantee) {
    var builder = new StreamsBuilder();
    builder.stream(from, Consumed.with(Serdes.String(), Serdes.String())).to(to);
    streams = new KafkaStreams(builder.build(), settings(Map.of(
        "application.id", from, "processing.guarantee", guarantee, "commit.interval.ms", 200,
        "session.timeout.ms", 10_000, "transaction.timeout.ms", 60_000, "state.dir", System.getProperty("user.home"))));
    streamsFailure = new CompletableFuture<>();
    streams.setUncaughtExceptionHandler((Throwable error) -> {
      streamsFailure.complete(rootOf(error).getClass().getSimpleName());
      return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
    });
    streams.start();
  }
}
