package pollux.rocketmq.transfer;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import org.apache.rocketmq.store.ha.HAConnectionState;
import org.apache.rocketmq.store.ha.autoswitch.AutoSwitchHAClient;
import org.apache.rocketmq.store.ha.autoswitch.AutoSwitchHAService;
import org.apache.rocketmq.store.ha.autoswitch.EpochFileCache;
import pollux.rocketmq.release.PrivateFields;
import pollux.rocketmq.store.BrokerStore;
import pollux.rocketmq.support.Clock;
import pollux.rocketmq.support.OwnMethod;

/**
 * RocketMQ's replication client, which also keeps and erases what it truncates, stays disconnected while the disk is full, and
 * repairs the store between two connections. Only its thread changes a slave's log, and a change of role waits for that thread.
 */
public final class GuardedHAClient extends AutoSwitchHAClient {
  /** A connection that ends within this time after its handshake is opened again after the short pause, and not after 5 s. */
  private static final long YOUNG_CONNECTION_MS = 2_000;
  private static final long SHORT_PAUSE_MS = 100;
  /** A master closes the connection of a new slave before the handshake, until its next poll of the nodes has named that slave. */
  private static final long REFUSED_PAUSE_MS = 500;

  public interface Repair {
    void run() throws Exception;
  }

  private final BrokerStore store;
  private final EpochFileCache epochFile;
  private final BooleanSupplier hasLeft;
  private final AtomicReference<Runnable> dueRepair = new AtomicReference<>();
  private volatile long handshakes;
  private volatile boolean mayFillEmptyLog;
  private long youngUntilMs = Long.MIN_VALUE;

  public GuardedHAClient(AutoSwitchHAService service, EpochFileCache epochFile, Long brokerId, BrokerStore store, BooleanSupplier hasLeft)
      throws IOException {
    super(service, service.getDefaultMessageStore(), epochFile, brokerId);
    this.store = store;
    this.epochFile = epochFile;
    this.hasLeft = hasLeft;
  }

  /** Tells one connection from the next. It is negative while the slave does not replicate. */
  @OwnMethod
  public long connectionNumber() {
    return getCurrentState() == HAConnectionState.TRANSFER ? handshakes : -1;
  }

  /**
   * Asks the client's thread to close its connection. A handshake that ends at this moment can undo the request, so the
   * caller repeats it.
   */
  @OwnMethod
  public void disconnect() {
    if (getCurrentState() == HAConnectionState.TRANSFER) changeCurrentState(HAConnectionState.READY);
    wakeup();
    PrivateFields.selectorOf(this).wakeup();
  }

  /** The repair runs before the next connection, in place of any repair that has not begun. */
  @OwnMethod
  public CompletableFuture<Void> schedule(Repair repair) {
    CompletableFuture<Void> done = new CompletableFuture<>();
    dueRepair.set(() -> {
      try {
        repair.run();
        done.complete(null);
      } catch (Throwable failure) {
        done.completeExceptionally(failure);
      }
    });
    return done;
  }

  /** For a repair. */
  @OwnMethod
  public void truncate(long recordStart) throws IOException {
    store.tail.truncate(recordStart);
    epochFile.truncateSuffixByOffset(recordStart);
  }

  /** A slave with an empty log does not connect before {@code FirstTopics} has ended. */
  @OwnMethod
  public boolean awaitsTopics() {
    return !mayFillEmptyLog && store.log.end() == 0;
  }

  @OwnMethod
  public void stopAwaitingTopics() {
    boolean wasWaiting = awaitsTopics();
    mayFillEmptyLog = true;
    if (wasWaiting) wakeup();
  }

  @Override
  public boolean connectMaster() throws IOException {
    closeMaster();
    if (hasLeft.getAsBoolean()) return false;
    finishTruncation();
    // Up to 5.3.1, a slave confirms messages whose write has failed.
    if (store.isUnwritable()) return false;
    Runnable repair = dueRepair.getAndSet(null);
    if (repair != null) repair.run();
    store.tail.removeInvalidTail();
    epochFile.truncateSuffixByOffset(store.log.end());
    store.tail.beginHandshake();
    return !isStopped() && !awaitsTopics() && super.connectMaster();
  }

  /**
   * RocketMQ repeats its handshake if the master's answer arrives in two packets, and then closes the connection because of
   * the second answer. A master that needs this slave takes no writes in the meantime.
   */
  @Override
  public void closeMasterAndWait() {
    boolean isYoung = Clock.monotonicMs() < youngUntilMs;
    if (!isYoung && getCurrentState() != HAConnectionState.HANDSHAKE) {
      super.closeMasterAndWait();
      return;
    }
    closeMaster();
    waitForRunning(isYoung ? SHORT_PAUSE_MS : REFUSED_PAUSE_MS);
  }

  /** A stopping client can miss its wake-up, and the broker's promotion would wait 5 s for it. */
  @Override
  protected void waitForRunning(long ms) {
    if (!isStopped()) super.waitForRunning(ms);
  }

  /** The handshake changes to TRANSFER after it has truncated the log, and before it reports the log's end. */
  @Override
  public void changeCurrentState(HAConnectionState state) {
    if (state == HAConnectionState.TRANSFER) {
      try {
        finishTruncation();
      } catch (IOException failure) {
        throw new UncheckedIOException(failure);
      }
      handshakes++;
      youngUntilMs = Clock.monotonicMs() + YOUNG_CONNECTION_MS;
      // A slave whose log has not grown would first report its offset a second later, and only then could it join.
      PrivateFields.setLastReportTime(this, 0);
    }
    super.changeCurrentState(state);
    // A promotion waits for the client's thread, which waits up to a second for the data of a silent master.
    if (state == HAConnectionState.SHUTDOWN) PrivateFields.selectorOf(this).wakeup();
  }

  /** A handshake can fail after it has truncated the log, so this also runs before the next connection, and before a promotion. */
  @OwnMethod
  public void finishTruncation() throws IOException {
    store.tail.endHandshake();
  }
}
