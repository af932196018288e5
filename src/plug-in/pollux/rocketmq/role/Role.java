package pollux.rocketmq.role;

import pollux.rocketmq.membership.Mastership;

/** Tells whether this broker is the master or a slave. It is neither after its start, and while its role changes. */
public interface Role extends Mastership {
  /** The field by which a broker tells the nodes that {@link #isStopping} holds. */
  String STOPPING = "polluxStopping";

  /** Null while this broker is no slave. */
  Following following();

  /** Whether the broker has begun an orderly stop. The nodes then do not elect it, and replace it if it is the master. */
  boolean isStopping();
}
