package gofka.compat;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Apache Kafka's VerifiableConsumer in a process of its own: a member that can be killed. */
final class ToolProcess {
    private static final Pattern PARTITION = Pattern.compile("\"partition\":(\\d+)");
    private static final Pattern CONSUMED = Pattern.compile(
            "\"partition\":(\\d+),\"count\":\\d+,\"minOffset\":(\\d+),\"maxOffset\":(\\d+)");

    final Set<String> seen = ConcurrentHashMap.newKeySet();
    volatile int assigned;
    /** Is ended by its handle: its own methods close the output before all of it is read. */
    private final Process process;

    ToolProcess(Cluster c, String group) throws IOException {
        List<String> arguments = Login.arguments("VerifiableConsumer", c.bootstrap,
                "--bootstrap-server", c.bootstrap,
                "--topic", c.topic, "--group-id", group, "--session-timeout", "6000",
                "--reset-policy", "earliest");
        process = Jvm.running("org.apache.kafka.tools.VerifiableConsumer", arguments)
                .redirectError(ProcessBuilder.Redirect.DISCARD).start();
        Thread reader = new Thread(this::follow, "tool-output");
        reader.setDaemon(true);
        reader.start();
    }

    private void follow() {
        try (var lines = new BufferedReader(new InputStreamReader(process.getInputStream()))) {
            for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                if (line.contains("\"name\":\"partitions_assigned\"")) {
                    assigned = (int) PARTITION.matcher(line).results().count();
                } else if (line.contains("\"name\":\"partitions_revoked\"")) {
                    assigned = 0;
                } else if (line.contains("\"name\":\"records_consumed\"")) {
                    consumed(line);
                }
            }
        } catch (IOException e) {
            System.err.println("tool output ended: " + e);
        }
    }

    private void consumed(String line) {
        Matcher m = CONSUMED.matcher(line);
        while (m.find()) {
            for (long o = Long.parseLong(m.group(2)); o <= Long.parseLong(m.group(3)); o++) {
                seen.add(m.group(1) + ":" + o);
            }
        }
    }

    /** SIGTERM: the tool closes its consumer, which leaves the group. */
    void leave() throws InterruptedException {
        process.toHandle().destroy();
        process.waitFor();
    }

    void kill() {
        process.toHandle().destroyForcibly();
    }
}
