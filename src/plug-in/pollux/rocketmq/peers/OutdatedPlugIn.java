package pollux.rocketmq.peers;

/**
 * The messages that refuse a broker with the plug-in of 0.5.0, which compares no copies. A master admits no such slave.
 * Such a master admits every slave, so its slave reports a fault instead, and the nodes do not elect that slave.
 */
public final class OutdatedPlugIn {
  public static final String FAULT = "masterOutdated";
  private static final String STEP = "Install the jar of 0.6.0 on every broker first, beginning with the slaves, or stop the set and replace all its jars";
  public static final String AT_MASTER = "its master has the plug-in of 0.5.0. " + STEP;

  private OutdatedPlugIn() {}

  public static String refusalOf(long slaveId) {
    return "broker " + slaveId + " is kept out of the sync state set, because it has the plug-in of 0.5.0. Replace its jar. "
        + "To upgrade a set without losing a slave: " + STEP + ".";
  }
}
