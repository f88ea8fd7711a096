package gofka.compat;

import java.util.Map;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.producer.ProducerRecord;

/** {@code Bench transactions}: each of {@code --producers} commits transactions of three records. */
final class BenchTransactions {
    /** For the JIT compiler of this client. */
    private static final long WARM_MS = 5_000;

    private BenchTransactions() {}

    static Map<String, Double> measure(Cluster cluster, Args args) throws InterruptedException {
        AtomicLong commits = new AtomicLong();
        byte[] value = new byte[Integer.parseInt(args.get("size"))];
        for (int index = 0; index < Integer.parseInt(args.get("producers")); index++) {
            var producer = cluster.producer("transactional.id", "bench-" + index, "linger.ms", "0");
            producer.initTransactions();
            new Thread(() -> {
                while (true) {
                    producer.beginTransaction();
                    for (int record = 0; record < 3; record++) {
                        byte[] key = UUID.randomUUID().toString().getBytes();
                        producer.send(new ProducerRecord<>(cluster.topic, key, value));
                    }
                    producer.commitTransaction();
                    commits.incrementAndGet();
                }
            }).start();
        }
        Thread.sleep(WARM_MS);
        Bench.ready();
        commits.set(0);
        Thread.sleep(1_000 * Long.parseLong(args.get("seconds")));
        return Map.of("count", commits.doubleValue());
    }
}
