package pollux.rocketmq.support;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Marks a public method that the plug-in adds to a subclass of one of RocketMQ's classes. Every other public or protected method
 * of such a class has to override one of RocketMQ's, or the broker does not start.
 */
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.METHOD)
public @interface OwnMethod {}
