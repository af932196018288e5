package pollux.rocketmq.release;

import java.io.IOException;
import java.lang.invoke.MethodType;
import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import pollux.rocketmq.support.OwnMethod;

/**
 * Checks that the broker's release has every member of RocketMQ that the plug-in uses or overrides, in the same shape. The
 * JVM links a member only at its first use, which for many of them is a failover. And a method whose signature has changed
 * would no longer be overridden, without any error.
 */
final class Linkage {
  private static final String OWN_PACKAGE = "pollux.rocketmq.";
  private static final String ROCKETMQ_PACKAGE = "org.apache.rocketmq.";

  private final ClassLoader loader = Linkage.class.getClassLoader();
  /** For each class, its own and its inherited members that another class can use, each as name and descriptor. */
  private final Map<Class<?>, Set<String>> signatures = new HashMap<>();

  private Linkage() {}

  /** Checks every class of the plug-in that {@code first} leads to. Throws a LinkageError that names the first difference. */
  static void check(Class<?> first) {
    try {
      new Linkage().checkFrom(first.getName());
    } catch (ClassNotFoundException | IOException failure) {
      throw new LinkageError(failure.toString());
    }
  }

  private void checkFrom(String first) throws ClassNotFoundException, IOException {
    Set<String> seen = new HashSet<>(Collections.singleton(first));
    Deque<String> due = new ArrayDeque<>(seen);
    while (!due.isEmpty()) {
      Class<?> own = load(due.remove());
      ConstantPool pool = ConstantPool.of(own);
      for (String name : pool.classes()) {
        if (name.startsWith(OWN_PACKAGE) && seen.add(name)) due.add(name);
        else if (name.startsWith(ROCKETMQ_PACKAGE)) load(name);
      }
      for (ConstantPool.Member member : pool.members()) checkUse(member);
      checkOverrides(own);
    }
  }

  private Class<?> load(String name) throws ClassNotFoundException {
    return Class.forName(name, false, loader);
  }

  /** A member of one of the plug-in's own classes is checked too, because it may be inherited from RocketMQ. */
  private void checkUse(ConstantPool.Member member) throws ClassNotFoundException {
    if (!member.owner.startsWith(ROCKETMQ_PACKAGE) && !member.owner.startsWith(OWN_PACKAGE)) return;
    Class<?> owner = load(member.owner);
    if (!signaturesOf(owner).contains(member.name + member.descriptor)) throw changed(owner, member.name);
  }

  /** In a subclass of RocketMQ's classes, every public or protected method of an instance has to override one, unless it is an {@link OwnMethod}. */
  private void checkOverrides(Class<?> own) {
    if (own.isInterface() || Modifier.isAbstract(own.getModifiers())) return;
    for (Method method : own.getMethods()) {
      if (Modifier.isAbstract(method.getModifiers())) throw changed(method.getDeclaringClass(), method.getName());
    }
    Class<?> base = own.getSuperclass();
    if (!base.getName().startsWith(ROCKETMQ_PACKAGE)) return;
    for (Method method : own.getDeclaredMethods()) {
      if (method.isAnnotationPresent(OwnMethod.class)) continue;
      int modifiers = method.getModifiers();
      boolean overrides = !Modifier.isStatic(modifiers) && (Modifier.isPublic(modifiers) || Modifier.isProtected(modifiers));
      if (overrides && !signaturesOf(base).contains(signatureOf(method))) throw changed(base, method.getName());
    }
  }

  private Set<String> signaturesOf(Class<?> type) {
    Set<String> found = signatures.get(type);
    if (found != null) return found;
    found = new HashSet<>();
    for (Field field : type.getDeclaredFields()) {
      // The descriptor of a method without parameters is "()" and then that of its result's type.
      String descriptor = MethodType.methodType(field.getType()).toMethodDescriptorString().substring(2);
      if (isUsable(type, field.getModifiers())) found.add(field.getName() + descriptor);
    }
    for (Method method : type.getDeclaredMethods()) {
      if (isUsable(type, method.getModifiers())) found.add(signatureOf(method));
    }
    for (Constructor<?> constructor : type.getDeclaredConstructors()) {
      String descriptor = MethodType.methodType(void.class, constructor.getParameterTypes()).toMethodDescriptorString();
      if (isUsable(type, constructor.getModifiers())) found.add("<init>" + descriptor);
    }
    for (Class<?> implemented : type.getInterfaces()) found.addAll(signaturesOf(implemented));
    if (type != Object.class) {
      for (String inherited : signaturesOf(type.isInterface() ? Object.class : type.getSuperclass())) {
        if (!inherited.startsWith("<init>")) found.add(inherited);
      }
    }
    signatures.put(type, found);
    return found;
  }

  private static boolean isUsable(Class<?> owner, int modifiers) {
    return owner.getName().startsWith(OWN_PACKAGE) || Modifier.isPublic(modifiers) || Modifier.isProtected(modifiers);
  }

  private static String signatureOf(Method method) {
    return method.getName() + MethodType.methodType(method.getReturnType(), method.getParameterTypes()).toMethodDescriptorString();
  }

  private static LinkageError changed(Class<?> owner, String member) {
    return new LinkageError(owner.getSimpleName() + "." + member + " has changed");
  }
}
