package pollux.rocketmq.role;

import java.util.AbstractSet;
import java.util.Iterator;
import org.apache.rocketmq.broker.controller.ReplicasManager;

/**
 * The answer that keeps the replicas manager from proposing a sync state set of its own: a live view of the set that
 * the manager has. A copy would not do. The manager's set can change before the manager compares the two, and it would
 * then propose the outdated members under the new epoch.
 */
final class UnchangedSet extends AbstractSet<Long> {
  private final ReplicasManager manager;

  UnchangedSet(ReplicasManager manager) {
    this.manager = manager;
  }

  @Override
  public Iterator<Long> iterator() {
    return manager.getSyncStateSet().getSyncStateSet().iterator();
  }

  @Override
  public int size() {
    return manager.getSyncStateSet().getSyncStateSet().size();
  }

  /** The manager adds the master's id, which the set has already. */
  @Override
  public boolean add(Long id) {
    return false;
  }
}
