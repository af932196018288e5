import java.net.URI;
import java.net.http.*;

/** Sends one message, receives it, and acknowledges it. GATEWAY is the gateway's URL, and POLLUX_TOKEN a client's token. */
class Example {
  static final HttpClient CLIENT = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

  public static void main(String[] unused) throws Exception {
    post("messages", "{\"body\": \"hello from Java\", \"key\": \"customer-7\"}");
    String answer = post("consumer-groups/billing/receive", "{\"waitMs\": 20000}");
    System.out.println(answer);
    // The standard library has no JSON parser. An application would use its own.
    post("consumer-groups/billing/acknowledge", "{\"receipts\": [\"" + answer.split("\"receipt\":\"")[1].split("\"")[0] + "\"]}");
  }

  static String post(String path, String body) throws Exception {
    var request = HttpRequest.newBuilder(URI.create(System.getenv("GATEWAY") + "/v1/topics/orders/" + path))
        .header("Authorization", "Bearer " + System.getenv("POLLUX_TOKEN")).POST(HttpRequest.BodyPublishers.ofString(body));
    var response = CLIENT.send(request.build(), HttpResponse.BodyHandlers.ofString());
    if (response.statusCode() != 200) throw new IllegalStateException(response.body());
    return response.body();
  }
}
