package pollux.rocketmq.spring;

import java.util.logging.Logger;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.annotation.Configuration;

/** RocketMQ has a second starter, for its gRPC client. Without this warning, pollux's starter would silently do nothing beside it. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnClass(name = "org.apache.rocketmq.client.core.RocketMQClientTemplate")
@ConditionalOnProperty(name = "pollux.rocketmq.enabled", matchIfMissing = true)
public class GrpcStarterWarning {
  public GrpcStarterWarning() {
    Logger.getLogger(GrpcStarterWarning.class.getName())
        .warning(
            "pollux's starter does not change the clients of rocketmq-v5-client-spring-boot-starter, which use gRPC."
                + " They get no allocation by IDC, no pauses of single members and no rate limits from it."
                + " Use rocketmq-spring-boot-starter for these, or remove pollux's starter.");
  }
}
