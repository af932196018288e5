import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.rocketmq.common.message.Message;

/** A message of the soak carries its id, and tells the handlers how often to fail. Its body follows from its id. */
final class SoakMessages {
  /** More failures than any group allows, so the message becomes a dead letter. */
  static final int ALWAYS = 99;
  private static final int[] FAILURES = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 1, 2, 2, ALWAYS};
  private static final AtomicLong SERIAL = new AtomicLong();

  private SoakMessages() {}

  static int drawFailures(Random random) {
    return FAILURES[random.nextInt(FAILURES.length)];
  }

  static Message create(String topic, int bytes, int failures) {
    String id = String.format("%s%07d", Soak.SENDER, SERIAL.incrementAndGet());
    Message message = new Message(topic, bodyOf(id, bytes));
    message.putUserProperty("id", id);
    message.putUserProperty("failures", Integer.toString(failures));
    return message;
  }

  static String idOf(Message message) {
    return String.valueOf(message.getUserProperty("id"));
  }

  static int failuresOf(Message message) {
    return Integer.parseInt(message.getUserProperty("failures"));
  }

  static boolean isIntact(Message message) {
    byte[] body = message.getBody();
    return body != null && Arrays.equals(body, bodyOf(idOf(message), body.length));
  }

  private static byte[] bodyOf(String id, int bytes) {
    byte[] pattern = id.getBytes(StandardCharsets.US_ASCII);
    byte[] body = Arrays.copyOf(pattern, bytes);
    for (int filled = pattern.length; filled < bytes; filled *= 2) {
      System.arraycopy(body, 0, body, filled, Math.min(filled, bytes - filled));
    }
    return body;
  }
}
