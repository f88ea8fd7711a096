package gofka.compat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.Optional;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.CheckpointListener;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.runtime.state.FunctionInitializationContext;
import org.apache.flink.runtime.state.FunctionSnapshotContext;
import org.apache.flink.streaming.api.checkpoint.CheckpointedFunction;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Copies the topic "in" to "out" exactly once, and continues from the last checkpoint.
 *
 * <p>Arguments: BOOTSTRAP STATE_DIRECTORY NAMING_STRATEGY
 */
public class Copy {
    public static void main(String[] args) throws Exception {
        Path state = Path.of(args[1]);
        Configuration settings = new Configuration();
        settings.setString("execution.checkpointing.interval", "1 s");
        settings.setString("execution.checkpointing.dir", state.toUri().toString());
        settings.setString("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION");
        settings.setString("restart-strategy.type", "fixed-delay");
        settings.setString("restart-strategy.fixed-delay.attempts", "100");
        settings.setString("rest.bind-address", "127.0.0.1");
        settings.setString("jobmanager.bind-host", "127.0.0.1");
        lastCheckpoint(state).ifPresent(path -> settings.setString("execution.state-recovery.path", path.toUri().toString()));

        KafkaSource<String> source = KafkaSource.<String>builder()
                .setBootstrapServers(args[0])
                .setTopics("in")
                .setGroupId("flink")
                .setStartingOffsets(OffsetsInitializer.earliest())
                .setValueOnlyDeserializer(new SimpleStringSchema())
                .build();
        KafkaRecordSerializationSchema<String> records = KafkaRecordSerializationSchema.<String>builder()
                .setTopic("out")
                .setValueSerializationSchema(new SimpleStringSchema())
                .build();
        KafkaSink<String> sink = KafkaSink.<String>builder()
                .setBootstrapServers(args[0])
                .setRecordSerializer(records)
                .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
                .setTransactionalIdPrefix("flink")
                .setTransactionNamingStrategy(TransactionNamingStrategy.valueOf(args[2]))
                .setProperty("transaction.timeout.ms", "900000")
                .build();

        StreamExecutionEnvironment job = StreamExecutionEnvironment.createLocalEnvironment(2, settings);
        // In a chain, the sink would commit before Halt learns of the checkpoint.
        job.disableOperatorChaining();
        job.fromSource(source, WatermarkStrategy.noWatermarks(), "in").uid("in")
                .map(new Halt(state.resolve("halt").toString())).uid("halt")
                .sinkTo(sink).uid("out");
        job.execute();
    }

    static Optional<Path> lastCheckpoint(Path state) throws Exception {
        try (var files = Files.walk(state)) {
            return files.filter(file -> file.endsWith("_metadata"))
                    .max(Comparator.comparingLong(file -> file.toFile().lastModified()));
        }
    }

    /** Once a file exists, ends the JVM between the next checkpoint with records and its commit. */
    static class Halt implements MapFunction<String, String>, CheckpointedFunction, CheckpointListener {
        private final String file;
        private boolean isDue;
        private long checkpoint = Long.MAX_VALUE;

        Halt(String file) {
            this.file = file;
        }

        @Override
        public String map(String value) {
            isDue |= Files.exists(Path.of(file));
            return value;
        }

        @Override
        public void snapshotState(FunctionSnapshotContext context) {
            if (isDue) {
                checkpoint = Math.min(checkpoint, context.getCheckpointId());
            }
        }

        @Override
        public void initializeState(FunctionInitializationContext context) {}

        @Override
        public void notifyCheckpointComplete(long completed) {
            if (completed >= checkpoint) {
                Runtime.getRuntime().halt(42);
            }
        }
    }
}
