package gofka.compat;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.PrintStream;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;

/**
 * The Java client under the clock, for {@code cargo xtask compare}. Each command says READY when it
 * is warm, measures, and prints one JSON line: {@code write} is {@link BenchWriter}, and {@code
 * read} reads {@code --count} records of the first partition of {@code --topic}, after {@code
 * --warm} records of the topic {@code warm}.
 */
public final class Bench {
    private static final PrintStream OUT = System.out;
    private static final Duration READ_TIMEOUT = Duration.ofSeconds(60);
    private static double cpuWhenReady;

    private Bench() {}

    public static void main(String[] args) throws Exception {
        System.setOut(System.err);
        Thread.setDefaultUncaughtExceptionHandler((thread, cause) -> fail(cause));
        Args a = Args.parse(Arrays.copyOfRange(args, 1, args.length));
        Cluster cluster = new Cluster(a.get("bootstrap"), a.get("topic"));
        Map<String, Double> seen = new HashMap<>(switch (args[0]) {
            case "write" -> new BenchWriter(cluster, a).measure();
            case "read" -> read(cluster, a);
            case "transactions" -> BenchTransactions.measure(cluster, a);
            default -> throw new IllegalArgumentException("no command " + args[0]);
        });
        seen.put("client_cpu_seconds", cpuSeconds() - cpuWhenReady);
        OUT.println(new ObjectMapper().writeValueAsString(seen));
        System.exit(0);
    }

    /** What is measured begins with an empty heap. */
    static void ready() {
        System.gc();
        cpuWhenReady = cpuSeconds();
        OUT.println("READY");
    }

    static void fail(Throwable cause) {
        cause.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    private static double cpuSeconds() {
        return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos() / 1e9;
    }

    private static Map<String, Double> read(Cluster cluster, Args a) {
        try (KafkaConsumer<byte[], byte[]> consumer = cluster.consumer()) {
            readFirst(consumer, "warm", Long.parseLong(a.get("warm")));
            ready();
            long begin = System.nanoTime();
            double bytes = readFirst(consumer, cluster.topic, Long.parseLong(a.get("count")));
            return Map.of("bytes", bytes, "seconds", (System.nanoTime() - begin) / 1e9);
        }
    }

    /** Gives the bytes of the values. */
    private static long readFirst(
            KafkaConsumer<byte[], byte[]> consumer, String topic, long count) {
        consumer.assign(List.of(new TopicPartition(topic, 0)));
        long bytes = 0;
        for (long left = count; left > 0; ) {
            var records = consumer.poll(READ_TIMEOUT);
            if (records.isEmpty()) {
                throw new IllegalStateException(left + " records of " + topic + " do not come");
            }
            for (var record : records) {
                bytes += record.value().length;
            }
            left -= records.count();
        }
        return bytes;
    }
}
