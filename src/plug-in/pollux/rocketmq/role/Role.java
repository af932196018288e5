package pollux.rocketmq.role;

import pollux.rocketmq.membership.Mastership;

/** Tells whether this broker is the master or a slave. It is neither after its start, and while its role changes. */
public interface Role extends Mastership {
  /** Null while this broker is no slave. */
  Following following();
}
