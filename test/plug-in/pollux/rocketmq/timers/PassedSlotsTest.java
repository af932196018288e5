package pollux.rocketmq.timers;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class PassedSlotsTest {
  private static final long SLOT_MS = 10;
  private static final long LOOK_BACK_MS = 50;

  private final List<Long> examined = new ArrayList<>();
  private final Set<Long> owingRolls = new HashSet<>();
  private PassedSlots slots = new PassedSlots(SLOT_MS, LOOK_BACK_MS, 0);

  private boolean isSettled(long slotMs) {
    examined.add(slotMs);
    return !owingRolls.contains(slotMs);
  }

  private void follow(long readTimeMs) {
    examined.clear();
    boolean hasMore = true;
    while (hasMore) hasMore = slots.examineNext(readTimeMs, this::isSettled);
  }

  @Test
  void aWheelWithoutAMarkIsExaminedFromTheLookBackUpToTheSlotThatIsReadNext() {
    follow(100);
    assertEquals(List.of(50L, 60L, 70L, 80L, 90L), examined);
  }

  @Test
  void noSlotIsExaminedTwiceWhenTheReadTimeGoesBack() {
    follow(100);
    follow(80);
    assertEquals(List.of(), examined);
    follow(110);
    assertEquals(List.of(100L), examined);
  }

  @Test
  void aPromotionReadsOnlyTheUnsettledSlots() {
    owingRolls.addAll(List.of(60L, 80L));
    follow(100);
    assertFalse(slots.examineAgain(this::isSettled));
    owingRolls.clear();
    examined.clear();
    assertTrue(slots.examineAgain(this::isSettled));
    assertEquals(List.of(60L, 80L), examined);
    assertEquals(100, slots.settledBeforeMs());
  }

  @Test
  void aRestartFindsTheUnsettledSlotsAgain() {
    owingRolls.add(80L);
    follow(100);
    slots = new PassedSlots(SLOT_MS, LOOK_BACK_MS, slots.settledBeforeMs());
    follow(100);
    assertEquals(List.of(80L, 90L), examined);
  }

  @Test
  void anUnsettledSlotIsDroppedOnceItIsOlderThanTheLookBack() {
    owingRolls.add(60L);
    follow(100);
    follow(110);
    assertEquals(60, slots.settledBeforeMs());
    follow(120);
    assertEquals(120, slots.settledBeforeMs());
  }

  @Test
  void settledSlotsAreExaminedAgainOnceTheyAreForgotten() {
    follow(100);
    slots.forgetAll();
    follow(100);
    assertEquals(5, examined.size());
  }
}
