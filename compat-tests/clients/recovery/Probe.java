import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * A producer and a group consumer with default settings. compat-tests/src/recovery/clients.rs
 * describes the arguments and the output.
 */
public final class Probe {
    private static final long INTERVAL_MS = 50;

    public static void main(String[] arguments) throws InterruptedException {
        String bootstrap = arguments[1];
        String topic = arguments[2];
        new Thread(() -> consume(bootstrap, topic, arguments[3])).start();
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap);
        var text = new StringSerializer();
        var producer = new KafkaProducer<>(settings, text, text);
        while (true) {
            String value = arguments[0] + "@" + System.currentTimeMillis();
            producer.send(new ProducerRecord<>(topic, value), (metadata, error) -> {
                if (error == null) {
                    report("producer", value);
                } else {
                    System.err.println(error);
                }
            });
            Thread.sleep(INTERVAL_MS);
        }
    }

    private static void consume(String bootstrap, String topic, String group) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", group);
        var text = new StringDeserializer();
        var consumer = new KafkaConsumer<>(settings, text, text);
        consumer.subscribe(List.of(topic));
        while (true) {
            try {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    report("consumer", record.value());
                }
            } catch (KafkaException error) {
                System.err.println(error);
            }
        }
    }

    private static void report(String role, String value) {
        System.out.println(role + " " + System.currentTimeMillis() + " " + value);
    }
}
