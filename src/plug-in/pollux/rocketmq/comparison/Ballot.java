package pollux.rocketmq.comparison;

import java.io.DataInput;
import java.io.DataOutput;
import java.io.IOException;

/** What one broker has in the place that a {@link Vote} is about. */
final class Ballot {
  /** The protocol sends the ordinal, so a new kind goes last. */
  enum Kind {
    /** The copy passes the broker's own checks. */
    SOUND,
    /** The copy fails those checks, so it supports nobody. */
    DAMAGED,
    /** The broker's log does not reach that place, or no longer has it. */
    NO_COPY,
    /** The copy differs from the master's, and the broker's plug-in is too old to say more. */
    UNDESCRIBED
  }

  static final Ballot NO_COPY = new Ballot(Kind.NO_COPY, 0, 0);
  static final Ballot UNDESCRIBED = new Ballot(Kind.UNDESCRIBED, 0, 0);

  final Kind kind;
  /** Equal copies have the same checksum. */
  final long checksum;
  /** Sound copies of the same messages have the same digest, even if a byte outside a body has changed in one of them. */
  final long digestOfMessages;

  private Ballot(Kind kind, long checksum, long digestOfMessages) {
    this.kind = kind;
    this.checksum = checksum;
    this.digestOfMessages = digestOfMessages;
  }

  static Ballot sound(long checksum, long digestOfMessages) {
    return new Ballot(Kind.SOUND, checksum, digestOfMessages);
  }

  static Ballot damaged(long checksum) {
    return new Ballot(Kind.DAMAGED, checksum, 0);
  }

  static Ballot read(DataInput in) throws IOException {
    int kind = in.readUnsignedByte();
    if (kind >= Kind.values().length) throw new IOException("the kind of ballot " + kind + " is unknown");
    return new Ballot(Kind.values()[kind], in.readLong(), in.readLong());
  }

  void write(DataOutput out) throws IOException {
    out.writeByte(kind.ordinal());
    out.writeLong(checksum);
    out.writeLong(digestOfMessages);
  }

  boolean supports(Ballot other) {
    return kind == Kind.SOUND && other.kind == Kind.SOUND && checksum == other.checksum;
  }
}
