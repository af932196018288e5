package pollux.rocketmq.membership;

/** Tells whether this broker is the master. The answer can change at any time, so a caller reads it once for each decision. */
public interface Mastership {
  /** Null while this broker is not the master. */
  MasterEpoch masterEpoch();
}
