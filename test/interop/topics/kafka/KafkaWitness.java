import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.URLDecoder;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.security.scram.ScramLoginModule;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.common.utils.SecurityUtils;

/**
 * Kafka's stock Java clients, which know nothing of pollux. Reads lines of `NUMBER VERB TOPIC ARGUMENTS`, and answers each
 * with `NUMBER ok TEXT` or `NUMBER failed TEXT`. A topic's consumer group has the topic's name.
 */
public class KafkaWitness {
  static final HexFormat HEX = HexFormat.of();
  static final Map<String, CountDownLatch> MEMBERS = new ConcurrentHashMap<>();
  /** By topic, the last `MILLISECONDS WRITTEN CONSUMED` that `bursts` has noted. */
  static final Map<String, String> COUNTS = new ConcurrentHashMap<>();
  static Map<String, Object> login;
  static Admin admin;
  static KafkaConsumer<byte[], byte[]> offsets;
  static final Map<String, KafkaProducer<byte[], byte[]>> OPEN_TRANSACTIONS = new ConcurrentHashMap<>();

  public static void main(String[] arguments) throws Exception {
    login = Map.of(
        "bootstrap.servers", arguments[0], "client.id", "stock", "security.protocol", "SASL_SSL",
        "ssl.truststore.type", "PEM", "ssl.truststore.location", arguments[1], "sasl.mechanism", "SCRAM-SHA-512",
        "sasl.jaas.config", ScramLoginModule.class.getName() + " required username=stock password=\"" + arguments[2] + "\";");
    admin = Admin.create(settings());
    offsets = new KafkaConsumer<>(settings(), new ByteArrayDeserializer(), new ByteArrayDeserializer());
    var lines = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = lines.readLine()) != null; ) {
      String[] words = line.split(" ");
      new Thread(() -> {
        try {
          System.out.println(words[0] + " ok " + run(words[1], words[2], Arrays.copyOfRange(words, 3, words.length)));
        } catch (Exception error) {
          System.out.println(words[0] + " failed " + error);
        }
      }).start();
    }
    System.exit(0);
  }

  static Map<String, Object> settings(Object... pairs) {
    var all = new HashMap<String, Object>(login);
    for (int at = 0; at < pairs.length; at += 2) all.put((String) pairs[at], pairs[at + 1]);
    return all;
  }

  static KafkaProducer<byte[], byte[]> producer(Object... pairs) {
    return new KafkaProducer<>(settings(pairs), new ByteArraySerializer(), new ByteArraySerializer());
  }

  static KafkaConsumer<byte[], byte[]> consumer(String group, String protocol) {
    var all = settings("group.id", group, "group.protocol", protocol, "enable.auto.commit", false, "auto.offset.reset", "earliest");
    all.put("isolation.level", "read_committed");
    return new KafkaConsumer<>(all, new ByteArrayDeserializer(), new ByteArrayDeserializer());
  }

  static Object run(String verb, String topic, String[] rest) throws Exception {
    var first = new TopicPartition(topic, 0);
    switch (verb) {
      // Each argument is `KEY` or `KEY@TIMESTAMP`, and becomes a batch of its own. The body is the key.
      // The user `app` is bound by ACLs, unlike `stock`, who is a super user.
      case "send", "send-as-app" -> {
        String user = verb.equals("send") ? "stock" : "app";
        String account = login.get("sasl.jaas.config").toString().replace("username=stock", "username=" + user);
        try (var producer = producer("compression.type", "gzip", "sasl.jaas.config", account)) {
          for (String one : rest) {
            String[] parts = one.split("@");
            Long time = parts.length > 1 ? Long.valueOf(parts[1]) : null;
            producer.send(new ProducerRecord<>(topic, 0, time, parts[0].getBytes(), parts[0].getBytes())).get();
          }
        }
      }
      case "send-hex" -> {
        var record = new ProducerRecord<>(topic, 0, HEX.parseHex(rest[0]), rest[2].equals("-") ? null : HEX.parseHex(rest[2]));
        record.headers().add("binary", HEX.parseHex(rest[1]));
        try (var producer = producer()) {
          producer.send(record).get();
        }
      }
      // Writes one transaction for each key, and aborts it if the key begins with `aborted`. Each transaction is larger
      // than one fetch of a search.
      case "transact" -> {
        try (var producer = producer("transactional.id", topic)) {
          producer.initTransactions();
          for (String key : rest) {
            producer.beginTransaction();
            for (int count = 0; count < 2; count++)
              producer.send(new ProducerRecord<>(topic, 0, key.getBytes(), new byte[200_000])).get();
            if (key.startsWith("aborted")) producer.abortTransaction();
            else producer.commitTransaction();
          }
        }
      }
      // Writes a record in a transaction that stays open until `end`, and answers with its offset.
      case "begin" -> {
        var producer = producer("transactional.id", topic + "-writer", "transaction.timeout.ms", 900_000);
        OPEN_TRANSACTIONS.put(topic, producer);
        producer.initTransactions();
        producer.beginTransaction();
        return producer.send(new ProducerRecord<>(topic, 0, null, new byte[1])).get().offset();
      }
      case "end" -> {
        try (var producer = OPEN_TRANSACTIONS.remove(topic)) {
          producer.commitTransaction();
        }
      }
      // The first record that the group would get, as `KEY HEADER BODY` in hex.
      case "peek" -> {
        try (var consumer = consumer(topic, "classic")) {
          consumer.assign(List.of(first));
          var record = consumer.poll(Duration.ofSeconds(60)).iterator().next();
          var header = record.headers().lastHeader("binary");
          return HEX.formatHex(record.key()) + " " + (header == null ? "-" : HEX.formatHex(header.value())) + " " + HEX.formatHex(record.value());
        }
      }
      // Reads this many records as the group, commits them, and answers with their bodies.
      case "read" -> {
        var bodies = new ArrayList<String>();
        try (var consumer = consumer(topic, "classic")) {
          consumer.subscribe(List.of(topic));
          long deadline = System.nanoTime() + TimeUnit.MINUTES.toNanos(4);
          while (bodies.size() < Integer.parseInt(rest[0])) {
            if (System.nanoTime() > deadline) throw new TimeoutException("only these records have come: " + bodies);
            consumer.poll(Duration.ofMillis(200)).forEach(record -> bodies.add(new String(record.value())));
          }
          consumer.commitSync();
        }
        return String.join(",", bodies);
      }
      // Writes this many records to each partition.
      case "spread" -> {
        try (var producer = producer()) {
          for (var info : producer.partitionsFor(topic))
            for (int nth = 0; nth < Integer.parseInt(rest[1]); nth++)
              producer.send(new ProducerRecord<>(topic, info.partition(), null, (rest[0] + info.partition() + nth).getBytes())).get();
        }
      }
      // Sends one large record, and answers with its body's digest. The arguments are the key, the body's size, and
      // `random` or `zeros`.
      case "send-large" -> {
        byte[] body = new byte[Integer.parseInt(rest[1])];
        if (rest[2].equals("random")) new Random(1).nextBytes(body);
        try (var producer = producer("compression.type", "gzip", "max.request.size", 2 * body.length)) {
          producer.send(new ProducerRecord<>(topic, 0, rest[0].getBytes(), body)).get();
        }
        return digest(body);
      }
      case "bursts" -> workInBursts(topic);
      case "counts" -> {
        return COUNTS.getOrDefault(topic, "0 0 0");
      }
      case "leave" -> MEMBERS.remove(topic).countDown();
      case "history" -> writeHistory(topic.split(","), new Random(Long.parseLong(rest[0])), Integer.parseInt(rest[1]), rest[2].split(","));
      default -> {
        return administer(verb, topic, rest);
      }
    }
    return "";
  }

  static Object administer(String verb, String topic, String[] rest) throws Exception {
    var first = new TopicPartition(topic, 0);
    return switch (verb) {
      case "join" -> join(topic, rest[0], rest.length > 1);
      case "dump" -> dump(topic);
      case "try-partitions" -> tryPartitions(topic);
      case "brokers" -> admin.describeCluster(new DescribeClusterOptions().timeoutMs(5_000)).nodes().get().size();
      // Commits an offset in partition 0. The arguments are the offset and, optionally, the URL-encoded name of another
      // group.
      case "commit" -> {
        String group = rest.length > 1 ? URLDecoder.decode(rest[1], "UTF-8") : topic;
        yield admin.alterConsumerGroupOffsets(group, Map.of(first, new OffsetAndMetadata(Long.parseLong(rest[0])))).all().get();
      }
      case "committed" -> committed(topic).containsKey(first) ? committed(topic).get(first).offset() : "none";
      case "written" -> written(topic);
      case "lag" -> written(topic) - committed(topic).values().stream().mapToLong(OffsetAndMetadata::offset).sum();
      case "coordinator" -> group(topic).coordinator().id();
      case "assigned" -> joined(group(topic).members().stream().map(member -> member.assignment().topicPartitions().size()));
      case "in-sync" -> described(topic).partitions().stream().allMatch(one -> one.isr().size() == one.replicas().size());
      case "remove-before" -> admin.deleteRecords(Map.of(first, RecordsToDelete.beforeOffset(Long.parseLong(rest[0])))).all().get();
      case "delete" -> admin.deleteTopics(List.of(topic)).all().get();
      case "grow" -> admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(Integer.parseInt(rest[0])))).all().get();
      // The arguments are the numbers of partitions and of replicas, and settings as `NAME=VALUE`.
      case "create" -> create(new NewTopic(topic, Integer.parseInt(rest[0]), Short.parseShort(rest[1])), rest);
      // The argument lists the broker ids of each partition: `01,12` puts partition 0 on brokers 0 and 1, and partition
      // 1 on brokers 1 and 2.
      case "create-on" -> {
        var brokers = new HashMap<Integer, List<Integer>>();
        for (String digits : rest[0].split(",")) brokers.put(brokers.size(), digits.chars().mapToObj(digit -> digit - '0').toList());
        yield create(new NewTopic(topic, brokers), rest);
      }
      // `NAME=VALUE` changes a setting, and `NAME` reads it.
      case "configure" -> {
        var resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
        String[] pair = rest[0].split("=");
        if (pair.length == 1) yield admin.describeConfigs(List.of(resource)).all().get().get(resource).get(pair[0]).value();
        var change = new AlterConfigOp(new ConfigEntry(pair[0], pair[1]), AlterConfigOp.OpType.SET);
        yield admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all().get();
      }
      // The settings and ACLs that were made for this very topic.
      case "own-settings" -> {
        var resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
        var settings = admin.describeConfigs(List.of(resource)).all().get().get(resource).entries().stream()
            .filter(one -> one.source() == ConfigEntry.ConfigSource.DYNAMIC_TOPIC_CONFIG).map(one -> one.name() + "=" + one.value());
        var filter = new AclBindingFilter(new ResourcePatternFilter(ResourceType.TOPIC, topic, PatternType.LITERAL), AccessControlEntryFilter.ANY);
        yield joined(settings.sorted()) + " " + admin.describeAcls(filter).values().get();
      }
      // With the user, the type of resource, and the operation.
      case "allow", "deny", "revoke" -> {
        var resource = new ResourcePattern(ResourceType.fromString(rest[1]), rest[1].equals("cluster") ? Resource.CLUSTER_NAME : topic, PatternType.LITERAL);
        var permission = verb.equals("deny") ? AclPermissionType.DENY : AclPermissionType.ALLOW;
        var entry = new AccessControlEntry("User:" + rest[0], "*", SecurityUtils.operation(rest[2]), permission);
        if (verb.equals("revoke")) yield admin.deleteAcls(List.of(new AclBinding(resource, entry).toFilter())).all().get();
        yield admin.createAcls(List.of(new AclBinding(resource, entry))).all().get();
      }
      default -> throw new IllegalArgumentException(verb);
    };
  }

  static Object create(NewTopic topic, String[] words) throws Exception {
    var pairs = Stream.of(words).map(word -> word.split("=")).filter(pair -> pair.length == 2);
    return admin.createTopics(List.of(topic.configs(pairs.collect(Collectors.toMap(pair -> pair[0], pair -> pair[1]))))).all().get();
  }

  static String joined(Stream<?> items) {
    return items.map(String::valueOf).collect(Collectors.joining(","));
  }

  static ConsumerGroupDescription group(String name) throws Exception {
    return admin.describeConsumerGroups(List.of(name)).all().get().get(name);
  }

  static Map<TopicPartition, OffsetAndMetadata> committed(String group) throws Exception {
    return admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get();
  }

  static TopicDescription described(String topic) throws Exception {
    return admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic);
  }

  static List<TopicPartition> partitionsOf(String topic) throws Exception {
    return described(topic).partitions().stream().map(one -> new TopicPartition(topic, one.partition())).toList();
  }

  /**
   * Reads a partition's end offset with a consumer. The admin client would keep asking a dead leader until its timeout.
   */
  static synchronized long endOf(TopicPartition partition) {
    return offsets.endOffsets(List.of(partition)).get(partition);
  }

  static long written(String topic) throws Exception {
    long sum = 0;
    for (var partition : partitionsOf(topic)) sum += endOf(partition);
    return sum;
  }

  /** Runs a member of the topic's group until the command `leave`, and then returns the bodies that it has read. */
  static String join(String topic, String protocol, boolean commits) {
    var left = MEMBERS.computeIfAbsent(topic, name -> new CountDownLatch(1));
    var bodies = new ArrayList<String>();
    try (var consumer = consumer(topic, protocol)) {
      consumer.subscribe(List.of(topic));
      while (left.getCount() > 0) {
        var records = consumer.poll(Duration.ofMillis(200));
        records.forEach(record -> bodies.add(new String(record.value())));
        if (commits && !records.isEmpty()) consumer.commitSync();
      }
    }
    return joined(bodies.stream());
  }

  /**
   * Every ten seconds a member handles 100 records at once, and commits. It stays with one partition for two such bursts, while the
   * others rest. A producer writes four records a second meanwhile. Both end when the member is told to leave.
   */
  static void workInBursts(String topic) throws Exception {
    var left = MEMBERS.computeIfAbsent(topic, name -> new CountDownLatch(1));
    var partitions = partitionsOf(topic);
    var own = settings("group.id", topic, "enable.auto.commit", false, "auto.offset.reset", "earliest", "max.poll.records", 100);
    try (var producer = producer(); var consumer = new KafkaConsumer<>(own, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      int written = 0;
      int consumed = 0;
      while (written < 3_000) producer.send(new ProducerRecord<>(topic, written++ % partitions.size(), null, new byte[10]));
      producer.flush();
      consumer.subscribe(List.of(topic));
      for (int burst = 0; left.getCount() > 0; burst++) {
        if (burst > 0) {
          consumer.pause(partitions);
          consumer.resume(List.of(partitions.get(burst / 2 % partitions.size())));
        }
        while (consumed < 100 * (burst + 1) && left.getCount() > 0) consumed += consumer.poll(Duration.ofMillis(200)).count();
        consumer.commitSync();
        COUNTS.put(topic, System.currentTimeMillis() + " " + written + " " + consumed);
        for (int nth = 0; nth < 40 && !left.await(250, TimeUnit.MILLISECONDS); nth++)
          producer.send(new ProducerRecord<>(topic, written++ % partitions.size(), null, new byte[10]));
      }
    }
  }

  /**
   * One producer for each codec writes the same records to all topics. The first three producers interleave their
   * transactions, and abort about half of them.
   */
  static void writeHistory(String[] topics, Random random, int partitions, String[] codecs) throws Exception {
    Collections.shuffle(Arrays.asList(codecs), random);
    var producers = new ArrayList<KafkaProducer<byte[], byte[]>>();
    boolean[] isOpen = new boolean[3];
    for (int at = 0; at < codecs.length; at++) {
      boolean transacts = at < isOpen.length;
      producers.add(producer("compression.type", codecs[at], "transactional.id", transacts ? "history-" + at : null));
      if (transacts) producers.get(at).initTransactions();
    }
    for (int step = 0; step < 30; step++) {
      int at = random.nextInt(codecs.length);
      var producer = producers.get(at);
      if (at < isOpen.length && !isOpen[at]) producer.beginTransaction();
      var sends = new ArrayList<Future<RecordMetadata>>();
      for (int count = 1 + random.nextInt(30); count > 0; count--) {
        int partition = random.nextInt(partitions);
        byte[] key = {(byte) partition, (byte) (120 + random.nextInt(16))};
        byte[] value = new byte[random.nextInt(40) == 0 ? 400_000 : random.nextInt(50)];
        random.nextBytes(value);
        boolean isTombstone = random.nextInt(10) == 0;
        for (String topic : topics) {
          var record = new ProducerRecord<>(topic, partition, key, isTombstone ? null : value);
          if (count % 3 == 0) record.headers().add("twice", key).add("twice", null);
          sends.add(producer.send(record));
        }
      }
      for (var send : sends) send.get();
      if (at >= isOpen.length) continue;
      isOpen[at] = random.nextInt(3) == 0;
      if (isOpen[at]) continue;
      if (random.nextBoolean()) producer.commitTransaction();
      else producer.abortTransaction();
    }
    for (int at = 0; at < isOpen.length; at++) if (isOpen[at]) producers.get(at).abortTransaction();
    producers.forEach(KafkaProducer::close);
  }

  static String digest(byte[] bytes) throws Exception {
    return bytes == null ? "-" : HEX.formatHex(MessageDigest.getInstance("MD5").digest(bytes), 0, 4);
  }

  /** All committed records, partition by partition. */
  static String dump(String topic) throws Exception {
    var records = new ArrayList<ConsumerRecord<byte[], byte[]>>();
    try (var consumer = consumer(null, "classic")) {
      consumer.assign(partitionsOf(topic));
      for (var partition : consumer.assignment())
        for (long end = endOf(partition); consumer.position(partition) < end; ) consumer.poll(Duration.ofMillis(100)).forEach(records::add);
    }
    records.sort(Comparator.comparingInt(ConsumerRecord::partition));
    var lines = new ArrayList<String>();
    for (var record : records) {
      String line = record.partition() + ":" + record.offset() + ":" + record.timestamp() + ":" + digest(record.key()) + ":" + digest(record.value());
      for (var header : record.headers()) line += ":" + header.key() + "=" + digest(header.value());
      lines.add(line);
    }
    return joined(lines.stream());
  }

  /** The partitions that take no write, and after a slash those that a consumer cannot read. */
  static String tryPartitions(String topic) throws Exception {
    List<Integer> unwritable = new ArrayList<>(), unreadable = new ArrayList<>();
    try (var producer = producer("request.timeout.ms", 10_000, "delivery.timeout.ms", 15_000); var consumer = consumer(null, "classic")) {
      var partitions = partitionsOf(topic);
      var sends = partitions.stream().map(one -> producer.send(new ProducerRecord<>(topic, one.partition(), null, new byte[1]))).toList();
      for (var partition : partitions) {
        try {
          consumer.endOffsets(List.of(partition), Duration.ofSeconds(15));
        } catch (org.apache.kafka.common.errors.TimeoutException timeout) {
          unreadable.add(partition.partition());
        }
        try {
          sends.get(partition.partition()).get();
        } catch (ExecutionException refusal) {
          unwritable.add(partition.partition());
        }
      }
    }
    return joined(unwritable.stream()) + "/" + joined(unreadable.stream());
  }
}
