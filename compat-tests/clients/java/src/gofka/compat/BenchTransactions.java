package gofka.compat;

import java.util.UUID;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.producer.ProducerRecord;

/**
 * {@code Bench transactions}: each of {@code --producers} commits transactions of three records. It
 * prints their number after each {@code --seconds}, until its input is closed.
 */
final class BenchTransactions {
    /** For the JIT compiler of this client. */
    private static final long WARM_MS = 10_000;

    private BenchTransactions() {}

    static void measure(Cluster cluster, Args args) throws Exception {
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
                    // The sender looks for unsent batches before it takes the next request, without
                    // a lock. On a busy machine, EndTxn could otherwise overtake the records.
                    producer.flush();
                    producer.commitTransaction();
                    commits.incrementAndGet();
                }
            }).start();
        }
        Thread.sleep(WARM_MS);
        Bench.ready();
        commits.set(0);
        long period = Long.parseLong(args.get("seconds"));
        Executors.newSingleThreadScheduledExecutor().scheduleAtFixedRate(
                () -> Bench.printCount(commits.getAndSet(0)), period, period, TimeUnit.SECONDS);
        System.in.readAllBytes();
    }
}
