package pollux.rocketmq.consumers;

import pollux.rocketmq.store.DeletedTopics.Deletion;
import pollux.rocketmq.store.QueueEntries;

/** What a master knows about one consumer group in one queue. */
interface GroupQueue {
  /** Names the topic, the group and the queue. */
  String key();

  /** Whether the group is an application's, whose committed offset says what it has finished. */
  boolean isOfApplication();

  /** Negative if the group has no offset in this queue. */
  long committedOffset();

  QueueEntries entries();

  /** Null if the topic has not been deleted. */
  Deletion lastDeletion();

  int epoch();

  /** Whether this master may lack messages that an earlier one has shown to consumers. */
  boolean isEpochUnclean();
}
