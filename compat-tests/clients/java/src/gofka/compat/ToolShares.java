package gofka.compat;

import static gofka.compat.Data.fields;
import static gofka.compat.ToolScenarios.with;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;

/** The tools that are members of share groups. Each group has the name of its topic. */
final class ToolShares {
    private static final String CONSOLE = "consumer.ConsoleShareConsumer";
    private static final String VERIFIABLE = "VerifiableShareConsumer";
    private static final String PERFORMANCE = "ShareConsumerPerformance";
    private static final int LOAD = 10_000;

    private ToolShares() {}

    static Map<String, Object> run(Cluster c) throws Exception {
        Map<String, Object> out = fields();
        try (Cluster console = new Cluster(c.bootstrap, c.topic + "-console");
                Cluster verifiable = new Cluster(c.bootstrap, c.topic + "-verifiable");
                Cluster performance = new Cluster(c.bootstrap, c.topic + "-performance")) {
            console(console, out);
            verifiable(verifiable, out);
            performance(performance, out);
        }
        return fields("tools", out);
    }

    private static void create(Cluster c, int partitions) throws Exception {
        c.create(partitions);
        Queues.set(c, "share.auto.offset.reset", "earliest");
    }

    /** Each step begins with new records, so that it shows what the one before has left. */
    private static void console(Cluster c, Map<String, Object> out) throws Exception {
        create(c, 1);
        Queues.set(c, "share.delivery.count.limit", "3");
        write(c, 0, 5);
        out.put("console_some", printed(c, 2));
        out.put("console_rest", printed(c, 3));
        write(c, 5, 7);
        out.put("console_released", printed(c, 6, "--release"));
        write(c, 7, 9);
        out.put("console_rejected", printed(c, 2, "--reject"));
        write(c, 9, 10);
        out.put("console_last", printed(c, 1));
        out.put("console_lag", settled(c, 1));
    }

    private static void write(Cluster c, int from, int to) throws Exception {
        ToolScenarios.produce(c, ToolScenarios.lines(from, to), "--reader-property",
                "parse.key=true");
    }

    private static List<String> printed(Cluster c, int count, String... args) throws Exception {
        String[] all = {"--topic", c.topic, "--group", c.topic, "--max-messages", "" + count,
            "--timeout-ms", "30000", "--formatter-property", "print.offset=true",
            "--formatter-property", "print.delivery=true", "--formatter-property",
            "print.key=true"};
        return new Tool(c).run(CONSOLE, "", with(all, args)).stream().sorted().toList();
    }

    /** What ShareGroupCommand shows once no partition has a lag. */
    private static List<String> settled(Cluster c, int partitions) throws Exception {
        List<String> lines = new ArrayList<>();
        Cluster.until("the group has no lag", () -> {
            lines.clear();
            lines.addAll(Queues.tool(c, "--describe"));
            return lines.stream().filter(line -> line.endsWith(" 0")).count() == partitions;
        });
        return lines.stream().map(line -> line.replaceAll(" \\d+ 0$", " START 0")).sorted().toList();
    }

    private static void verifiable(Cluster c, Map<String, Object> out) throws Exception {
        create(c, 2);
        Queues.set(c, "share.delivery.count.limit", "2");
        c.produce(2, 12);
        out.put("verifiable_sync", events(c, 12, "--acknowledgement-mode", "sync", "--verbose",
                "--offset-reset-strategy", "earliest"));
        c.produce(2, 12);
        // Of each three, one is released twice, and so given up.
        out.put("verifiable_pattern", events(c, 16, "--acknowledgement-mode", "sync",
                "--ack-pattern", "accept,release,reject"));
        c.produce(2, 12);
        out.put("verifiable_auto", events(c, 12));
        out.put("verifiable_lag", settled(c, 2));
    }

    /** What its events come to: how many answers the records come in is no matter. */
    private static Map<String, Object> events(Cluster c, int count, String... args)
            throws Exception {
        String[] all = {"--topic", c.topic, "--group-id", c.topic, "--max-messages", "" + count};
        TreeSet<String> told = new TreeSet<>();
        Map<String, Integer> offsets = new TreeMap<>();
        Map<String, Integer> types = new TreeMap<>();
        int acknowledged = 0;
        for (String line : new Tool(c).run(VERIFIABLE, "", with(all, args))) {
            JsonNode event = new ObjectMapper().readTree(line.replace(":TIME", ":0"));
            if (!event.has("partitions") || !event.path("success").asBoolean(true)) {
                told.add(line);
                continue;
            }
            for (JsonNode partition : event.get("partitions")) {
                String what = event.get("name").asText() + " " + partition.get("partition") + ":";
                partition.get("offsets").forEach(at -> offsets.merge(what + at, 1, Integer::sum));
            }
            event.path("ackTypeCounts").properties().forEach(
                    type -> types.merge(type.getKey(), type.getValue().asInt(), Integer::sum));
            acknowledged += event.has("success") ? event.get("count").asInt() : 0;
        }
        return fields("told", told, "offsets", offsets, "types", types, "acknowledged",
                acknowledged);
    }

    private static void performance(Cluster c, Map<String, Object> out) throws Exception {
        create(c, 2);
        c.produce(2, LOAD);
        out.put("performance", measured(c, ToolLoads.CONSUMER_METRICS).stream().filter(
                line -> !line.contains(":{") || line.contains(":records-consumed-total:")).toList());
        c.produce(2, LOAD, "compression.type", "lz4");
        out.put("performance_threads", measured(c, "--threads", "3", "--show-consumer-stats",
                "--fetch-size", "20000"));
        out.put("performance_lag", settled(c, 2));
    }

    /** Rates and times are left out, and so is which member has got how much. */
    private static List<String> measured(Cluster c, String... args) throws Exception {
        String[] all = {"--topic", c.topic, "--group", c.topic, "--num-records", "" + LOAD,
            "--timeout", "30000"};
        return new Tool(c).run(PERFORMANCE, "", with(all, args)).stream().map(line -> {
            String[] cells = line.split(", ");
            return cells.length == 7 && Character.isDigit(line.charAt(0))
                    ? cells[2] + " MB, " + cells[5] + " records"
                    : line.replaceAll(" metrics- .*", " metrics");
        }).toList();
    }
}
