package pollux.rocketmq.comparison;

import java.io.ByteArrayInputStream;
import java.io.DataInputStream;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import pollux.rocketmq.requests.Processors;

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
  /** Set in every request and answer of a plug-in that takes part in votes. The plug-in of 0.6.0 does not. */
  static final String VOTES = "polluxVotes";

  /**
   * The first step, which a slave also sends between two comparisons. Its answer has the next four fields. The answer's body
   * has the {@link DisputedBlock}s on which the slave has yet to vote.
   */
  static final String BEGIN = "begin";
  /** The name of the slave's replication connection, which the verdict repeats. */
  static final String CONNECTION = "connection";
  /** The slave has to have the log up to this offset before a verdict lets it join. */
  static final String NEEDED_OFFSET = "neededOffset";
  /** Whether the nodes may regard the slave as a member of the sync state set. */
  static final String IS_MEMBER = "isMember";
  /** Whether a vote on a queue awaits this slave's next comparison. */
  static final String WANTS_QUEUES = "wantsQueues";

  /** The body has {@link DisputedBlock}s, each followed by the slave's {@link Ballot}. */
  static final String BALLOTS = "ballots";

  /**
   * The body has the first and the last offset of a range, the offset of a broken header or -1, and the checksums of the
   * range's blocks. The answer has the next field, and if a block differs, also the four after it.
   */
  static final String LOG = "log";
  /** Where the known damage in the master's own log ends, or -1. */
  static final String DAMAGE_END = "damageEnd";
  /** The start of the first record that reaches into the differing block. */
  static final String RECORD_START = "recordStart";
  static final String BLOCK_END = "blockEnd";
  /** Only the plug-in of 0.6.0 reads this field. It is false, because the master itself waits for the other slaves. */
  static final String AWAITS_WITNESS = "awaitsWitness";
  /** Whether the slave may replace every differing block of the range. */
  static final String MAY_COPY = "mayCopy";

  /** An answer to {@link #LOG} or {@link #QUEUES} has these two fields of an {@link Obstacle} if the slave must not repair itself. */
  static final String OBSTACLE = "obstacle";
  static final String DISPUTES_MASTER = "disputesMaster";

  /**
   * The body has the offset of the log up to which the queues are outlined, the start of the slave's log, the offset up to
   * which its queues were last found equal, whether this is the first page, whether it is the last, and the outlines in the order of
   * their names. A page begins with the last queue that the answer before has covered, and may leave out empty queues.
   * The answer's body has the master's outlines of the first {@link #MAX_QUEUES} queues that differ.
   */
  static final String QUEUES = "queues";

  /** The last step, with the next field and {@link #CONNECTION}. */
  static final String VERDICT = "verdict";
  static final String IS_EQUAL = "isEqual";

  private ComparisonProtocol() {}

  /** The start of the longest range that one request can compare up to this offset. It may lie before the log. */
  static long startOfRange(long rangeEnd) {
    return rangeEnd - rangeEnd % BLOCK_BYTES - (long) (MAX_BLOCKS - 1) * BLOCK_BYTES;
  }

  static boolean isSet(RemotingCommand command, String field) {
    return Boolean.parseBoolean(Processors.fieldOf(command, field));
  }

  static DataInputStream bodyOf(RemotingCommand command) {
    return new DataInputStream(new ByteArrayInputStream(command.getBody() == null ? new byte[0] : command.getBody()));
  }

  static long endOfBlock(long offset, long rangeEnd) {
    return Math.min(rangeEnd, offset - offset % BLOCK_BYTES + BLOCK_BYTES);
  }
}
