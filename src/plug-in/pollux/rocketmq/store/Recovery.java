package pollux.rocketmq.store;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import org.apache.rocketmq.store.CommitLogDispatcher;
import org.apache.rocketmq.store.DefaultMessageStore;
import org.apache.rocketmq.store.DispatchRequest;

/**
 * Keeps unconfirmed messages out of the consume queues while a starting broker loads its store, and adds the one confirmed message
 * that RocketMQ skips. For that time it takes the place of the store's dispatchers.
 *
 * <p>From 5.3.2 on, a broker that was stopped in order dispatches all messages after its queues' newest entry as it loads, confirmed or
 * not, but skips the first of them. That message's queue then stays one entry short. As a master, the broker gives its next message an
 * index that the slaves already have, so the slaves never add that message to their queue.
 */
public final class Recovery implements CommitLogDispatcher {
  private final DefaultMessageStore store;
  private final ConsumeQueues queues;
  private final LogReader log;
  private final List<CommitLogDispatcher> dispatchers;
  /** The true confirm offset, if {@link StoredConfirmOffset} has raised the stored one. */
  private final OptionalLong heldOffset;
  private boolean hasLoadDispatched;

  /**
   * Called after the plug-in has added its dispatchers, and before the load. The broker later puts one more dispatcher in front of this
   * one, which only computes the bit maps of its filters.
   */
  public Recovery(DefaultMessageStore store, ConsumeQueues queues) throws IOException {
    this.store = store;
    this.queues = queues;
    log = LogReader.duringLoad(store);
    heldOffset = StoredConfirmOffset.prepareLoad(store.getMessageStoreConfig());
    dispatchers = new ArrayList<>(store.getDispatcherList());
    store.getDispatcherList().clear();
    store.getDispatcherList().add(this);
  }

  @Override
  public void dispatch(DispatchRequest message) {
    if (!hasLoadDispatched) dispatchSkippedMessage(message.getCommitLogOffset());
    hasLoadDispatched = true;
    dispatchIfConfirmed(message);
  }

  /** Called once the store is loaded, and before it starts. Its dispatcher then begins at the confirm offset. */
  public void end() throws IOException {
    if (!hasLoadDispatched) dispatchSkippedMessage(log.end());
    List<CommitLogDispatcher> list = store.getDispatcherList();
    int position = list.indexOf(this);
    list.remove(position);
    list.addAll(position, dispatchers);
    if (heldOffset.isPresent()) StoredConfirmOffset.restore(store, heldOffset.getAsLong());
  }

  /**
   * Dispatches the message that follows the queues' newest entry, if it is the only one before the offset at which the load has begun
   * to dispatch. A longer gap has another cause, such as a deleted topic, whose messages have to stay out of the queues.
   */
  private void dispatchSkippedMessage(long resumedAt) {
    DispatchRequest skipped = log.messageAt(queues.endInLogAtLoad());
    if (skipped == null) return;
    long end = skipped.getCommitLogOffset() + skipped.getMsgSize();
    boolean isFollowedByPadding = log.endOfRecordAt(end) == resumedAt && log.messageAt(end) == null;
    if (end == resumedAt || isFollowedByPadding) dispatchIfConfirmed(skipped);
  }

  private void dispatchIfConfirmed(DispatchRequest message) {
    if (message.getCommitLogOffset() + message.getMsgSize() > heldOffset.orElseGet(store::getConfirmOffset)) return;
    for (CommitLogDispatcher dispatcher : dispatchers) dispatcher.dispatch(message);
  }
}
