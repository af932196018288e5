import java.util.List;
import org.openapitools.client.ApiClient;
import org.openapitools.client.ApiException;
import org.openapitools.client.api.DefaultApi;
import org.openapitools.client.model.*;

/** Uses every operation of the gateway at GATEWAY through the generated client, with its plain requests. */
public class Generated {
  public static void main(String[] unused) throws Exception {
    ApiClient client = new ApiClient();
    client.updateBaseUri(System.getenv("GATEWAY"));
    DefaultApi gateway = new DefaultApi(client);

    SendAnswer sent = gateway.send("orders", new SendRequest(new Message().body("from Java").key("customer-7")));
    expect(sent.getKind() == SendAnswer.KindEnum.ACKNOWLEDGED && sent.getId() != null, sent);
    ReceivedMessage first = receive(gateway);
    expect(first.getId().equals(sent.getId()) && first.getBody().equals("from Java") && first.getTag() == null, first);
    expect(gateway.extend("orders", "billing", new ExtendRequest().addReceiptsItem(first.getReceipt())).getCount() == 1, first);
    gateway.giveBack("orders", "billing", new GiveBackRequest().addReceiptsItem(first.getReceipt()));
    ReceivedMessage second = receive(gateway);
    expect(second.getAttempt() == 2, second);
    acknowledge(gateway, second);

    SendAnswer batch = gateway.send("orders", new SendRequest(new Batch().messages(List.of(new Message().body("in a batch")))));
    ReceivedMessage third = receive(gateway);
    expect(third.getId().equals(batch.getOutcomes().get(0).getId()), batch);
    acknowledge(gateway, third);
    try {
      gateway.send("no-such-topic", new SendRequest(new Message().body("x")));
    } catch (ApiException refusal) {
      expect(refusal.getCode() == 404, refusal);
      System.out.println("passed");
    }
  }

  private static ReceivedMessage receive(DefaultApi gateway) throws ApiException {
    List<ReceivedMessage> messages = List.of();
    while (messages.isEmpty()) messages = gateway.receive("orders", "billing", new ReceiveRequest()).getMessages();
    return messages.get(0);
  }

  private static void acknowledge(DefaultApi gateway, ReceivedMessage message) throws ApiException {
    AcknowledgeRequest request = new AcknowledgeRequest().addReceiptsItem(message.getReceipt());
    expect(gateway.acknowledge("orders", "billing", request).getCount() == 1, message);
  }

  private static void expect(boolean holds, Object seen) {
    if (!holds) throw new AssertionError(seen);
  }
}
