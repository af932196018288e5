package pollux.rocketmq.progress;

import java.util.HashMap;
import java.util.Map;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.transaction.TransactionalMessageService;
import org.apache.rocketmq.broker.transaction.queue.MessageQueueOpContext;
import org.apache.rocketmq.broker.transaction.queue.TransactionalMessageServiceImpl;

/** A master's notes of which transactions are finished. RocketMQ keeps them in memory for up to 3 s before it stores them. */
public final class FinishedTransactions {
  /** A batch has about 4 KB, and RocketMQ stores a full one by itself. */
  private static final int MOST_BATCHES = 8;

  private FinishedTransactions() {}

  /** Without these notes, a successor would ask the producers again, and deliver each committed message a second time. */
  public static void store(BrokerController broker) {
    for (int batch = 0; batch < MOST_BATCHES && makeDue(broker); batch++) {
      ((TransactionalMessageServiceImpl) broker.getTransactionalMessageService()).batchSendOpMessage();
    }
  }

  /** The notes must not outlive the master's epoch, because their commits may be truncated. */
  public static void forget(BrokerController broker) {
    notesOf(broker).clear();
  }

  /** Returns whether any note waits. */
  private static boolean makeDue(BrokerController broker) {
    boolean waits = false;
    for (MessageQueueOpContext queue : notesOf(broker).values()) {
      if (queue.getContextQueue().isEmpty()) continue;
      queue.setLastWriteTimestamp(0);
      waits = true;
    }
    return waits;
  }

  private static Map<Integer, MessageQueueOpContext> notesOf(BrokerController broker) {
    TransactionalMessageService service = broker.getTransactionalMessageService();
    return service instanceof TransactionalMessageServiceImpl ? ((TransactionalMessageServiceImpl) service).getDeleteContext() : new HashMap<>();
  }
}
