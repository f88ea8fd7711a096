import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Repartitioned;

/**
 * Writes numbers to "input", and copies them to "output" exactly once, through a tiered repartition
 * topic that it purges after each commit. Its arguments are the broker and a folder for its state.
 */
public class Repartitioner {
    public static void main(String[] args) throws Exception {
        var settings = new Properties();
        settings.put("bootstrap.servers", args[0]);
        settings.put("state.dir", args[1]);
        settings.put("application.id", "copier");
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("commit.interval.ms", 10);
        settings.put("repartition.purge.interval.ms", 1);
        settings.put("topic.remote.storage.enable", "true");
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);

        var builder = new StreamsBuilder();
        builder.<String, String>stream("input")
                .repartition(Repartitioned.as("shuffled"))
                .peek((key, value) -> {
                    if (value.equals("0")) {
                        System.out.println("copying");
                    }
                })
                .to("output");
        new KafkaStreams(builder.build(), settings).start();

        Map<String, Object> servers = Map.of("bootstrap.servers", args[0]);
        var source = new KafkaProducer<>(servers, new StringSerializer(), new StringSerializer());
        for (int number = 0; ; number++) {
            source.send(new ProducerRecord<>("input", "key", Integer.toString(number))).get();
        }
    }
}
