package pollux.rocketmq.replication;

/** Tells whether this broker is the master or a slave. It is neither after its start, and while its role changes. */
interface Role extends Mastership {
  /** Null while this broker is no slave. */
  Following following();
}
