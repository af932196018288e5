package pollux.rocketmq.store;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import org.apache.rocketmq.store.CommitLogDispatcher;
import org.apache.rocketmq.store.DefaultMessageStore;
import org.apache.rocketmq.store.DispatchRequest;

/**
 * Keeps unconfirmed messages out of the consume queues while a starting broker loads its store. For that time it takes the place
 * of the store's dispatchers, and passes only confirmed messages on to them.
 *
 * <p>From 5.3.4 on, a broker that was stopped in order dispatches all its unconfirmed messages as it loads, except for the first.
 * If a later one is in the same queue, that queue stays one entry short. As a master, the broker then gives its next message an
 * index that the slaves already have, so the slaves never add that message to their queue.
 */
public final class Recovery implements CommitLogDispatcher {
  private final DefaultMessageStore store;
  private final List<CommitLogDispatcher> dispatchers;
  /** The true confirm offset, if {@link LongTopics} has raised the stored one. */
  private final OptionalLong heldOffset;

  /** Called after the plug-in has added its dispatchers, and before the load. The broker adds only that of its filters later, in front. */
  public Recovery(DefaultMessageStore store) throws IOException {
    this.store = store;
    heldOffset = LongTopics.raiseConfirmOffset(store.getMessageStoreConfig());
    dispatchers = new ArrayList<>(store.getDispatcherList());
    store.getDispatcherList().clear();
    store.getDispatcherList().add(this);
  }

  @Override
  public void dispatch(DispatchRequest message) {
    if (message.getCommitLogOffset() + message.getMsgSize() > heldOffset.orElseGet(store::getConfirmOffset)) return;
    for (CommitLogDispatcher dispatcher : dispatchers) dispatcher.dispatch(message);
  }

  /** Called once the store is loaded, and before it starts. Its dispatcher then begins at the confirm offset. */
  public void end() throws IOException {
    List<CommitLogDispatcher> list = store.getDispatcherList();
    int position = list.indexOf(this);
    list.remove(position);
    list.addAll(position, dispatchers);
    if (heldOffset.isPresent()) LongTopics.restoreConfirmOffset(store, heldOffset.getAsLong());
  }
}
