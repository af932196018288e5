package pollux.rocketmq.handover;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RunnableFuture;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.broker.latency.BrokerFastFailure;
import org.apache.rocketmq.common.future.FutureTaskExt;
import org.apache.rocketmq.remoting.netty.RequestTask;
import org.junit.jupiter.api.Test;

class PatientThreadsTest {
  /** How much later than its arrival RocketMQ begins to count a waiting request's time. */
  private static long graceMs(boolean isRoleChanging) {
    BlockingQueue<Runnable> waiting = new LinkedBlockingQueue<>();
    ExecutorService busy = new ThreadPoolExecutor(1, 1, 0, TimeUnit.SECONDS, waiting) {
      @Override
      protected <T> RunnableFuture<T> newTaskFor(Runnable task, T result) {
        return new FutureTaskExt<>(task, result);
      }
    };
    busy.submit(() -> new CountDownLatch(1).await(1, TimeUnit.MINUTES));
    RequestTask send = new RequestTask(() -> {}, null, null);
    new PatientThreads(busy, () -> isRoleChanging).submit(send);
    long countedFromMs = BrokerFastFailure.castRunnable(waiting.peek()).getCreateTimestamp();
    busy.shutdownNow();
    return countedFromMs - send.getCreateTimestamp();
  }

  @Test
  void aRequestMayWaitLongerOnlyWhileTheRoleChanges() {
    assertEquals(Routing.LONGEST_HOLD_MS, graceMs(true));
    assertEquals(0, graceMs(false));
  }
}
