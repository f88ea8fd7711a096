import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.KStream;

/**
 * One instance, with two threads, of an application in a streams group: it counts the words of
 * "lines" into "counts", exactly once. Its arguments are the broker and a folder for its state.
 */
public class Counter {
    public static void main(String[] args) {
        var settings = new Properties();
        settings.put("bootstrap.servers", args[0]);
        settings.put("state.dir", args[1]);
        settings.put("application.id", "counter");
        settings.put("application.server", "instance:" + (1 + ProcessHandle.current().pid() % 60000));
        settings.put("group.protocol", "streams");
        settings.put("num.stream.threads", 2);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);

        var builder = new StreamsBuilder();
        KStream<String, String> lines = builder.stream("lines");
        lines.flatMapValues(line -> List.of(line.split(" ")))
                .groupBy((key, word) -> word)
                .count()
                .toStream()
                .mapValues(count -> count.toString())
                .to("counts");
        new KafkaStreams(builder.build(), settings).start();
    }
}
