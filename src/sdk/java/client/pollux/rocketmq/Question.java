package pollux.rocketmq;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Objects;
import java.util.StringJoiner;
import org.apache.rocketmq.common.message.MessageQueue;

/** Queues of one topic, and the members with this library among whom the tier is to assign them. Both are sorted. */
final class Question {
  final List<MessageQueue> queues;
  final List<String> members;

  Question(List<MessageQueue> queues, List<String> members) {
    this.queues = queues;
    this.members = members;
  }

  /** Encodes the request's body in the form that src/rocketmq/listener/commands/assignment.ts describes. */
  byte[] body() {
    StringJoiner lines = new StringJoiner("\n");
    for (MessageQueue queue : queues) lines.add("q " + queue.getQueueId() + " " + queue.getBrokerName());
    for (String member : members) lines.add("m " + member);
    return lines.toString().getBytes(StandardCharsets.UTF_8);
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof Question && queues.equals(((Question) other).queues) && members.equals(((Question) other).members);
  }

  @Override
  public int hashCode() {
    return Objects.hash(queues, members);
  }
}
