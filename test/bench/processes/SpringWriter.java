package bench;

import java.util.Arrays;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.dao.DataAccessException;
import org.springframework.data.redis.core.StringRedisTemplate;

/**
 * A Spring Boot application whose only Redis settings are the master's name and the Sentinels. Its arguments and its output
 * are those of test/interop/sentinel/client-line.ts.
 */
@SpringBootApplication(proxyBeanMethods = false)
public class SpringWriter {
  private static final long WRITE_INTERVAL_MS = 20;

  public static void main(String[] words) throws InterruptedException {
    StringRedisTemplate redis = SpringApplication.run(
        SpringWriter.class,
        "--spring.data.redis.sentinel.master=" + words[0],
        "--spring.data.redis.sentinel.nodes=" + String.join(",", Arrays.copyOfRange(words, 2, words.length)),
        "--spring.main.banner-mode=off",
        "--logging.level.root=off").getBean(StringRedisTemplate.class);
    for (long n = 1; ; n += 1) {
      String error = "null";
      try {
        redis.opsForSet().add(words[1], Long.toString(n));
      } catch (DataAccessException failure) {
        error = '"' + String.valueOf(failure.getMostSpecificCause()).replaceAll("[^ -~]|[\"\\\\]", " ") + '"';
      }
      System.out.println("{\"n\":" + n + ",\"atMs\":" + System.currentTimeMillis() + ",\"error\":" + error + "}");
      Thread.sleep(WRITE_INTERVAL_MS);
    }
  }
}
