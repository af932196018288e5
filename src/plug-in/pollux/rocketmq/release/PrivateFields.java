package pollux.rocketmq.release;

import com.github.benmanes.caffeine.cache.Cache;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.nio.channels.Selector;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.controller.ReplicasManager;
import org.apache.rocketmq.broker.failover.EscapeBridge;
import org.apache.rocketmq.broker.longpolling.NotifyMessageArrivingListener;
import org.apache.rocketmq.broker.longpolling.PopLongPollingService;
import org.apache.rocketmq.broker.longpolling.PopRequest;
import org.apache.rocketmq.broker.longpolling.PullRequestHoldService;
import org.apache.rocketmq.broker.offset.ConsumerOffsetManager;
import org.apache.rocketmq.broker.processor.PopMessageProcessor;
import org.apache.rocketmq.broker.processor.PopReviveService;
import org.apache.rocketmq.common.ServiceThread;
import org.apache.rocketmq.store.DefaultMessageStore;
import org.apache.rocketmq.store.MessageStore;
import org.apache.rocketmq.store.ha.HAService;
import org.apache.rocketmq.store.ha.autoswitch.AutoSwitchHAClient;
import org.apache.rocketmq.store.ha.autoswitch.AutoSwitchHAService;
import org.apache.rocketmq.store.ha.autoswitch.EpochFileCache;
import org.apache.rocketmq.store.plugin.MessageStorePluginContext;
import org.apache.rocketmq.store.timer.TimerMessageStore;
import pollux.rocketmq.store.QueueName;

/** All access to private members of RocketMQ. A broker whose release lacks one of them does not start. */
public final class PrivateFields {
  private PrivateFields() {}

  /** A store plug-in is not given its broker, but the listener that it is given leads there. */
  public static BrokerController brokerOf(MessageStorePluginContext context) {
    Object listener = context.getMessageArrivingListener();
    Object holdService = read(NotifyMessageArrivingListener.class, "pullRequestHoldService", listener);
    return (BrokerController) read(PullRequestHoldService.class, "brokerController", holdService);
  }

  public static void setHaService(MessageStore store, AutoSwitchHAService service) {
    write(DefaultMessageStore.class, "haService", store, service);
  }

  /** The thread that builds the consume queues. Each truncation replaces it. */
  public static ServiceThread dispatcherOf(DefaultMessageStore store) {
    return (ServiceThread) read(DefaultMessageStore.class, "reputMessageService", store);
  }

  public static void setEpochFile(AutoSwitchHAService service, EpochFileCache epochs) {
    write(AutoSwitchHAService.class, "epochCache", service, epochs);
  }

  public static void setReplicasManager(BrokerController broker, ReplicasManager manager) {
    write(BrokerController.class, "replicasManager", broker, manager);
  }

  public static void setEscapeBridge(BrokerController broker, EscapeBridge bridge) {
    write(BrokerController.class, "escapeBridge", broker, bridge);
  }

  /** Some of these members are first used when the broker gets a role, or a consumer. */
  static void checkAll() {
    try {
      checkField(NotifyMessageArrivingListener.class, "pullRequestHoldService", PullRequestHoldService.class);
      checkField(PullRequestHoldService.class, "brokerController", BrokerController.class);
      checkField(DefaultMessageStore.class, "haService", HAService.class);
      checkField(DefaultMessageStore.class, "reputMessageService", ServiceThread.class);
      checkField(AutoSwitchHAService.class, "epochCache", EpochFileCache.class);
      checkField(AutoSwitchHAService.class, "haClient", AutoSwitchHAClient.class);
      checkField(BrokerController.class, "replicasManager", ReplicasManager.class);
      checkField(BrokerController.class, "escapeBridge", EscapeBridge.class);
      checkField(PopReviveService.class, "reviveOffset", long.class);
      checkField(ConsumerOffsetManager.class, "resetOffsetTable", Map.class);
      checkField(TimerMessageStore.class, "currQueueOffset", long.class);
      checkField(TimerMessageStore.class, "shouldStartTime", long.class);
      checkField(AutoSwitchHAClient.class, "selector", Selector.class);
      checkField(AutoSwitchHAClient.class, "lastWriteTimestamp", long.class);
      field(PopLongPollingService.class, "pollingMap");
      initOffsetMethod();
      removeOffsetsMethod();
    } catch (ReflectiveOperationException missing) {
      throw Requirements.unfitRelease("it lacks the private member " + missing.getMessage());
    }
  }

