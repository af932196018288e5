<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>pollux</groupId>
    <artifactId>pollux-rocketmq-parent</artifactId>
    <version>0.7.0</version>
  </parent>
  <artifactId>pollux-rocketmq</artifactId>
  <description>Lets RocketMQ consumers read the queues of their own IDC, and holds clients to rate limits.</description>
  <dependencies>
    <!-- The application brings its own release. Compiling against the oldest supported one keeps newer methods out. -->
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-client</artifactId>
      <version>4.9.7</version>
      <scope>provided</scope>
    </dependency>
  </dependencies>
  <build>
    <sourceDirectory>..</sourceDirectory>
    <plugins>
      <plugin>
        <artifactId>maven-compiler-plugin</artifactId>
        <configuration>
          <includes>
            <include>common/**/*.java</include>
            <include>client/**/*.java</include>
          </includes>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
