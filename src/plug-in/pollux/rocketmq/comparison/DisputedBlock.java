package pollux.rocketmq.comparison;

import java.io.DataInput;
import java.io.DataOutput;
import java.io.IOException;
import pollux.rocketmq.store.BrokerStore;
import pollux.rocketmq.store.LogReader;
import pollux.rocketmq.store.RecordCheck;

/** The part of the log that a {@link Vote} is about. It is one block, or as much of the last block as existed when the vote began. */
final class DisputedBlock {
  final long from;
  final long to;
  /** Where the master's records that reach into the block begin and end. A slave's own headers may be the damaged bytes. */
  private final long recordsStart;
  private final long recordsEnd;

  DisputedBlock(long from, long to, long recordsStart, long recordsEnd) {
    this.from = from;
    this.to = to;
    this.recordsStart = recordsStart;
    this.recordsEnd = recordsEnd;
  }

  static DisputedBlock read(DataInput in) throws IOException {
    return new DisputedBlock(in.readLong(), in.readLong(), in.readLong(), in.readLong());
  }

  void write(DataOutput out) throws IOException {
    out.writeLong(from);
    out.writeLong(to);
    out.writeLong(recordsStart);
    out.writeLong(recordsEnd);
  }

  /** This broker's ballot, or null if it is still copying these records. */
  Ballot ballotOf(BrokerStore store) {
    long logEnd = store.log.end();
    if (from < logEnd && logEnd < recordsEnd) return null;
    long checksum = store.log.checksum(from, to);
    if (checksum == LogReader.MISSING) return Ballot.NO_COPY;
    RecordCheck records = new RecordCheck(store);
    return records.isSound(recordsStart, to) ? Ballot.sound(checksum, records.digestOfMessages(recordsStart, to)) : Ballot.damaged(checksum);
  }
}
