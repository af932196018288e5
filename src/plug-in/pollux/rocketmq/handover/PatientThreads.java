package pollux.rocketmq.handover;

import com.google.common.util.concurrent.ForwardingExecutorService;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.function.BooleanSupplier;
import org.apache.rocketmq.remoting.netty.RequestTask;

/**
 * Lets requests wait longer for the broker's threads while the role changes. By default a broker refuses a send that has waited 200 ms.
 * But the held sends are released all at once, to a successor that may run its code for sends for the first time.
 */
final class PatientThreads extends ForwardingExecutorService {
  /** The broker's {@code BrokerFastFailure} judges a waiting request only by this time. */
  private static final class PatientTask extends RequestTask {
    private final RequestTask task;

    PatientTask(RequestTask task) {
      super(task, null, null);
      this.task = task;
    }

    @Override
    public long getCreateTimestamp() {
      return task.getCreateTimestamp() + Routing.LONGEST_HOLD_MS;
    }

    @Override
    public void returnResponse(int code, String remark) {
      task.returnResponse(code, remark);
    }
  }

  private final ExecutorService threads;
  private final BooleanSupplier isRoleChanging;

  PatientThreads(ExecutorService threads, BooleanSupplier isRoleChanging) {
    this.threads = threads;
    this.isRoleChanging = isRoleChanging;
  }

  @Override
  protected ExecutorService delegate() {
    return threads;
  }

  @Override
  public Future<?> submit(Runnable task) {
    return threads.submit(task instanceof RequestTask && isRoleChanging.getAsBoolean() ? new PatientTask((RequestTask) task) : task);
  }
}
