package pollux.rocketmq.release;

import java.io.IOException;
import java.util.Arrays;
import java.util.Optional;
import java.util.Properties;
import java.util.regex.Pattern;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.processor.AdminBrokerProcessor;
import org.apache.rocketmq.common.MQVersion;
import org.apache.rocketmq.common.MixAll;

/** Stops a starting broker whose release or settings would keep the plug-in from protecting messages. */
public final class Requirements {
  /** The plug-in relies on the order of calls inside the broker, so each new minor release has to be read and tested. */
  private static final Pattern RELEASES = Pattern.compile("5\\.1\\.4|5\\.[2-5]\\.\\d+");
  private static final String RELEASES_TEXT = "5.1.4 to 5.5";
  private static final Pattern OLDER_RELEASES = Pattern.compile("([0-4]\\.|5\\.0\\.|5\\.1\\.[0-3]).*");
  private static final String ACCEPT_RELEASE = "polluxAcceptRelease";
  /** Their dispatcher never stops while the log has unconfirmed messages, and truncation waits for it. */
  private static final Pattern FAULTY_RELEASES = Pattern.compile("5\\.3\\.[23]");
  /** A re-elected master goes on sending its former epoch on the connections that it has. */
  private static final Pattern RELEASES_WITH_STALE_EPOCH = Pattern.compile("5\\.[1-3]\\.\\d+");
  /** They drop a POP message that was stored after its fetch began; see {@code RedeliveryBridge}. */
  private static final Pattern RELEASES_THAT_DROP_POP_MESSAGES = Pattern.compile("5\\.[12]\\.\\d+");
  private static final Pattern RELEASES_WITHOUT_SECOND_ACL = Pattern.compile("5\\.[12]\\.\\d+");
  private static final String PROXY_MAIN_CLASS = "org.apache.rocketmq.proxy.ProxyStartup";

  private Requirements() {}

  public static boolean dropsPopMessages() {
    return RELEASES_THAT_DROP_POP_MESSAGES.matcher(release()).matches();
  }

  public static boolean sendsStaleEpoch() {
    return RELEASES_WITH_STALE_EPOCH.matcher(release()).matches();
  }

  /** Whether the release has ACL 2.0. */
  static boolean hasSecondAcl() {
    return !RELEASES_WITHOUT_SECOND_ACL.matcher(release()).matches();
  }

  public static boolean deletesTopicLists() {
    return Arrays.stream(AdminBrokerProcessor.class.getDeclaredMethods()).anyMatch(method -> method.getName().equals("deleteTopicList"));
  }

  /** Whether this jar is made for the broker's release. Any other release runs only if the operator has accepted it. */
  public static boolean isTestedRelease() {
    return RELEASES.matcher(release()).matches();
  }

  /** Runs before anything else of RocketMQ is used, because an older release may lack it. */
  public static void checkShape(Class<?> installer) {
    if (OLDER_RELEASES.matcher(release()).matches()) throw unfitRelease("this jar is made for " + RELEASES_TEXT);
    if (FAULTY_RELEASES.matcher(release()).matches()) throw unfitRelease("a replaced master hangs in this release");
    Linkage.check(installer);
    PrivateFields.checkAll();
  }

  /** The setting names one release, so that it does not also accept the next upgrade. */
  public static void checkRelease(BrokerController broker) {
    String accepted = broker.getConfiguration().getAllConfigs().getProperty(ACCEPT_RELEASE, "").trim();
    if (isTestedRelease() || accepted.equals(release())) return;
    throw refusal("is tested on RocketMQ " + RELEASES_TEXT + ", and not on " + release() + ". Qualify that release with pollux's "
        + "deploy/qualify-rocketmq.sh, and then set " + ACCEPT_RELEASE + "=" + release() + " in broker.conf.");
  }

  public static void checkSettings(BrokerController broker, Class<?> plugIn) {
    if (!broker.getBrokerConfig().getMessageStorePlugIn().startsWith(plugIn.getName())) {
      throw refusal("has to come first in messageStorePlugIn. Move " + plugIn.getName() + " to the front of that list.");
    }
    if (broker.getBrokerConfig().isInBrokerContainer()) {
      throw refusal("does not run in a BrokerContainer. Give this broker a process of its own.");
    }
    if (isStartedByProxy()) {
      throw refusal("does not run inside a proxy. Start the broker by itself, and the proxy in cluster mode.");
    }
    if (broker.getBrokerConfig().getMessageStorePlugIn().contains(UnprotectedSettings.TIERED_STORE)) {
      throw refusal("does not run with tiered storage, which messageStorePlugIn names. " + UnprotectedSettings.READ_FIRST);
    }
    Properties settings = MixAll.object2Properties(broker.getBrokerConfig());
    settings.putAll(MixAll.object2Properties(broker.getMessageStoreConfig()));
    require(settings, "enableControllerMode", "true");
    require(settings, "allAckInSyncStateSet", "true");
    Optional<String> correction = UnprotectedSettings.firstCorrection(settings);
    if (correction.isPresent()) throw refusal("needs " + correction.get() + " in broker.conf. " + UnprotectedSettings.READ_FIRST);
  }

  /** A proxy in local mode calls the broker's processors directly, and so bypasses the plug-in's code in front of them. */
  private static boolean isStartedByProxy() {
    return Arrays.stream(new Throwable().getStackTrace()).anyMatch(caller -> caller.getClassName().equals(PROXY_MAIN_CLASS));
  }

  private static void require(Properties settings, String name, String value) {
    if (value.equals(settings.getProperty(name))) return;
    throw refusal("needs " + name + "=" + value + ". Set that in broker.conf.");
  }

  public static IllegalStateException unfitRelease(String cause) {
    return refusal(
        "does not fit RocketMQ " + release() + ": " + cause + ". Run a release that this jar supports, "
            + "or remove the plug-in from messageStorePlugIn and do without its protection.");
  }

  public static IllegalStateException unusableStore(IOException failure) {
    return refusal("cannot use a file of the store: " + failure + ". Check the file's permissions, and the room on its disk.");
  }

  /** Prints the message too, because the broker reports any failure of a store plug-in only as "not found". */
  private static IllegalStateException refusal(String reason) {
    String message = "The broker does not start, because pollux's plug-in " + reason;
    System.err.println(message);
    return new IllegalStateException(message);
  }

  /** The broker's release, such as {@code 5.5.0}. */
  public static String release() {
    return MQVersion.getVersionDesc(MQVersion.CURRENT_VERSION).replaceFirst("^V", "").replace('_', '.');
  }
}
