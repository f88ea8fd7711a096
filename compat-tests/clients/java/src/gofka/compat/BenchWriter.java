package gofka.compat;

import java.lang.management.ManagementFactory;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.HdrHistogram.Histogram;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;

/**
 * A producer that sends {@code --count} records at {@code --rate} a second, whatever the answers
 * do, and {@code --groups} groups of one member that read them. A record's time counts from when it
 * was due, also where the producer itself was held up. With a rate of 0 all are due at once.
 */
final class BenchWriter {
    /** The warm-up has several ends, so that the compiler has seen these, too. */
    private static final int WARM_STRETCHES = 5;
    /** It goes on, for so many at most, while the compiler works for more than this share. */
    private static final int WARM_STRETCHES_MAX = 15;
    private static final double COMPILING_SHARE_MAX = 0.03;
    private static final long ANSWER_TIMEOUT_SECONDS = 300;
    private static final long NANOS_PER_SECOND = 1_000_000_000;

    private final Cluster cluster;
    private final Args args;
    private final long rate;
    private final int groups;
    /** Begins with the time at which it is due. The producer copies it. */
    private final ByteBuffer value;
    private final KafkaProducer<byte[], byte[]> producer;
    private volatile Stretch current;

    /** Times in microseconds, which one thread notes. */
    private static final class Times {
        private final Histogram micros = new Histogram(TimeUnit.HOURS.toMicros(1), 3);
        private final CountDownLatch missing;

        Times(int count) {
            missing = new CountDownLatch(count);
        }

        void note(long due) {
            micros.recordValue((System.nanoTime() - due) / 1000);
            missing.countDown();
        }

        Histogram whenComplete() throws InterruptedException {
            if (!missing.await(ANSWER_TIMEOUT_SECONDS, TimeUnit.SECONDS)) {
                throw new IllegalStateException(missing.getCount() + " records are missing");
            }
            return micros;
        }
    }

    /** Until its records were given to the producer, acknowledged, and read by each group. */
    private record Stretch(Times late, Times acknowledged, List<Times> read) {}

    BenchWriter(Cluster cluster, Args args) throws Exception {
        this.cluster = cluster;
        this.args = args;
        rate = number("rate");
        groups = number("groups");
        value = ByteBuffer.allocate(number("size"));
        new Random(1).nextBytes(value.array());
        cluster.create(number("partitions"));
        cluster.close();
        producer = cluster.producer(
                "acks", "all", "linger.ms", args.get("linger"), "batch.size", args.get("batch"));
    }

    private int number(String name) {
        return Integer.parseInt(args.get(name));
    }

    Map<String, Double> measure() throws InterruptedException {
        for (int group = 0; group < groups; group++) {
            int index = group;
            new Thread(() -> read(index)).start();
        }
        // Connections are made and groups are joined before the time of the warm-up runs.
        send(1);
        warmUp();
        double before = requests();
        Bench.ready();
        Map<String, Double> seen = send(number("count"));
        seen.put("requests", requests() - before);
        return seen;
    }

    private void warmUp() throws InterruptedException {
        var compiler = ManagementFactory.getCompilationMXBean();
        // Without a rate no record's time is looked at, and each stretch fills the disk.
        int most = rate == 0 ? WARM_STRETCHES : WARM_STRETCHES_MAX;
        boolean isCompiling = true;
        for (int i = 0; i < WARM_STRETCHES || (isCompiling && i < most); i++) {
            long begin = System.nanoTime();
            long compiled = compiler.getTotalCompilationTime();
            send(Math.max(1, number("warm") / WARM_STRETCHES));
            double compilingNanos = (compiler.getTotalCompilationTime() - compiled) * 1e6;
            isCompiling = compilingNanos > COMPILING_SHARE_MAX * (System.nanoTime() - begin);
        }
    }

    private double requests() {
        return producer.metrics().entrySet().stream()
                .filter(metric -> metric.getKey().group().equals("producer-metrics")
                        && metric.getKey().name().equals("request-total"))
                .mapToDouble(metric -> (Double) metric.getValue().metricValue()).sum();
    }

    /** Returns when all is acknowledged and read. */
    private Map<String, Double> send(int count) throws InterruptedException {
        Stretch stretch = new Stretch(new Times(count), new Times(count), new ArrayList<>());
        while (stretch.read.size() < groups) {
            stretch.read.add(new Times(count));
        }
        current = stretch;
        long begin = System.nanoTime();
        for (long i = 0; i < count; i++) {
            sendWhenDue(stretch, rate == 0 ? begin : begin + i * NANOS_PER_SECOND / rate);
        }
        Histogram acknowledged = stretch.acknowledged.whenComplete();
        Histogram read = new Histogram(3);
        for (Times group : stretch.read) {
            read.add(group.whenComplete());
        }
        double perSecond = count * 1e9 / (System.nanoTime() - begin);
        double bytes = (double) count * value.capacity();
        Map<String, Double> seen = new HashMap<>(Map.of(
                "count", (double) count, "bytes", bytes, "bytes_read", bytes * groups,
                "per_second", perSecond, "kept", rate == 0 ? 1 : perSecond / rate));
        seen.put("p50_ms", millis(acknowledged, 50));
        seen.put("p99_ms", millis(acknowledged, 99));
        seen.put("p999_ms", millis(acknowledged, 99.9));
        seen.put("late_p99_ms", millis(stretch.late.whenComplete(), 99));
        seen.put("read_p99_ms", millis(read, 99));
        return seen;
    }

    private static double millis(Histogram micros, double percentile) {
        return micros.getValueAtPercentile(percentile) / 1e3;
    }

    private void sendWhenDue(Stretch stretch, long due) {
        for (long wait; (wait = due - System.nanoTime()) > 0; ) {
            LockSupport.parkNanos(wait);
        }
        stretch.late.note(due);
        value.putLong(0, due);
        producer.send(new ProducerRecord<>(cluster.topic, value.array()), (place, error) -> {
            if (error != null) {
                Bench.fail(error);
            }
            stretch.acknowledged.note(due);
        });
    }

    /** Commits every 5 s, or with {@code --commit-each-poll} as OpenMessaging's consumer does. */
    private void read(int group) {
        boolean commits = args.has("commit-each-poll");
        KafkaConsumer<byte[], byte[]> consumer = cluster.consumer(
                "group.id", cluster.topic + "-" + group, "enable.auto.commit", !commits,
                "max.partition.fetch.bytes", 10 << 20);
        consumer.subscribe(List.of(cluster.topic));
        while (true) {
            var records = consumer.poll(Cluster.POLL);
            for (var record : records) {
                current.read.get(group).note(ByteBuffer.wrap(record.value()).getLong());
            }
            if (commits && !records.isEmpty()) {
                consumer.commitAsync();
            }
        }
    }
}
