import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.message.Message;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;

/**
 * An application of RocketMQ's gRPC client: GrpcApplication PROXY TOPIC GROUP. It sends numbered messages and consumes them
 * until it is ended, and prints `sent N`, `failed N REASON` and `got N ATTEMPT`. Every tenth message fails at its first
 * delivery.
 */
public final class GrpcApplication {
  private static final long SEND_INTERVAL_MS = 100;
  private static final int FAILS_EVERY = 10;

  public static void main(String[] parameters) throws Exception {
    String topic = parameters[1];
    ClientServiceProvider provider = ClientServiceProvider.loadService();
    ClientConfiguration configuration = ClientConfiguration.newBuilder()
        .setEndpoints(parameters[0])
        .enableSsl(false)
        .setRequestTimeout(Duration.ofSeconds(20))
        .build();
    provider.newPushConsumerBuilder()
        .setClientConfiguration(configuration)
        .setConsumerGroup(parameters[2])
        .setSubscriptionExpressions(Map.of(topic, FilterExpression.SUB_ALL))
        .setMessageListener(GrpcApplication::consume)
        .build();
    Producer producer = provider.newProducerBuilder().setClientConfiguration(configuration).setTopics(topic).build();
    for (long n = 0; ; n += 1) {
      byte[] body = Long.toString(n).getBytes(StandardCharsets.UTF_8);
      Message message = provider.newMessageBuilder().setTopic(topic).setBody(body).build();
      try {
        producer.send(message);
        System.out.println("sent " + n);
      } catch (ClientException | RuntimeException error) {
        System.out.println("failed " + n + " " + String.valueOf(error.getMessage()).split("\n")[0]);
      }
      Thread.sleep(SEND_INTERVAL_MS);
    }
  }

  private static ConsumeResult consume(MessageView message) {
    long n = Long.parseLong(StandardCharsets.UTF_8.decode(message.getBody()).toString());
    if (n % FAILS_EVERY == 0 && message.getDeliveryAttempt() == 1) return ConsumeResult.FAILURE;
    System.out.println("got " + n + " " + message.getDeliveryAttempt());
    return ConsumeResult.SUCCESS;
  }
}
