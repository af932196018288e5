package pollux.rocketmq.timers;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.function.Consumer;
import org.apache.rocketmq.common.message.MessageAccessor;
import org.apache.rocketmq.common.message.MessageConst;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.store.timer.TimerMessageStore;
import org.junit.jupiter.api.Test;

class LongTimersTest {
  private static MessageExt timerAt(long logOffset) {
    MessageExt timer = new MessageExt();
    timer.setTopic(TimerMessageStore.TIMER_TOPIC);
    timer.setCommitLogOffset(logOffset);
    timer.setBody(new byte[] {1});
    MessageAccessor.putProperty(timer, MessageConst.PROPERTY_UNIQ_CLIENT_MESSAGE_ID_KEYIDX, "id");
    MessageAccessor.putProperty(timer, MessageConst.PROPERTY_REAL_TOPIC, "orders");
    MessageAccessor.putProperty(timer, TimerMessageStore.TIMER_OUT_MS, "9000");
    return timer;
  }

  private static boolean isCopyAfter(Consumer<MessageExt> change) {
    MessageExt candidate = timerAt(200);
    change.accept(candidate);
    return LongTimers.isLaterCopy(candidate, timerAt(100));
  }

  private static boolean isCopyWith(String property) {
    return isCopyAfter(candidate -> MessageAccessor.putProperty(candidate, property, "1"));
  }

  @Test
  void aRolledTimerIsACopy() {
    assertTrue(isCopyWith(TimerMessageStore.TIMER_ROLL_TIMES));
  }

  @Test
  void neitherTheTimerItselfNorAnEarlierCopyCounts() {
    assertFalse(isCopyAfter(candidate -> candidate.setCommitLogOffset(100)));
    assertFalse(isCopyAfter(candidate -> candidate.setCommitLogOffset(0)));
  }

  @Test
  void anotherMessageWithTheSameIdIsNoCopy() {
    assertFalse(isCopyAfter(candidate -> candidate.setBody(new byte[] {2})));
    assertFalse(isCopyAfter(candidate -> candidate.setTopic("orders")));
    assertFalse(isCopyWith(MessageConst.PROPERTY_REAL_TOPIC));
    assertFalse(isCopyWith(TimerMessageStore.TIMER_OUT_MS));
    assertFalse(isCopyWith(TimerMessageStore.TIMER_DELETE_UNIQUE_KEY));
  }
}
