package pollux.rocketmq.answers;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.charset.StandardCharsets;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.junit.jupiter.api.Test;

class RefusedRequestsTest {
  private static final String PASSES = "passes";

  private static String verdictOn(int code, String body) {
    RemotingCommand request = RemotingCommand.createRequestCommand(code, null);
    if (body != null) request.setBody(body.getBytes(StandardCharsets.UTF_8));
    return RefusedRequests.whyRefused(request).orElse(PASSES);
  }

  private static String verdictOnTopic(String attributes) {
    RemotingCommand request = RemotingCommand.createRequestCommand(RequestCode.UPDATE_AND_CREATE_TOPIC, null);
    request.addExtField("topic", "orders");
    if (attributes != null) request.addExtField("attributes", attributes);
    return RefusedRequests.whyRefused(request).orElse(PASSES);
  }

  private static void assertNames(String part, String verdict) {
    assertTrue(verdict.contains(part), verdict);
  }

  @Test
  void anUnprotectedKindIsRefusedAmongOtherAttributes() {
    assertNames("cleanup.policy=COMPACTION. Create orders", verdictOnTopic("+message.type=FIFO,+cleanup.policy=COMPACTION"));
    assertNames("queue.type=BatchCQ", verdictOnTopic("+queue.type=BatchCQ"));
    // The broker ignores what follows a second equals sign.
    assertNames("queue.type=BatchCQ", verdictOnTopic("+queue.type=BatchCQ=1"));
  }

  @Test
  void otherTopicsAndUpdatesWithoutAttributesPass() {
    for (String attributes : new String[] {null, "", "+cleanup.policy=DELETE,+queue.type=SimpleCQ", "-message.type"}) {
      assertEquals(PASSES, verdictOnTopic(attributes));
    }
  }

  @Test
  void oneUnprotectedTopicRefusesItsWholeList() {
    String list = """
        {"topicConfigList": [{"topicName": "plain", "perm": 6}, {"topicName": "second", "attributes": {"+queue.type": "%s"}}]}""";
    assertNames("Create second", verdictOn(RefusedRequests.UPDATE_TOPICS, list.formatted("BatchCQ")));
    assertEquals(PASSES, verdictOn(RefusedRequests.UPDATE_TOPICS, list.formatted("SimpleCQ")));
  }

  @Test
  void anEmptyRequestIsLeftToTheBroker() {
    assertEquals(PASSES, verdictOn(RefusedRequests.UPDATE_TOPICS, null));
    assertEquals(PASSES, verdictOn(RefusedRequests.UPDATE_TOPICS, "{}"));
    assertEquals(PASSES, verdictOn(RequestCode.UPDATE_BROKER_CONFIG, null));
  }

  @Test
  void aSettingIsReadAsTheBrokerReadsIt() {
    int code = RequestCode.UPDATE_BROKER_CONFIG;
    assertNames("needs timerRocksDBEnable=false", verdictOn(code, "brokerPermission=4\ntimerRocksDBEnable : TRUE\n"));
    assertNames("needs combineCQPreferCQType=default", verdictOn(code, "combineCQPreferCQType=defaultRocksDB"));
    assertEquals(PASSES, verdictOn(code, "timerRocksDBEnable=False\nenableLmq=no\nconfigManagerVersion=v1 \ntransactionTimeOut=6000"));
  }

  @Test
  void queuesAreNotShortenedWithoutATombstone() {
    assertNames("mqadmin deleteTopic", verdictOn(RequestCode.CLEAN_EXPIRED_CONSUMEQUEUE, null));
    assertNames("mqadmin deleteTopic", verdictOn(RequestCode.CLEAN_UNUSED_TOPIC, null));
  }
}
