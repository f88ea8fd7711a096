import java.util.Collections;
import java.util.Properties;
import java.util.Set;
import org.apache.kafka.clients.admin.AdminClient;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java client of Kafka 0.11. tests/clients/old_clients.rs has the commands. */
public class WithJavaClient {
    public static void main(String[] args) throws Exception {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", args[1]);

        switch (args[0]) {
            case "create" -> create(settings, args[2]);
            case "produce" -> produce(settings, args);
            default -> consume(settings, args[2], Integer.parseInt(args[3]));
        }
    }

    static void create(Properties settings, String topic) throws Exception {
        try (AdminClient admin = AdminClient.create(settings)) {
            NewTopic wanted = new NewTopic(topic, 1, (short) 1);
            wanted.configs(Collections.singletonMap("retention.ms", "86400000"));
            admin.createTopics(Set.of(wanted)).all().get();

            ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
            Config config = admin.describeConfigs(Set.of(resource)).all().get().get(resource);
            if (config.get("retention.ms").isDefault() || !config.get("segment.ms").isDefault()) {
                throw new AssertionError("the defaults are wrong: " + config.entries());
            }
        }
    }

    static void produce(Properties settings, String[] args) throws Exception {
        settings.put("compression.type", args[3]);
        var text = new StringSerializer();

        try (var producer = new KafkaProducer<>(settings, text, text)) {
            for (int at = 4; at < args.length; at++) {
                producer.send(new ProducerRecord<>(args[2], args[at])).get();
            }
        }
    }

    static void consume(Properties settings, String topic, int count) {
        settings.put("group.id", topic);
        settings.put("auto.offset.reset", "earliest");
        var text = new StringDeserializer();

        try (var consumer = new KafkaConsumer<>(settings, text, text)) {
            consumer.subscribe(Set.of(topic));
            while (count > 0) {
                for (ConsumerRecord<String, String> record : consumer.poll(1000)) {
                    System.out.println(record.offset() + " " + record.value());
                    count--;
                }
            }
            consumer.commitSync();
        }
    }
}
