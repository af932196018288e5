package pollux.rocketmq.membership;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import org.apache.rocketmq.store.CommitLog.GroupCommitRequest;
import org.apache.rocketmq.store.PutMessageStatus;
import org.junit.jupiter.api.Test;

class WaitingSendsTest {
  @Test
  void onlyAConfirmedSendGetsSendOk() {
    WaitingSends sends = new WaitingSends();
    GroupCommitRequest confirmed = new GroupCommitRequest(10, 3_600_000);
    GroupCommitRequest timedOut = new GroupCommitRequest(20, 0);
    GroupCommitRequest waiting = new GroupCommitRequest(30, 3_600_000);
    sends.add(waiting);
    sends.add(timedOut);
    sends.add(confirmed);
    sends.answer(19);
    assertEquals(PutMessageStatus.PUT_OK, confirmed.future().getNow(null));
    assertEquals(PutMessageStatus.FLUSH_SLAVE_TIMEOUT, timedOut.future().getNow(null));
    assertNull(waiting.future().getNow(null));
    sends.end();
    sends.answer(19);
    assertEquals(PutMessageStatus.FLUSH_SLAVE_TIMEOUT, waiting.future().getNow(null));
  }
}
