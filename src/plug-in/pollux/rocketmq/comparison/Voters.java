package pollux.rocketmq.comparison;

import java.util.Set;

/** Says whose answers a {@link Vote} needs. */
interface Voters {
  /** The slaves that may have a copy of this offset of the log. */
  Set<Long> about(long logOffset);
}
