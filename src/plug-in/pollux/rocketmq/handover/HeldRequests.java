package pollux.rocketmq.handover;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import pollux.rocketmq.support.BrokerLog;

/** The requests that wait for a change of role, or for their turn to be forwarded. One thread releases them, in their order. */
final class HeldRequests {
  /** As many as RocketMQ lets wait for its send threads by default. */
  private static final int MOST_REQUESTS = 10_000;
  private static final long LOOK_EVERY_MS = 2;

  /** Passes a request on, or returns false if it has to wait further. */
  private final Predicate<ClientRequest> release;
  private final BlockingQueue<ClientRequest> arrived = new LinkedBlockingQueue<>();
  private final Semaphore room = new Semaphore(MOST_REQUESTS);
  private final Thread thread = new Thread(this::run, "pollux-held-requests");

  HeldRequests(Predicate<ClientRequest> release) {
    this.release = release;
  }

  void start() {
    thread.setDaemon(true);
    thread.start();
  }

  void stop() {
    thread.interrupt();
  }

  /** Returns false if too many requests wait. */
  boolean add(ClientRequest request) {
    return room.tryAcquire() && arrived.add(request);
  }

  private void run() {
    List<ClientRequest> waiting = new ArrayList<>();
    try {
      while (true) {
        ClientRequest next = waiting.isEmpty() ? arrived.take() : arrived.poll(LOOK_EVERY_MS, TimeUnit.MILLISECONDS);
        if (next != null) waiting.add(next);
        arrived.drainTo(waiting);
        waiting.removeIf(this::isReleased);
      }
    } catch (InterruptedException stopped) {
      // The broker stops, and has closed its clients' connections.
    }
  }

  private boolean isReleased(ClientRequest request) {
    try {
      if (!release.test(request)) return false;
    } catch (Throwable failure) {
      // Without this thread, no held request would ever be answered.
      BrokerLog.LOG.error("pollux: a held request has failed, and gets no answer.", failure);
    }
    room.release();
    return true;
  }
}
