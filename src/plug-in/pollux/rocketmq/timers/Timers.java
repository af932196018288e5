package pollux.rocketmq.timers;

import java.nio.file.Paths;
import java.util.function.Predicate;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.store.timer.TimerMessageStore;
import pollux.rocketmq.membership.Mastership;
import pollux.rocketmq.store.BrokerStore;
import pollux.rocketmq.store.QueueName;

/**
 * Tells the broker's timer store of promotions and truncations. Only the timer messages are replicated. Each broker takes them
 * from its queue of timers, and files them in a wheel of its own. A slave then takes over two positions from its master: the
 * offset in that queue, and the read time, up to which the wheel's slots count as done.
 */
public final class Timers {
  private static final QueueName TIMER_QUEUE = new QueueName(TimerMessageStore.TIMER_TOPIC, 0);

  private final BrokerController broker;
  private final BrokerStore store;
  /** This field and the next two are null if the broker has no timer wheel. They are set before the broker starts its threads. */
  private TimerMessageStore timers;
  private TimerIntake intake;
  private MissedRolls missedRolls;

  public Timers(BrokerController broker, BrokerStore store) {
    this.broker = broker;
    this.store = store;
  }

  /**
   * Replaces three threads of the timer store, which has to be loaded and not yet started.
   *
   * @param wouldLose whether the log would not keep a message that the broker stores now
   */
  public void install(Mastership mastership, Predicate<MessageExt> wouldLose) {
    timers = broker.getTimerMessageStore();
    if (timers == null) return;
    TimerRecords records = new TimerRecords(timers.getTimerWheel(), timers.getTimerLog());
    TimerFiling filing = new TimerFiling(timers, mastership);
    intake = new TimerIntake(timers, filing, records);
    LongTimers longTimers = new LongTimers(broker.getMessageStore(), timers, wouldLose);
    SettledMark mark = new SettledMark(Paths.get(broker.getMessageStoreConfig().getStorePathRootDir()));
    missedRolls = new MissedRolls(timers, mastership, records, longTimers, mark);
    timers.setEnqueueGetService(intake);
    timers.setEnqueuePutService(filing);
    timers.setDequeueWarmService(missedRolls);
    // A crash of the host can have shortened the log too.
    noteTruncation();
    store.tail.afterTruncation(this::followTruncation);
  }

  /**
   * Called last in a promotion, right before RocketMQ changes the role. A master's timer store takes up new timers at once, but
   * delivers an overdue one only if it has been told to deliver. Otherwise it files that timer under a time that it has passed.
   */
  public void startDelivering() {
    if (timers == null) return;
    timers.syncLastReadTimeMs();
    missedRolls.makeUpFor();
    timers.setShouldRunningDequeue(true);
  }

  private void noteTruncation() {
    long logEnd = store.log.end();
    missedRolls.noteTruncation(logEnd);
    intake.noteTruncation(logEnd, store.queues.entriesOf(TIMER_QUEUE).endIndex());
  }

  private void followTruncation() {
    noteTruncation();
    intake.awaitTruncation();
  }
}
