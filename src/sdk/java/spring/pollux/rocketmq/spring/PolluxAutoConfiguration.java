package pollux.rocketmq.spring;

import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

/** Spring Boot finds this class by the files in META-INF. {@code pollux.rocketmq.enabled=false} switches it off. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnClass(name = "org.apache.rocketmq.spring.core.RocketMQTemplate")
@ConditionalOnProperty(name = "pollux.rocketmq.enabled", matchIfMissing = true)
public class PolluxAutoConfiguration {
  @Bean
  static ClientInstaller polluxClientInstaller() {
    return new ClientInstaller();
  }
}
