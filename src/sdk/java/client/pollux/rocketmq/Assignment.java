package pollux.rocketmq;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.rocketmq.common.message.MessageQueue;

/** One answer of the tier: the owner of each queue, and who is paused. Every member has the whole answer. */
final class Assignment {
  final Question question;
  final String text;
  private final Map<MessageQueue, String> owners = new HashMap<>();
  private final Set<String> paused = new HashSet<>();

  /**
   * Parses the tier's answer. Throws a RuntimeException if the body does not fit the queues and members that were asked
   * about.
   */
  Assignment(Question question, byte[] body) {
    this.question = question;
    text = new String(body, StandardCharsets.UTF_8);
    String[] lines = text.split("\n", -1);
    String[] positions = lines[0].split(",");
    for (int at = 0; at < question.queues.size(); at += 1) {
      int position = Integer.parseInt(positions[at]);
      if (position >= 0) owners.put(question.queues.get(at), question.members.get(position));
    }
    for (String position : lines[1].split(",")) {
      if (!position.isEmpty()) paused.add(question.members.get(Integer.parseInt(position)));
    }
  }

  /**
   * The queues of one member. Members or queues may have changed while the tier is unreachable. Each member then
   * keeps its queues, and ownerless queues go round robin to the members that this answer knows, so all of them
   * compute the same result. Returns null for a member that the answer does not know. That member uses its former
   * strategy, so its queues may have two readers.
   */
  List<MessageQueue> queuesOf(String self, Question now) {
    if (!question.members.contains(self)) return null;
    List<String> active = new ArrayList<>(question.members);
    active.retainAll(new HashSet<>(now.members));
    active.removeAll(paused);
    Set<String> present = new HashSet<>(active);
    List<MessageQueue> own = new ArrayList<>();
    int turn = 0;
    for (MessageQueue queue : now.queues) {
      String owner = owners.get(queue);
      if (!present.contains(owner) && !active.isEmpty()) owner = active.get(turn++ % active.size());
      if (self.equals(owner)) own.add(queue);
    }
    return own;
  }
}
