<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>pollux</groupId>
    <artifactId>pollux-rocketmq-parent</artifactId>
    <version>0.7.0</version>
    <relativePath>../sdk/java/pom.xml</relativePath>
  </parent>
  <artifactId>pollux-rocketmq-broker</artifactId>
  <description>Makes a RocketMQ broker fail over without loss, and refuse the sends beyond a topic's rate limit.</description>
  <properties>
    <jars>${project.basedir}/../../dist/java</jars>
  </properties>
  <dependencies>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-broker</artifactId>
      <version>5.1.4</version>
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
            <include>sdk/java/common/**/*.java</include>
            <include>plug-in/**/*.java</include>
          </includes>
        </configuration>
      </plugin>
    </plugins>
    <resources>
      <resource>
        <directory>META-INF</directory>
        <targetPath>META-INF</targetPath>
      </resource>
    </resources>
  </build>
</project>
