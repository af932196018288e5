import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;

/**
 * A consumer to copy. It extends the lease while a handler runs, gives a failed message back, and finishes its message before the
 * JVM ends. It handles one message at a time, so run several for more throughput.
 *
 * <p>It needs Java 17 and jackson-databind. GATEWAY is the gateway's URL, and POLLUX_TOKEN a client's token.
 */
public class Example {
  private static final String TOPIC = "/v1/topics/orders";
  private static final String GROUP = TOPIC + "/consumer-groups/billing";
  /** If this process dies, its message is delivered again after this time. */
  private static final long LEASE_MS = 6_000;
  /** A shutdown waits for a running `receive`, because the gateway may already have leased a message to it. */
  private static final long WAIT_MS = 2_000;
  private static final long RETRY_MS = 1_000;
  private static final int ATTEMPTS_TO_SETTLE = 5;
  private static final Duration TIMEOUT = Duration.ofSeconds(15);

  private final ObjectMapper json = new ObjectMapper();
  private final HttpClient http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).connectTimeout(TIMEOUT).build();
  private final ScheduledExecutorService leases = Executors.newSingleThreadScheduledExecutor();
  private volatile boolean isStopping;

  /** The gateway has refused a request for a reason that a retry does not remove, such as an expired lease or a wrong token. */
  private static final class Refused extends RuntimeException {
    Refused(String answer) {
      super(answer);
    }
  }

  public static void main(String[] unused) throws Exception {
    Example example = new Example();
    example.post(TOPIC + "/messages", Map.of("body", "hello from Java", "key", "customer-7"));
    Thread consumer = new Thread(example::consume, "consumer");
    Runtime.getRuntime().addShutdownHook(new Thread(() -> example.stop(consumer)));
    consumer.start();
  }

  /** Put your own work here. A message can arrive twice, so drop an id that you have handled, unless it has `isResent`. */
  private void handle(JsonNode message) throws Exception {
    String body = message.path("body").asText();
    System.out.println("handling " + body + ", attempt " + message.path("attempt"));
    if (body.equals("slow")) Thread.sleep(2 * LEASE_MS);
    if (body.isEmpty()) throw new IllegalArgumentException("an order needs a body");
  }

  private void consume() {
    try {
      while (!isStopping) receiveAndHandle();
    } catch (InterruptedException interrupted) {
      Thread.currentThread().interrupt();
    } finally {
      leases.shutdownNow();
    }
  }

  private void receiveAndHandle() throws InterruptedException {
    try {
      JsonNode answer = post(GROUP + "/receive", Map.of("max", 1, "waitMs", WAIT_MS, "leaseMs", LEASE_MS));
      for (JsonNode message : answer.path("messages")) handleUnderLease(message);
    } catch (IOException passing) {
      System.err.println("no message was received: " + passing);
      Thread.sleep(RETRY_MS);
    }
  }

  private void handleUnderLease(JsonNode message) throws InterruptedException {
    List<String> receipts = List.of(message.path("receipt").asText());
    long periodMs = LEASE_MS / 3;
    ScheduledFuture<?> extending = leases.scheduleWithFixedDelay(() -> extend(receipts), periodMs, periodMs, TimeUnit.MILLISECONDS);
    try {
      handle(message);
    } catch (Exception failure) {
      // The consumer group's settings decide whether the message is retried, or becomes a dead letter.
      String reason = failure.toString();
      settle("/give-back", Map.of("receipts", receipts, "reason", reason.substring(0, Math.min(reason.length(), 1_000))));
      return;
    } finally {
      extending.cancel(false);
    }
    settle("/acknowledge", Map.of("receipts", receipts));
  }

  private void extend(List<String> receipts) {
    try {
      post(GROUP + "/extend", Map.of("receipts", receipts, "leaseMs", LEASE_MS));
    } catch (IOException | Refused failure) {
      System.err.println("the lease was not extended: " + failure);
    } catch (InterruptedException interrupted) {
      Thread.currentThread().interrupt();
    }
  }

  /** If this fails, nothing is lost: the lease expires, and the message is delivered again. */
  private void settle(String operation, Map<String, Object> request) throws InterruptedException {
    for (int attempt = 1; attempt <= ATTEMPTS_TO_SETTLE; attempt++) {
      try {
        post(GROUP + operation, request);
        return;
      } catch (Refused refusal) {
        System.err.println("the message will come again: " + refusal.getMessage());
        return;
      } catch (IOException passing) {
        System.err.println(operation + " has failed: " + passing);
        Thread.sleep(RETRY_MS);
      }
    }
  }

  private void stop(Thread consumer) {
    isStopping = true;
    try {
      consumer.join();
    } catch (InterruptedException interrupted) {
      Thread.currentThread().interrupt();
    }
  }

  /** Throws IOException if a retry may succeed. */
  private JsonNode post(String path, Map<String, Object> body) throws IOException, InterruptedException {
    HttpRequest request = HttpRequest.newBuilder(URI.create(System.getenv("GATEWAY") + path))
        .header("Authorization", "Bearer " + System.getenv("POLLUX_TOKEN"))
        .timeout(TIMEOUT)
        .POST(HttpRequest.BodyPublishers.ofByteArray(json.writeValueAsBytes(body)))
        .build();
    HttpResponse<String> response = http.send(request, HttpResponse.BodyHandlers.ofString());
    int status = response.statusCode();
    if (status == 429 || status >= 500) throw new IOException(status + " " + response.body());
    if (status != 200) throw new Refused(status + " " + response.body());
    return json.readTree(response.body());
  }
}
