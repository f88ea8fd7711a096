package gofka.compat;

import static gofka.compat.Data.fields;
import static gofka.compat.ToolScenarios.create;
import static gofka.compat.ToolScenarios.with;

import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;

/** The tools that write in transactions, and the one that looks at them and ends them. */
final class ToolTransactions {
    private static final String TRANSACTIONS = "TransactionsCommand";
    private static final Pattern COPIED = Pattern.compile("\"totalProcessed\":(\\d+)");

    private ToolTransactions() {}

    /** One tool writes in transactions, another copies that, with some of its own aborted. */
    static Map<String, Object> copy(Cluster c) throws Exception {
        create(c, 1);
        String copy = c.topic + "-copy";
        c.create(copy, 1, Map.of());
        Map<String, Object> out = fields();
        out.put("sent", ToolLoads.produced(c, "--num-records", "300", "--payload-monotonic",
                "--transactional-id", c.topic + "-load", "--transaction-duration-ms", "5"));
        String[] from = {"--broker-list", c.bootstrap, "--input-topic", c.topic,
            "--input-partition", "0", "--output-topic", copy, "--transactional-id",
            c.topic + "-copier", "--consumer-group", c.topic + "-group"};
        // Without a number, it waits for as many records as there are offsets, ends included.
        var told = new Tool(c).apart("TransactionalMessageCopier", null, with(from,
                "--max-messages", "300", "--transaction-size", "20", "--enable-random-aborts",
                "--use-group-metadata"));
        Matcher copied = COPIED.matcher(told.get(told.size() - 1));
        out.put("copied", copied.find() ? Integer.valueOf(copied.group(1)) : told);
        try (Cluster own = new Cluster(c.bootstrap, copy)) {
            var values = own.read(1, 300, "isolation.level", "read_committed").stream()
                    .map(ConsumerRecord::value).map(String::new).toList();
            out.put("read", values.size());
            out.put("distinct", new HashSet<>(values).size());
        }
        return fields("tools", out);
    }

    private static List<String> run(Cluster c, String action, String... args) throws Exception {
        return new Tool(c).run(TRANSACTIONS, "", with(new String[] {action}, args)).stream()
                .map(ToolTransactions::withoutNumbers).toList();
    }

    /** Ids of producers and times become words; partitions come in any order. */
    private static String withoutNumbers(String line) {
        return line.replaceAll("^\\d+ (\\d+ \\S+ \\d+ \\d{10,})", "ID $1")
                .replaceAll("^(\\d+ \\S+) \\d+ ", "$1 ID ")
                .replaceAll("^(TOPIC\\S* \\d+) \\d+ ", "$1 ID ")
                .replaceAll("\\d{10,} \\d+ ", "TIME AGE ").replaceAll("\\d{10,}", "TIME")
                .replace("TOPIC-1,TOPIC-0", "TOPIC-0,TOPIC-1");
    }

    /** The transactions of this scenario, among those of everybody. */
    private static List<String> listed(Cluster c, String... args) throws Exception {
        return run(c, "list", args).stream().filter(line -> line.contains("Transactional")
                || line.contains("TOPIC") || line.contains("exit")).sorted().toList();
    }

    static Map<String, Object> look(Cluster c) throws Exception {
        create(c, 2);
        String id = c.topic + "-id";
        String[] first = {"--topic", c.topic, "--partition", "0"};
        Map<String, Object> out = fields();
        out.put("unknown", run(c, "describe", "--transactional-id", id));
        try (var producer = c.producer("transactional.id", id, "transaction.timeout.ms", 50_000)) {
            producer.initTransactions();
            out.put("new", run(c, "describe", "--transactional-id", id));
            producer.beginTransaction();
            for (int p = 0; p < 2; p++) {
                producer.send(new ProducerRecord<>(c.topic, p, null, Data.key(p))).get();
            }
            out.put("open", run(c, "describe", "--transactional-id", id));
            out.put("listed", listed(c));
            out.put("long", listed(c, "--duration-filter", "3000000"));
            out.put("by_name", listed(c, "--transactional-id-pattern", ".*" + c.topic + ".*"));
            out.put("by_other_name", listed(c, "--transactional-id-pattern", "none"));
            out.put("by_bad_name", run(c, "list", "--transactional-id-pattern", "(").stream()
                    .map(ToolScenarios::withoutWords).toList());
            out.put("producers", run(c, "describe-producers", first));
            out.put("hanging", run(c, "find-hanging", "--topic", c.topic,
                    "--max-transaction-timeout", "0"));
            out.put("hanging_anywhere", run(c, "find-hanging"));
            out.put("abort_nothing", run(c, "abort", with(first, "--start-offset", "7")));
            out.put("abort", run(c, "abort", with(first, "--start-offset", "0")));
            out.put("producers_after", run(c, "describe-producers", first));
            out.put("open_after", run(c, "describe", "--transactional-id", id));
            out.put("terminate", run(c, "forceTerminateTransaction", "--transactionalId", id));
            Cluster.until("the transaction is over", () -> !run(c, "describe",
                    "--transactional-id", id).toString().contains("Prepare"));
            out.put("terminated", run(c, "describe", "--transactional-id", id));
            out.put("commit", Cluster.outcome(() -> {
                producer.commitTransaction();
                return null;
            }));
        }
        out.put("terminate_unknown",
                run(c, "forceTerminateTransaction", "--transactionalId", id + "-none"));
        out.put("ends", new Tool(c).run(ToolScenarios.OFFSETS, "", "--topic", c.topic));
        out.put("committed", committedRecords(c));
        return fields("tools", out);
    }

    /** Reads both partitions to their ends: a silence would not show that there are none. */
    private static int committedRecords(Cluster c) throws Exception {
        AtomicInteger count = new AtomicInteger();
        try (var all = c.consumer();
                var committed = c.consumer("isolation.level", "read_committed")) {
            var ends = all.endOffsets(c.partitions(2));
            committed.assign(ends.keySet());
            committed.seekToBeginning(ends.keySet());
            Cluster.until("the ends are reached", () -> {
                count.addAndGet(committed.poll(Cluster.POLL).count());
                return ends.keySet().stream().allMatch(p -> committed.position(p) >= ends.get(p));
            });
        }
        return count.get();
    }
}
