package pollux.rocketmq.comparison;

import static pollux.rocketmq.comparison.ComparisonProtocol.BLOCK_BYTES;
import static pollux.rocketmq.comparison.ComparisonProtocol.MAX_BLOCKS;
import static pollux.rocketmq.comparison.ComparisonProtocol.endOfBlock;

import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.Map;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import pollux.rocketmq.comparison.Vote.Outcome;
import pollux.rocketmq.store.BrokerStore;
import pollux.rocketmq.store.LogReader;
import pollux.rocketmq.store.RecordCheck;

/**
 * Compares the slaves' logs with the master's during one master epoch, and holds a {@link Vote} on each block that differs. If the
 * master's block is the wrong one, the master reports its own fault, and the slave hears of no difference. One thread uses this class.
 */
final class LogJudge {
  /** These are 4 GiB of differing blocks. A vote that is forgotten begins again, so the limit can only prevent a repair. */
  private static final int MAX_DISPUTES = 16_384;

  private static final class Dispute {
    final DisputedBlock block;
    final Vote vote;

    Dispute(DisputedBlock block, Vote vote) {
      this.block = block;
      this.vote = vote;
    }
  }

  private final BrokerStore store;
  private final OwnFault fault;
  private final Voters voters;
  /** By the start of the block. */
  private final Map<Long, Dispute> disputes = new LinkedHashMap<Long, Dispute>() {
    @Override
    protected boolean removeEldestEntry(Map.Entry<Long, Dispute> eldest) {
      return size() > MAX_DISPUTES;
    }
  };

  LogJudge(BrokerStore store, OwnFault fault, Voters voters) {
    this.store = store;
    this.fault = fault;
    this.voters = voters;
  }

  /** Writes the blocks on which this slave has not voted yet. */
  void writeQuestions(long slaveId, DataOutputStream body) throws IOException {
    int count = 0;
    for (Dispute dispute : disputes.values()) {
      if (!dispute.vote.awaits(slaveId)) continue;
      dispute.block.write(body);
      if (++count == MAX_BLOCKS) return;
    }
  }

  void takeBallots(long slaveId, DataInputStream body) throws IOException {
    while (body.available() > 0) {
      DisputedBlock block = DisputedBlock.read(body);
      Ballot ballot = Ballot.read(body);
      Dispute dispute = disputes.get(block.from);
      if (dispute != null && dispute.block.to == block.to) dispute.vote.cast(slaveId, ballot);
    }
  }

  /** @param castsBallots false for a slave with the plug-in of 0.6.0, whose checksums stand in for its ballots */
  void compare(long slaveId, boolean castsBallots, DataInputStream body, RemotingCommand answer) throws IOException {
    long from = body.readLong();
    long to = body.readLong();
    long brokenHeader = body.readLong();
    if (to - from > (long) MAX_BLOCKS * BLOCK_BYTES) throw new IOException("the range is too long");
    long firstRecordStart = -1;
    long firstBlockEnd = -1;
    Obstacle obstacle = null;
    long recordStart = -1;
    for (long block = from; block < to; block = endOfBlock(block, to)) {
      long end = endOfBlock(block, to);
      long ofSlave = body.readLong();
      long own = store.log.checksum(block, end);
      if (own == LogReader.MISSING || ofSlave == LogReader.MISSING) continue;
      if (own == ofSlave && !castsBallots) noteAgreement(slaveId, block, end);
      boolean stopsDispatcher = block <= brokenHeader && brokenHeader < end;
      if (own == ofSlave && !stopsDispatcher) continue;
      // Each differing block is judged, because a repair copies all later blocks too.
      recordStart = store.log.startOfRecordAt(block, recordStart);
      boolean isOwnBlockWrong = !store.log.isIntact(recordStart, end);
      if (!isOwnBlockWrong && own != ofSlave) {
        Vote vote = voteOn(slaveId, recordStart, block, end, ofSlave);
        if (!castsBallots) vote.cast(slaveId, Ballot.UNDESCRIBED);
        isOwnBlockWrong = vote.outcomeFor(slaveId, voters.about(block)) == Outcome.MASTER_IS_WRONG;
        if (obstacle == null) obstacle = Obstacle.of(vote, slaveId, voters.about(block));
      }
      if (isOwnBlockWrong) {
        reportDamage(recordStart, end);
      } else if (firstRecordStart < 0) {
        firstRecordStart = recordStart;
        firstBlockEnd = end;
      }
    }
    answer.addExtField(ComparisonProtocol.DAMAGE_END, String.valueOf(damageEnd()));
    if (firstRecordStart < 0) return;
    addDifference(answer, firstRecordStart, firstBlockEnd, damageEnd() > firstRecordStart ? Obstacle.MASTER_DAMAGED : obstacle);
  }

  private static void addDifference(RemotingCommand answer, long recordStart, long blockEnd, Obstacle obstacle) {
    answer.addExtField(ComparisonProtocol.RECORD_START, String.valueOf(recordStart));
    answer.addExtField(ComparisonProtocol.BLOCK_END, String.valueOf(blockEnd));
    answer.addExtField(ComparisonProtocol.AWAITS_WITNESS, "false");
    answer.addExtField(ComparisonProtocol.MAY_COPY, String.valueOf(obstacle == null));
    if (obstacle != null) obstacle.addTo(answer);
  }

  private void noteAgreement(long slaveId, long block, long end) {
    Dispute dispute = disputes.get(block);
    if (dispute != null && dispute.block.to <= end) dispute.vote.cast(slaveId, dispute.vote.ofMaster);
  }

  /** Begins a new vote unless the last one on this block is about the difference that the slave has now. */
  private Vote voteOn(long slaveId, long recordStart, long from, long to, long ofSlave) {
    Dispute known = disputes.get(from);
    if (known != null && !isOutdated(known, slaveId, to, ofSlave)) return known.vote;
    DisputedBlock block = new DisputedBlock(from, to, recordStart, new RecordCheck(store).endOfRecords(recordStart, to));
    Dispute dispute = new Dispute(block, new Vote(block.ballotOf(store)));
    disputes.put(from, dispute);
    return dispute.vote;
  }

  private boolean isOutdated(Dispute dispute, long slaveId, long to, long ofSlave) {
    DisputedBlock block = dispute.block;
    Vote vote = dispute.vote;
    if (store.log.checksum(block.from, block.to) != vote.ofMaster.checksum) return true;
    // The last block keeps growing while the brokers vote. Once it is full, the permission to replace it has to cover all of it.
    boolean hasFilled = block.to < to && to % BLOCK_BYTES == 0;
    if (hasFilled && vote.outcomeFor(slaveId, voters.about(block.from)) == Outcome.SLAVE_IS_WRONG) return true;
    Ballot own = vote.ballotOf(slaveId);
    if (own == null || own.kind == Ballot.Kind.UNDESCRIBED) return false;
    boolean showsDifference = own.kind != Ballot.Kind.NO_COPY && own.checksum != vote.ofMaster.checksum;
    return !showsDifference || (block.to == to && own.checksum != ofSlave);
  }

  private long damageEnd() {
    OwnFault.Fault known = fault.current();
    return known == null ? OwnFault.NO_OFFSET : known.logOffset;
  }

  private void reportDamage(long recordStart, long blockEnd) {
    // A file that has just expired is no damage.
    if (recordStart < store.log.start() || damageEnd() >= blockEnd) return;
    fault.set(OwnFault.LOG_DAMAGED, blockEnd, "its log is damaged after offset " + recordStart + ", and a slave has another copy");
  }
}