  private static void checkField(Class<?> owner, String name, Class<?> type) throws NoSuchFieldException {
    Field field = field(owner, name);
    boolean fits = type.isAssignableFrom(field.getType()) && !Modifier.isStatic(field.getModifiers());
    if (!fits) throw Requirements.unfitRelease(owner.getSimpleName() + "." + name + " has another type");
  }

  public static void setHaClient(AutoSwitchHAService service, AutoSwitchHAClient client) {
    write(AutoSwitchHAService.class, "haClient", service, client);
  }

  /** The selector in which a slave waits for its master's data. */
  public static Selector selectorOf(AutoSwitchHAClient client) {
    return (Selector) read(AutoSwitchHAClient.class, "selector", client);
  }

  /** The wall-clock time from which a slave counts until it has to report its offset again. */
  public static void setLastReportTime(AutoSwitchHAClient client, long timeMs) {
    write(AutoSwitchHAClient.class, "lastWriteTimestamp", client, timeMs);
  }

  /** The POP requests that wait for messages. Their table is a map in older releases, and one of Caffeine's caches in newer ones. */
  public static List<PopRequest> waitingPopsOf(PopMessageProcessor processor) {
    Object table = read(PopLongPollingService.class, "pollingMap", processor.getPopLongPollingService());
    Map<?, ?> byQueue = table instanceof Map ? (Map<?, ?>) table : ((Cache<?, ?>) table).asMap();
    return byQueue.values().stream().flatMap(pops -> ((Collection<?>) pops).stream()).map(PopRequest.class::cast).collect(Collectors.toList());
  }

  public static void setReviveOffset(PopReviveService service, long offset) {
    write(PopReviveService.class, "reviveOffset", service, offset);
  }

  /** The offset in the queue of timers from which the timer store reads on. */
  public static void setTimerQueueOffset(TimerMessageStore timers, long offset) {
    write(TimerMessageStore.class, "currQueueOffset", timers, offset);
  }

  /** The wall-clock time before which the timer store reads no slot of its wheel. */
  public static long dequeueStartTimeOf(TimerMessageStore timers) {
    return (Long) read(TimerMessageStore.class, "shouldStartTime", timers);
  }

  public static void setDequeueStartTime(TimerMessageStore timers, long timeMs) {
    write(TimerMessageStore.class, "shouldStartTime", timers, timeMs);
  }

  /** The resets of offsets that the broker applies at a consumer's next pull. */
  public static Map<?, ?> pendingResetsOf(ConsumerOffsetManager offsets) {
    return (Map<?, ?>) read(ConsumerOffsetManager.class, "resetOffsetTable", offsets);
  }

  /** Commits the offset at which a POP consumer's group begins in a queue, by the rule of this release. */
  public static void commitFirstPopOffset(PopMessageProcessor processor, QueueName queue, String group, int initMode)
      throws ReflectiveOperationException {
    initOffsetMethod().invoke(processor, queue.topic, group, queue.id, initMode, true);
  }

  private static Method initOffsetMethod() throws NoSuchMethodException {
    Method method =
        PopMessageProcessor.class.getDeclaredMethod("getInitOffset", String.class, String.class, int.class, int.class, boolean.class);
    method.setAccessible(true);
    return method;
  }

  /** Removes all offsets of one topic and group. A store in RocksDB keeps a row that is removed only from the table in memory. */
  public static void removeOffsets(ConsumerOffsetManager offsets, String subscription) {
    offsets.getOffsetTable().remove(subscription);
    try {
      removeOffsetsMethod().invoke(offsets, subscription);
    } catch (ReflectiveOperationException failure) {
      throw new IllegalStateException("the stored offsets of " + subscription + " cannot be removed", failure);
    }
  }

  private static Method removeOffsetsMethod() throws NoSuchMethodException {
    Method method = ConsumerOffsetManager.class.getDeclaredMethod("removeConsumerOffset", String.class);
    method.setAccessible(true);
    return method;
  }

  private static Object read(Class<?> owner, String name, Object instance) {
    try {
      return field(owner, name).get(instance);
    } catch (ReflectiveOperationException | IllegalArgumentException failure) {
      throw Requirements.unfitRelease(owner.getSimpleName() + "." + name + " cannot be read");
    }
  }

  private static void write(Class<?> owner, String name, Object instance, Object value) {
    try {
      field(owner, name).set(instance, value);
    } catch (ReflectiveOperationException | IllegalArgumentException failure) {
      throw Requirements.unfitRelease(owner.getSimpleName() + "." + name + " cannot be replaced");
    }
  }

  private static Field field(Class<?> owner, String name) throws NoSuchFieldException {
    Field field = owner.getDeclaredField(name);
    field.setAccessible(true);
    return field;
  }
}
