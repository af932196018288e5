package pollux.rocketmq.redelivery;

import io.netty.channel.ChannelHandlerContext;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.common.message.MessageConst;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.sysflag.MessageSysFlag;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import pollux.rocketmq.requests.HeldAnswer;
import pollux.rocketmq.requests.Processors;

/**
 * Keeps a producer's rollback from ending another transaction. A producer rolls back a half message that was not
 * confirmed, and names it by its offsets. After a failover, the new master can have another half message at those offsets.
 *
 * <p>A refused rollback is harmless, because the broker later asks the producer about each open transaction.
 */
public final class RollbackCheck implements Processors.Interceptor {
  private final BrokerController broker;

  public RollbackCheck(BrokerController broker) {
    this.broker = broker;
  }

  public void install() {
    Processors.intercept(broker, this, RequestCode.END_TRANSACTION);
  }

  @Override
  public RemotingCommand intercept(ChannelHandlerContext connection, RemotingCommand request, Processors.Stock stock) throws Exception {
    boolean isRollback = Processors.numberOf(request, "commitOrRollback") == MessageSysFlag.TRANSACTION_ROLLBACK_TYPE;
    boolean answersCheck = Boolean.parseBoolean(Processors.fieldOf(request, "fromTransactionCheck"));
    if (isRollback && !answersCheck && namesAnotherMessage(request)) {
      return HeldAnswer.refusal("The message at that offset belongs to another transaction.");
    }
    return stock.processor.processRequest(connection, request);
  }

  private boolean namesAnotherMessage(RemotingCommand rollback) {
    MessageExt half = broker.getMessageStore().lookMessageByOffset(Processors.numberOf(rollback, "commitLogOffset"));
    String id = half == null ? null : half.getProperty(MessageConst.PROPERTY_UNIQ_CLIENT_MESSAGE_ID_KEYIDX);
    return id != null && !id.equals(Processors.fieldOf(rollback, "msgId"));
  }
}
