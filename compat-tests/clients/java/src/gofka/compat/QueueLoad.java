package gofka.compat;

import static gofka.compat.Data.fields;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.TopicPartition;

/**
 * A producer, and members of a share group who accept, release and reject, while the test does
 * things to the brokers. Each line of input is answered once every partition has moved on; the end
 * of the input ends the producer, and what has become of its records is returned.
 */
final class QueueLoad {
    private static final int PARTITIONS = 3;
    private static final int MEMBERS = 2;
    /** As the test has set it. */
    private static final int STATE_PARTITIONS = 3;

    private record Place(int partition, long offset) {}

    private final Cluster c;
    private final PrintStream out;
    private final Set<Place> written = ConcurrentHashMap.newKeySet();
    /** A member has accepted or rejected them. */
    private final Set<Place> handled = ConcurrentHashMap.newKeySet();
    /** When the member heard that this holds. */
    private final Map<Place, Long> confirmed = new ConcurrentHashMap<>();
    private final Set<Place> resurrected = ConcurrentHashMap.newKeySet();
    private final AtomicInteger released = new AtomicInteger();
    private volatile boolean writes = true;
    private volatile boolean reads = true;

    QueueLoad(Cluster c, PrintStream out) {
        this.c = c;
        this.out = out;
    }

    Map<String, Object> run() throws Exception {
        c.create(PARTITIONS);
        Queues.set(c, "share.auto.offset.reset", "earliest");
        // No record is to be given up for what happens to brokers.
        Queues.set(c, "share.delivery.count.limit", "10");
        var threads = Executors.newCachedThreadPool();
        Future<?> producer = threads.submit(this::write);
        List<Future<?>> members = new ArrayList<>();
        for (int i = 0; i < MEMBERS; i++) {
            members.add(threads.submit(this::read));
        }
        var input = new BufferedReader(new InputStreamReader(System.in));
        while (input.readLine() != null) {
            Set<Place> before = Set.copyOf(written);
            await("every partition moves on", members, () -> confirmed.keySet().stream()
                    .filter(place -> written.contains(place) && !before.contains(place))
                    .map(Place::partition).distinct().count() == PARTITIONS);
            out.println("moved on");
        }
        writes = false;
        producer.get();
        await("nothing lags", members, () -> Cluster.outcome(this::requireNoLag).equals("NONE"));
        await("old state is cut off", members, this::isPruned);
        reads = false;
        for (Future<?> member : members) {
            member.get();
        }
        var lost = written.stream().filter(place -> !handled.contains(place));
        return fields("lost", lost.map(Place::toString).toList(),
                "resurrected", resurrected.stream().map(Place::toString).toList(),
                "written", written.size(), "released", released.get());
    }

    private static void await(String what, List<Future<?>> members,
            java.util.concurrent.Callable<Boolean> condition) throws Exception {
        Cluster.until(what, () -> {
            for (Future<?> member : members) {
                if (member.isDone()) {
                    member.get();
                }
            }
            return condition.call();
        });
    }

    private Object requireNoLag() throws Exception {
        var asked = Map.of(c.topic, new ListShareGroupOffsetsSpec());
        var offsets = c.admin().listShareGroupOffsets(asked).all().get().get(c.topic).values();
        if (offsets.stream().filter(it -> it != null && it.lag().orElse(1L) == 0).count() < PARTITIONS) {
            throw new org.apache.kafka.common.KafkaException("it lags");
        }
        return offsets;
    }

    private boolean isPruned() throws Exception {
        Map<TopicPartition, OffsetSpec> asked = new HashMap<>();
        for (int p = 0; p < STATE_PARTITIONS; p++) {
            asked.put(new TopicPartition("__share_group_state", p), OffsetSpec.earliest());
        }
        var starts = c.admin().listOffsets(asked).all().get().values();
        return starts.stream().anyMatch(start -> start.offset() > 0);
    }

    private Void write() throws InterruptedException {
        try (var producer = c.producer("retry.backoff.max.ms", 200, "reconnect.backoff.max.ms", 200)) {
            for (int i = 0; writes; i++) {
                producer.send(Cluster.record(c.topic, PARTITIONS, i), (at, error) -> {
                    if (error == null) {
                        written.add(new Place(at.partition(), at.offset()));
                    }
                });
                Thread.sleep(2);
            }
        }
        return null;
    }

    private void read() {
        try (var consumer = Queues.consumer(c, "reconnect.backoff.max.ms", 200)) {
            while (reads) {
                // What was under way to a member when another one finished it does not count.
                long asked = System.nanoTime() - Duration.ofSeconds(1).toNanos();
                List<Place> done = new ArrayList<>();
                for (ConsumerRecord<byte[], byte[]> record : consumer.poll(Cluster.POLL)) {
                    Place place = new Place(record.partition(), record.offset());
                    if (confirmed.getOrDefault(place, Long.MAX_VALUE) < asked) {
                        resurrected.add(place);
                    }
                    if (record.offset() % 10 == 3 && record.deliveryCount().get() == 1) {
                        consumer.acknowledge(record, AcknowledgeType.RELEASE);
                        released.incrementAndGet();
                        continue;
                    }
                    consumer.acknowledge(record, record.offset() % 10 == 7
                            ? AcknowledgeType.REJECT : AcknowledgeType.ACCEPT);
                    done.add(place);
                }
                handled.addAll(done);
                consumer.commitSync(Duration.ofSeconds(20)).forEach((id, error) -> {
                    TopicPartition partition = id.topicPartition();
                    done.stream().filter(it -> error.isEmpty() && it.partition() == partition.partition())
                            .forEach(it -> confirmed.putIfAbsent(it, System.nanoTime()));
                });
            }
        }
    }
}
