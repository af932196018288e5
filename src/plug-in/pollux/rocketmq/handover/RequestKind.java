package pollux.rocketmq.handover;

import java.util.Arrays;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import pollux.rocketmq.sends.ClientSends;

/** The requests that a client sends to the broker which its route names as the master. No other request is forwarded. */
enum RequestKind {
  /** A master refuses these while it lacks members. */
  SEND(true, RequestCode.SEND_MESSAGE, RequestCode.SEND_MESSAGE_V2, RequestCode.SEND_BATCH_MESSAGE, ClientSends.RECALL_MESSAGE),
  OTHER_WRITE(true, RequestCode.END_TRANSACTION, RequestCode.CONSUMER_SEND_MSG_BACK, RequestCode.POP_MESSAGE, RequestCode.ACK_MESSAGE,
      RequestCode.BATCH_ACK_MESSAGE, RequestCode.CHANGE_MESSAGE_INVISIBLETIME),
  PULL(false, RequestCode.PULL_MESSAGE, RequestCode.LITE_PULL_MESSAGE),
  /** A slave accepts these too, but to no effect. */
  BOOKKEEPING(false, RequestCode.UPDATE_CONSUMER_OFFSET, RequestCode.LOCK_BATCH_MQ, RequestCode.UNLOCK_BATCH_MQ);

  final boolean writesToLog;
  final int[] codes;

  RequestKind(boolean writesToLog, int... codes) {
    this.writesToLog = writesToLog;
    this.codes = codes;
  }

  static boolean isForwardable(int code) {
    return Arrays.stream(values()).flatMapToInt(kind -> Arrays.stream(kind.codes)).anyMatch(known -> known == code);
  }
}
