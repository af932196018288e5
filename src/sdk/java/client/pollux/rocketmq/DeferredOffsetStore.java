package pollux.rocketmq;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.util.function.Supplier;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.store.LocalFileOffsetStore;
import org.apache.rocketmq.client.consumer.store.OffsetStore;
import org.apache.rocketmq.client.impl.factory.MQClientInstance;

/**
 * Delegates to an offset store that is chosen when the consumer starts.
 *
 * <p>A broadcasting consumer keeps its offsets in a folder named after its client id, and would not find them again
 * after the library has added its mark to the instance name. An application may set the message model after {@code
 * NearAllocation.install}, and {@code OffsetStore.load} is the first call that the library gets from a starting
 * consumer.
 */
final class DeferredOffsetStore implements InvocationHandler {
  private final Supplier<OffsetStore> choice;
  private volatile OffsetStore store;

  private DeferredOffsetStore(Supplier<OffsetStore> choice) {
    this.choice = choice;
  }

  /** Returns a dynamic proxy, because later releases of the client add methods to the interface. */
  static OffsetStore of(Supplier<OffsetStore> choice) {
    Class<?>[] types = {OffsetStore.class};
    return (OffsetStore) Proxy.newProxyInstance(OffsetStore.class.getClassLoader(), types, new DeferredOffsetStore(choice));
  }

  @Override
  public Object invoke(Object proxy, Method method, Object[] arguments) throws Throwable {
    if (method.getDeclaringClass() == Object.class) {
      return method.getName().equals("equals") ? proxy == arguments[0] : method.invoke(this, arguments);
    }
    if (method.getName().equals("load") && store == null) store = choice.get();
    if (store == null) throw new IllegalStateException("The consumer has no offsets before its start.");
    try {
      return method.invoke(store, arguments);
    } catch (InvocationTargetException failure) {
      throw failure.getCause();
    }
  }

  /** The store that the client would make for a broadcasting consumer whose instance name lacks the library's mark. */
  static OffsetStore inLocalFile(ClientConfig consumer, String group, String unmarkedName, String markedName) {
    // Release 0.2.0 of the library kept the offsets under the marked name. A consumer that has offsets there goes on with them.
    String markedId = clientIdOf(consumer, markedName);
    boolean hasMarkedFolder = Files.isDirectory(Paths.get(LocalFileOffsetStore.LOCAL_OFFSET_STORE_DIR, markedId, group));
    String clientId = hasMarkedFolder ? markedId : clientIdOf(consumer, unmarkedName);
    // The store needs a client instance only for its id. So this instance is never started, and its network selector is
    // closed at once.
    MQClientInstance idHolder = new MQClientInstance(new ClientConfig(), 0, clientId);
    idHolder.getMQClientAPIImpl().shutdown();
    return new LocalFileOffsetStore(idHolder, group);
  }

  private static String clientIdOf(ClientConfig consumer, String instanceName) {
    ClientConfig renamed = consumer.cloneClientConfig();
    renamed.setInstanceName(instanceName);
    return renamed.buildMQClientId();
  }
}
