package pollux.rocketmq.comparison;

import java.util.List;
import pollux.rocketmq.store.QueueOutline;

/** The consume queues in which a slave differs from its master. */
final class QueueDifferences {
  /** The master's outlines of those queues. */
  final List<QueueOutline> ofMaster;
  /** Null if the slave may rebuild them all. */
  final Obstacle obstacle;

  QueueDifferences(List<QueueOutline> ofMaster, Obstacle obstacle) {
    this.ofMaster = ofMaster;
    this.obstacle = obstacle;
  }
}
