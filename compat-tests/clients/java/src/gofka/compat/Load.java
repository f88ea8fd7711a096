package gofka.compat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;

/**
 * Clients of the tests of faults: a producer that writes until SIGTERM and waits for its answers,
 * and a group of one that reads meanwhile.
 */
final class Load {
    /** How long the reader may take for the records that were acknowledged. */
    private static final long READ_TIMEOUT_MS = 90_000;

    private final Journal journal;
    private final Cluster cluster;
    private final int number;
    private final String inFlight;
    /** Of each partition, the offset after the last record that was acknowledged. */
    private final Map<Integer, Long> ends = new ConcurrentHashMap<>();
    private volatile boolean over;
    private volatile boolean flushed;
    /** Whether everything that was acknowledged was read, too. */
    private volatile boolean done;

    private Load(Args a) throws IOException {
        journal = new Journal(a.get("out"));
        cluster = new Cluster(a.get("bootstrap"), "load");
        number = Integer.parseInt(a.get("first"));
        inFlight = a.has("in-flight") ? a.get("in-flight") : "5";
    }

    static void run(Args a) throws Exception {
        Load load = new Load(a);
        Thread main = Thread.currentThread();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            load.over = true;
            try {
                main.join();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
            // Else the JVM says that SIGTERM ended it.
            Runtime.getRuntime().halt(load.done ? 0 : 1);
        }));
        Thread reader = new Thread(load::read);
        reader.setDaemon(true);
        reader.start();
        load.produce(Integer.parseInt(a.get("partitions")), Integer.parseInt(a.get("rate")));
        load.flushed = true;
        reader.join(READ_TIMEOUT_MS);
        if (!load.done) {
            System.err.println("what was acknowledged is not read");
        }
    }

    private void produce(int partitions, int rate) throws InterruptedException {
        Random random = new Random();
        int sequence = 0;
        try (var producer = cluster.producer(
                "acks", "all", "enable.idempotence", "true", "linger.ms", "2",
                "max.in.flight.requests.per.connection", inFlight,
                "delivery.timeout.ms", "600000", "request.timeout.ms", "2000",
                "max.block.ms", "600000", "socket.connection.setup.timeout.ms", "1000",
                "reconnect.backoff.max.ms", "500")) {
            for (; !over; sequence++) {
                send(producer, sequence, random.nextInt(partitions), random.nextLong());
                Thread.sleep(1000 / rate);
            }
        }
        journal.line("E " + number + " " + sequence);
    }

    private void send(KafkaProducer<byte[], byte[]> producer, int sequence, int partition,
            long noise) {
        String name = number + " " + sequence;
        byte[] value = (number + "/" + sequence + "/" + Long.toHexString(noise))
                .getBytes(StandardCharsets.US_ASCII);
        journal.line("S " + name + " " + partition + " " + Journal.checksum(value) + " "
                + Journal.now());
        // Its own, since Kafka names another when it is sent a batch again that it has.
        long timestamp = System.currentTimeMillis();
        var record = new ProducerRecord<byte[], byte[]>("load", partition, timestamp, null, value);
        producer.send(record, (place, error) -> {
            if (error != null) {
                journal.line("F " + name + " " + partition + " " + error);
            } else {
                ends.merge(partition, place.offset() + 1, Math::max);
                journal.line("A " + name + " " + partition + " " + place.offset() + " "
                        + timestamp + " " + Journal.now());
            }
        });
    }

    /** Reads until it has all that was acknowledged to the producer. */
    private void read() {
        Map<Integer, Long> positions = new HashMap<>();
        try (var consumer = cluster.consumer(
                "group.id", "readers-" + number, "enable.auto.commit", "true",
                "request.timeout.ms", "3000", "default.api.timeout.ms", "60000",
                "socket.connection.setup.timeout.ms", "1000", "reconnect.backoff.max.ms", "500")) {
            consumer.subscribe(List.of("load"));
            while (!flushed || ends.entrySet().stream().anyMatch(
                    end -> positions.getOrDefault(end.getKey(), 0L) < end.getValue())) {
                for (var record : consumer.poll(Cluster.POLL)) {
                    positions.put(record.partition(), record.offset() + 1);
                    journal.line(line(record));
                }
            }
            done = true;
        }
    }

    private static String line(ConsumerRecord<byte[], byte[]> record) {
        String[] name = new String(record.value(), StandardCharsets.US_ASCII).split("/", 3);
        return "L " + record.partition() + " " + record.offset() + " " + name[0] + " " + name[1]
                + " " + record.timestamp() + " " + Journal.checksum(record.value()) + " "
                + Journal.now();
    }
}
