package pollux.rocketmq.release;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.remoting.protocol.RemotingSerializable;

/**
 * A table in one of RocketMQ's two local providers of ACL 2.0. The jar is built against a release without ACL 2.0, so this class
 * uses reflection. It finds every method while the broker starts, as {@link Linkage} does for the other classes.
 *
 * <p>It calls the providers, which also clear their caches. RocketMQ's managers would merge new rights with the former ones.
 */
public final class LocalAclTable implements AclTable {
  private static final String AUTH = "org.apache.rocketmq.auth.";
  private static final String USER_PREFIX = "User:";

  /** The parts of RocketMQ's names in which the two tables differ. */
  private enum Kind {
    USERS("Authentication", "User"),
    RIGHTS("Authorization", "Acl");

    final String subject;
    final String row;
    final String javaPackage;

    Kind(String subject, String row) {
      this.subject = subject;
      this.row = row;
      javaPackage = AUTH + "a" + subject.substring(1);
    }
  }

  private final boolean isOfUsers;
  private final boolean isInUse;
  private final Object provider;
  /** The class of a row in RocketMQ's requests. */
  private final Class<?> wireType;
  private final Method toWire;
  private final Method fromWire;
  private final Method wireKey;
  private final Method subjectOf;
  private final Method list;
  private final Method get;
  private final Method put;
  private final Method delete;

  private LocalAclTable(Kind kind, Object provider, boolean isInUse) throws ReflectiveOperationException {
    this.provider = provider;
    this.isInUse = isInUse;
    isOfUsers = kind == Kind.USERS;
    Class<?> rowType = Class.forName(kind.javaPackage + ".model." + kind.row);
    Class<?> subjectType = Class.forName(AUTH + "authentication.model.Subject");
    Class<?> keyType = isOfUsers ? String.class : subjectType;
    Class<?> converter = Class.forName("org.apache.rocketmq.broker.auth.converter." + kind.row + "Converter");
    wireType = Class.forName("org.apache.rocketmq.remoting.protocol.body." + kind.row + "Info");
    toWire = converter.getMethod("convert" + kind.row, rowType);
    fromWire = converter.getMethod("convert" + kind.row, wireType);
    wireKey = wireType.getMethod(isOfUsers ? "getUsername" : "getSubject");
    subjectOf = subjectType.getMethod("of", String.class);
    Class<?> type = provider.getClass();
    list = isOfUsers ? type.getMethod("listUser", String.class) : type.getMethod("listAcl", String.class, String.class);
    get = type.getMethod("get" + kind.row, keyType);
    put = type.getMethod("update" + kind.row, rowType);
    delete = type.getMethod("delete" + kind.row, keyType);
  }

  /** Null unless the broker keeps its users in RocketMQ's local provider. */
  public static AclTable usersOf(BrokerController broker) {
    return find(broker, Kind.USERS);
  }

  /** Null unless the broker keeps its rights in RocketMQ's local provider. */
  public static AclTable rightsOf(BrokerController broker) {
    return find(broker, Kind.RIGHTS);
  }

  /** The user that a subject of rights names, such as {@code User:shop}. Null for any other text. */
  public static String userIn(String subject) {
    return subject != null && subject.startsWith(USER_PREFIX) ? subject.substring(USER_PREFIX.length()) : null;
  }

  /** Another provider may be a database that all brokers share, to which a slave must not write. */
  private static AclTable find(BrokerController broker, Kind kind) {
    if (!Requirements.hasSecondAcl()) return null;
    try {
      Object config = BrokerController.class.getMethod("getAuthConfig").invoke(broker);
      Class<?> factory = Class.forName(kind.javaPackage + ".factory." + kind.subject + "Factory");
      Class<?> local = Class.forName(kind.javaPackage + ".provider.Local" + kind.subject + "MetadataProvider");
      Object provider = factory.getMethod("getMetadataProvider", Class.forName(AUTH + "config.AuthConfig")).invoke(null, config);
      if (provider == null || provider.getClass() != local) return null;
      // The check of rights reads the users too.
      return new LocalAclTable(kind, provider, isEnabled(config, kind) || isEnabled(config, Kind.RIGHTS));
    } catch (ReflectiveOperationException missing) {
      throw Requirements.unfitRelease("its classes of ACL 2.0 have changed (" + missing + ")");
    }
  }

  private static boolean isEnabled(Object config, Kind kind) throws ReflectiveOperationException {
    return (Boolean) config.getClass().getMethod("is" + kind.subject + "Enabled").invoke(config);
  }

  @Override
  public boolean isInUse() {
    return isInUse;
  }

  @Override
  public Map<String, String> readAll() {
    Object[] noFilters = new Object[list.getParameterCount()];
    Map<String, String> rows = new TreeMap<>();
    for (Object row : (List<?>) ask(list, noFilters)) {
      String key = (String) call(wireKey, call(toWire, null, row));
      rows.put(isOfUsers ? key : userIn(key), jsonOf(row));
    }
    return rows;
  }

  @Override
  public String read(String user) {
    Object row = ask(get, keyOf(user));
    return row == null ? null : jsonOf(row);
  }

  @Override
  public void put(String user, String json) {
    ask(put, rowOf(json));
  }

  @Override
  public void remove(String user) {
    ask(delete, keyOf(user));
  }

  @Override
  public String normalize(String json) {
    return jsonOf(rowOf(json));
  }

  private Object keyOf(String user) {
    return isOfUsers ? user : call(subjectOf, null, USER_PREFIX + user);
  }

  private String jsonOf(Object row) {
    return RemotingSerializable.toJson(call(toWire, null, row), false);
  }

  private Object rowOf(String json) {
    Object wire = RemotingSerializable.fromJson(json, wireType);
    return call(fromWire, null, wire);
  }

  /** A local provider returns only futures that are complete. */
  private Object ask(Method method, Object... arguments) {
    return ((CompletableFuture<?>) call(method, provider, arguments)).join();
  }

  private static Object call(Method method, Object target, Object... arguments) {
    try {
      return method.invoke(target, arguments);
    } catch (InvocationTargetException failure) {
      throw new IllegalStateException(method.getName() + " has failed: " + failure.getCause(), failure.getCause());
    } catch (IllegalAccessException hidden) {
      throw new IllegalStateException(hidden);
    }
  }
}
