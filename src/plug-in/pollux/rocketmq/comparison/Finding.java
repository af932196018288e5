package pollux.rocketmq.comparison;

import java.util.Collections;
import java.util.List;
import pollux.rocketmq.store.QueueOutline;

/** The result of one comparison at a slave: what it reports, and what it does about that. */
final class Finding {
  enum Action {
    /** The copies are equal, so the slave may join. */
    JOIN,
    /** The slave's log is too short for a comparison that proves anything. */
    CATCH_UP,
    /** The slave lacks only the ends of queues whose messages have expired, which is no fault. */
    TAKE_OVER_ENDS,
    /** The slave reports a fault, and keeps its copy. */
    KEEP,
    /** The slave reports a fault, and copies the log again from {@link #offset} on. */
    TRUNCATE,
    /** The slave reports a fault, and rebuilds {@link #queues}. */
    REBUILD
  }

  final Action action;
  /** Where the log is truncated, or up to where the queues were outlined. */
  final long offset;
  /** The master's outlines of the queues to build. */
  final List<QueueOutline> queues;
  /** The next three fields are those of the {@link OwnFault}. The code is null if there is none. */
  final String faultCode;
  final long faultOffset;
  final String faultDetail;

  private Finding(Action action, long offset, List<QueueOutline> queues, String faultCode, long faultOffset, String faultDetail) {
    this.action = action;
    this.offset = offset;
    this.queues = queues;
    this.faultCode = faultCode;
    this.faultOffset = faultOffset;
    this.faultDetail = faultDetail;
  }

  static Finding withoutFault(Action action, long offset, List<QueueOutline> queues) {
    return new Finding(action, offset, queues, null, OwnFault.NO_OFFSET, null);
  }

  static Finding truncation(long offset, String code, long faultOffset, String detail) {
    return new Finding(Action.TRUNCATE, offset, Collections.emptyList(), code, faultOffset, detail);
  }

  static Finding rebuild(long outlinedAt, List<QueueOutline> queues, String code, String detail) {
    return new Finding(Action.REBUILD, outlinedAt, queues, code, OwnFault.NO_OFFSET, detail);
  }

  /** The same fault without its repair, unless the obstacle is null. */
  Finding unless(Obstacle obstacle) {
    if (obstacle == null) return this;
    String code = obstacle.disputesMaster ? OwnFault.MASTER_DISPUTED : faultCode;
    return new Finding(Action.KEEP, offset, Collections.emptyList(), code, faultOffset, faultDetail + ", and " + obstacle.clause);
  }
}
