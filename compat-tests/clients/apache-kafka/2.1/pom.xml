<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>gofka.compat</groupId>
  <artifactId>apache-kafka-2.1</artifactId>
  <version>2.1.1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.12</artifactId><version>2.1.1</version></dependency>
    <!-- The broker's own release of ZooKeeper cannot connect on Java 14 and later. -->
    <dependency><groupId>org.apache.zookeeper</groupId><artifactId>zookeeper</artifactId><version>3.5.10</version></dependency>
  </dependencies>
</project>
