package pollux.rocketmq.redelivery;

import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.store.PutMessageResult;
import org.apache.rocketmq.store.hook.PutMessageHook;
import pollux.rocketmq.release.ServiceThreads;
import pollux.rocketmq.sends.WriteGate;

/**
 * Ends the check of open transactions on a broker that has stepped down. The new master checks them instead.
 *
 * <p>The check stores each open transaction again, and retries a refusal for 60 s. The broker follows its new master
 * only after the check has ended.
 */
public final class TransactionCheckAbort implements PutMessageHook {
  /** This is an Error, because the check retries after an Exception. It catches and logs an Error, and then returns. */
  private static final class SteppedDown extends Error {
    SteppedDown() {
      super("pollux has ended this check of transactions, because the broker is no longer the master.", null, false, false);
    }
  }

  private final WriteGate gate;

  public TransactionCheckAbort(WriteGate gate) {
    this.gate = gate;
  }

  @Override
  public String hookName() {
    return "polluxTransactionCheckAbort";
  }

  @Override
  public PutMessageResult executeBeforePutMessage(MessageExt message) {
    if (!gate.isOpen() && ServiceThreads.isCheckThread()) throw new SteppedDown();
    return null;
  }
}
