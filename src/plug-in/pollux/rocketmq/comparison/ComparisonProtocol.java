package pollux.rocketmq.comparison;

/**
 * The requests by which a slave compares its copy with its master's. The slave describes its copy, and the master says
 * what differs. {@link SlaveComparison} and {@link MasterComparison} are the two sides.
 */
public final class ComparisonProtocol {
  /** The log is compared by one checksum for each block. A block begins at a multiple of this size. */
  static final int BLOCK_BYTES = 256 * 1024;
  /** One request covers at most this many blocks, which are 64 MiB. */
  static final int MAX_BLOCKS = 256;
  static final int MAX_QUEUES = 5_000;

  /** The request's field that names its step. The master repeats it in the answer, to show that it compares. */
  public static final String STEP = "polluxCompare";

  /** The first step. Its answer has the next three fields. */
  static final String BEGIN = "begin";
  /** The name of the slave's replication connection, which the verdict repeats. */
  static final String CONNECTION = "connection";
  /** The slave has to have the log up to this offset before a verdict lets it join. */
  static final String NEEDED_OFFSET = "neededOffset";
  /** Whether the nodes may regard the slave as a member of the sync state set. */
  static final String IS_MEMBER = "isMember";

  /**
   * The body has the first and the last offset of a range, the offset of a broken header or -1, and the checksums of the
   * range's blocks. If a block differs, the answer has the next four fields.
   */
  static final String LOG = "log";
  /** The start of the first record that reaches into the differing block. */
  static final String RECORD_START = "recordStart";
  static final String BLOCK_END = "blockEnd";
  /** Whether another slave has been found equal too. If it differs in the same block, the master's copy is the wrong one. */
  static final String AWAITS_WITNESS = "awaitsWitness";
  /** False if the master's own log is damaged, so that the slave would replace a good copy with a bad one. */
  static final String MAY_COPY = "mayCopy";

  /**
   * The body has the offset of the log up to which the queues are outlined, the start of the slave's log, the offset up to
   * which its queues were last found equal, whether this is the first page, whether it is the last, and the outlines in the order of
   * their names. A page begins with the last queue of the page before.
   * The answer's body has the master's outlines of the queues that differ.
   */
  static final String QUEUES = "queues";

  /** The last step, with the next field and {@link #CONNECTION}. */
  static final String VERDICT = "verdict";
  static final String IS_EQUAL = "isEqual";

  private ComparisonProtocol() {}

  static long endOfBlock(long offset, long rangeEnd) {
    return Math.min(rangeEnd, offset - offset % BLOCK_BYTES + BLOCK_BYTES);
  }
}
