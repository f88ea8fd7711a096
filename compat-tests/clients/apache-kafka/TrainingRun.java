import java.nio.file.Files;
import java.nio.file.Path;
import kafka.server.KafkaConfig;
import kafka.server.KafkaRaftServer;
import kafka.tools.StorageTool;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.tools.ConsumerPerformance;
import org.apache.kafka.tools.ProducerPerformance;
import org.apache.kafka.tools.TopicCommand;

/**
 * Loads the classes of a broker, its clients and some tools, for the JVM to archive them. Its
 * arguments are an empty directory and two free addresses.
 */
public final class TrainingRun {
    public static void main(String[] args) throws Exception {
        // The broker's threads would keep the JVM alive.
        Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            System.exit(1);
        });
        startBroker(Path.of(args[0]), args[1], args[2]);
        String topic = "--topic a --bootstrap-server " + args[1];
        ProducerPerformance.main(words(topic + " --num-records 9 --record-size 9 --throughput -1"));
        ConsumerPerformance.main(words(topic + " --num-records 9"));
        // This tool ends the JVM.
        TopicCommand.main(words(topic + " --describe"));
    }

    private static void startBroker(Path dir, String broker, String controller) throws Exception {
        String file = Files.writeString(dir.resolve("server.properties"), """
                process.roles=broker,controller
                node.id=0
                listeners=PLAINTEXT://%1$s,CONTROLLER://%2$s
                controller.listener.names=CONTROLLER
                controller.quorum.voters=0@%2$s
                log.dirs=%3$s
                group.initial.rebalance.delay.ms=0
                offsets.topic.num.partitions=1
                offsets.topic.replication.factor=1
                """.formatted(broker, controller, dir.resolve("data"))).toString();
        String id = Uuid.randomUuid().toString();
        StorageTool.execute(new String[] {"format", "-t", id, "-c", file}, System.out);
        new KafkaRaftServer(KafkaConfig.fromProps(Utils.loadProps(file)), Time.SYSTEM).startup();
    }

    private static String[] words(String line) {
        return line.split(" ");
    }
}
