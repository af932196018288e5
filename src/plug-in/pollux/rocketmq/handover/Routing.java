package pollux.rocketmq.handover;

/** The rule that says where and when a client's request is served. It does no I/O. */
final class Routing {
  /** A client gives a send 3 s by default, and needs some of that time for an attempt at another broker set. */
  static final long LONGEST_HOLD_MS = 2_000;
  /** The nodes route to a new master before they tell it of its role. A slave that is not told in this time was not elected. */
  static final long NOTICE_WITHIN_MS = 500;

  /** A client that has given up may have sent its next message, which this one must not follow. */
  static final long FORWARDS_WITHIN_MS = 2_500;

  enum Route {
    /** The broker serves the request, or refuses it, as it would without a handover. */
    HERE,
    HOLD,
    FORWARD
  }

  /** What the broker is at this moment. */
  enum Standing {
    MASTER,
    /** A master whose role is about to move. */
    HOLDING_MASTER,
    /** A master that has just been elected, and takes no sends until a slave has joined. */
    MASTER_AWAITING_SLAVES,
    BEING_PROMOTED,
    /** A former master that forwards to its successor. */
    REPLACED,
    SLAVE,
    /** A broker that has had no role yet, or whose successor has an older plug-in or none. */
    OTHER
  }

  private Routing() {}

  /** @param hasTriedSuccessor whether the request was forwarded in the epoch of this broker's successor, or in a later one */
  static Route of(RequestKind kind, Standing standing, long waitedMs, boolean isForwarded, boolean hasTriedSuccessor) {
    switch (standing) {
      case HOLDING_MASTER:
        return holdIf(kind.writesToLog && waitedMs < LONGEST_HOLD_MS);
      case MASTER_AWAITING_SLAVES:
        return holdIf(kind == RequestKind.SEND && waitedMs < LONGEST_HOLD_MS);
      case BEING_PROMOTED:
        return holdIf(waitedMs < LONGEST_HOLD_MS);
      case REPLACED:
        if (waitedMs >= FORWARDS_WITHIN_MS) return Route.HERE;
        return hasTriedSuccessor ? holdIf(waitedMs < LONGEST_HOLD_MS) : Route.FORWARD;
      case SLAVE:
        // A forwarded request shows that this broker was elected.
        if (isForwarded) return holdIf(waitedMs < LONGEST_HOLD_MS);
        return holdIf(kind != RequestKind.BOOKKEEPING && waitedMs < NOTICE_WITHIN_MS);
      default:
        return Route.HERE;
    }
  }

  private static Route holdIf(boolean holds) {
    return holds ? Route.HOLD : Route.HERE;
  }
}
