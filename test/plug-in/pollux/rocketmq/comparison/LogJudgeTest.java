package pollux.rocketmq.comparison;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Set;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.store.SmallStore;

/** One store plays all three brokers. A broker with another copy is that store with one bit flipped for a moment. */
class LogJudgeTest {
  private static final long FIRST_SLAVE = 2;
  private static final long SECOND_SLAVE = 3;
  /** The position in a record of a byte of the producer's time, which no checksum and no queue covers. */
  private static final int UNCHECKED_BYTE = 47;
  private static final long SAME_COPY = -1;

  private SmallStore store;
  private OwnFault fault;
  private LogJudge judge;

  @BeforeEach
  void open(@TempDir Path folder) throws Exception {
    store = new SmallStore(folder);
    fault = new OwnFault(folder);
    judge = new LogJudge(store.view, fault, logOffset -> Set.of(FIRST_SLAVE, SECOND_SLAVE));
    store.put("orders", "the body");
  }

  @AfterEach
  void close() {
    store.close();
  }

  @Test
  void aSlaveMayCopyOnlyAfterTheOtherSlaveHasVotedOnThatBlock() throws Exception {
    compare(FIRST_SLAVE, UNCHECKED_BYTE, true);
    vote(FIRST_SLAVE, UNCHECKED_BYTE);
    store.put("orders", "the log grows");
    RemotingCommand waiting = compare(FIRST_SLAVE, UNCHECKED_BYTE, true);
    assertFalse(mayCopy(waiting));
    assertEquals("its repair waits for the vote of broker 3", Obstacle.in(waiting).clause);
    vote(SECOND_SLAVE, SAME_COPY);
    assertTrue(mayCopy(compare(FIRST_SLAVE, UNCHECKED_BYTE, true)));
    assertNull(fault.current());
  }

  @Test
  void anOutvotedMasterReportsItself() throws Exception {
    compare(FIRST_SLAVE, UNCHECKED_BYTE, true);
    vote(FIRST_SLAVE, UNCHECKED_BYTE);
    vote(SECOND_SLAVE, UNCHECKED_BYTE);
    expectMasterToBeWrong(UNCHECKED_BYTE);
  }

  @Test
  void aVoteBeginsAgainWhenTheMastersBlockChanges() throws Exception {
    compare(FIRST_SLAVE, UNCHECKED_BYTE, true);
    vote(FIRST_SLAVE, UNCHECKED_BYTE);
    vote(SECOND_SLAVE, SAME_COPY);
    store.flipBit(UNCHECKED_BYTE - 1);
    assertFalse(mayCopy(compare(FIRST_SLAVE, UNCHECKED_BYTE, true)));
  }

  @Test
  void theMastersOwnQueueShowsThatATopicHasChangedInItsLog() throws Exception {
    long topic = store.offsetOf("orders");
    store.flipBit(topic);
    expectMasterToBeWrong(topic);
  }

  @Test
  void theMessagesOfADeletedTopicAreNoDamage() throws Exception {
    store.stock.deleteTopics(Set.of("orders"));
    assertFalse(mayCopy(compare(FIRST_SLAVE, UNCHECKED_BYTE, true)));
    assertNull(fault.current());
  }

  @Test
  void twoSlavesWithOneDamagedBodyAreBothRepaired() throws Exception {
    long body = store.offsetOf("the body");
    compare(FIRST_SLAVE, body, true);
    vote(FIRST_SLAVE, body);
    vote(SECOND_SLAVE, body);
    assertTrue(mayCopy(compare(SECOND_SLAVE, body, true)));
  }

  @Test
  void aSlaveWithTheFormerPlugInVotesByItsChecksums() throws Exception {
    assertFalse(mayCopy(compare(FIRST_SLAVE, UNCHECKED_BYTE, false)));
    compare(SECOND_SLAVE, SAME_COPY, false);
    assertTrue(mayCopy(compare(FIRST_SLAVE, UNCHECKED_BYTE, false)));
    assertFalse(mayCopy(compare(SECOND_SLAVE, UNCHECKED_BYTE, false)));
    assertFalse(mayCopy(compare(FIRST_SLAVE, UNCHECKED_BYTE, false)));
  }

  private void expectMasterToBeWrong(long differingByte) throws IOException {
    assertNull(Processors.fieldOf(compare(FIRST_SLAVE, differingByte, true), ComparisonProtocol.RECORD_START));
    assertEquals(OwnFault.LOG_DAMAGED, fault.current().code);
  }

  private static boolean mayCopy(RemotingCommand answer) {
    return ComparisonProtocol.isSet(answer, ComparisonProtocol.MAY_COPY);
  }

  private RemotingCommand compare(long slaveId, long differingByte, boolean castsBallots) throws IOException {
    long end = store.view.log.end();
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    DataOutputStream body = new DataOutputStream(bytes);
    body.writeLong(0);
    body.writeLong(end);
    body.writeLong(-1);
    flip(differingByte);
    body.writeLong(store.view.log.checksum(0, end));
    flip(differingByte);
    RemotingCommand answer = RemotingCommand.createResponseCommand(0, null);
    judge.compare(slaveId, castsBallots, inputOf(bytes), answer);
    return answer;
  }

  private void vote(long slaveId, long differingByte) throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    judge.writeQuestions(slaveId, new DataOutputStream(bytes));
    DisputedBlock block = DisputedBlock.read(inputOf(bytes));
    flip(differingByte);
    block.ballotOf(store.view).write(new DataOutputStream(bytes));
    flip(differingByte);
    judge.takeBallots(slaveId, inputOf(bytes));
  }

  private void flip(long offset) throws IOException {
    if (offset != SAME_COPY) store.flipBit(offset);
  }

  private static DataInputStream inputOf(ByteArrayOutputStream bytes) {
    return new DataInputStream(new ByteArrayInputStream(bytes.toByteArray()));
  }
}
