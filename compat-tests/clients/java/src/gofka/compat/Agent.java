package gofka.compat;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java client, steered through standard input. compat-tests/dev/agent.py has the commands. */
public final class Agent implements ConsumerRebalanceListener {
    private KafkaProducer<String, String> producer;
    private KafkaConsumer<String, String> consumer;
    private final List<Future<RecordMetadata>> sent = new ArrayList<>();
    private final List<String> received = new ArrayList<>();
    private int assignments;

    public static void main(String[] arguments) throws IOException, InterruptedException {
        Agent agent = new Agent();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            try {
                System.out.println(("ok " + agent.run(line.split(" "))).strip());
            } catch (KafkaException | ExecutionException error) {
                Throwable cause = error;
                while (!(cause instanceof ApiException) && cause.getCause() != null) {
                    cause = cause.getCause();
                }
                int code = Errors.forException(cause).code();
                System.out.println("error " + code + " " + cause.getClass().getSimpleName());
            }
        }
    }

    private String run(String[] words) throws ExecutionException, InterruptedException {
        switch (words[0]) {
            case "producer" -> startProducer(words[1], words[2]);
            case "send" -> {
                for (int at = 2; at < words.length; at++) {
                    sent.add(producer.send(new ProducerRecord<>(words[1], words[at])));
                }
            }
            case "flush" -> {
                List<Future<RecordMetadata>> pending = List.copyOf(sent);
                sent.clear();
                for (Future<RecordMetadata> result : pending) {
                    result.get();
                }
            }
            case "throttled" -> {
                return String.valueOf(producer.metrics().entrySet().stream().anyMatch(it ->
                        it.getKey().name().equals("produce-throttle-time-max")
                                && (double) it.getValue().metricValue() > 0));
            }
            case "begin" -> producer.beginTransaction();
            case "commit-transaction" -> producer.commitTransaction();
            case "consumer" -> startConsumer(words[1], words[2], words[3]);
            case "poll" -> {
                pollUntil(() -> received.size() >= Integer.parseInt(words[1]));
                String values = String.join(" ", received);
                received.clear();
                return values;
            }
            case "await-assignment" -> pollUntil(() -> assignments >= Integer.parseInt(words[1]));
            case "commit" -> consumer.commitSync();
            default -> throw new IllegalArgumentException(words[0]);
        }
        return "";
    }

    private void startProducer(String servers, String kind) {
        Map<String, Object> settings = new HashMap<>(Map.of(
                "bootstrap.servers", servers, "client.id", "app", "linger.ms", 0,
                // Each record is its own batch, so several requests are in flight.
                "batch.size", 0, "enable.idempotence", !kind.equals("plain"),
                "request.timeout.ms", 5000));
        if (kind.equals("transactional")) {
            settings.put("transactional.id", "payments");
        }
        producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        if (kind.equals("transactional")) {
            producer.initTransactions();
        }
    }

    private void startConsumer(String servers, String topic, String protocol) {
        Map<String, Object> settings = new HashMap<>(Map.of(
                "bootstrap.servers", servers, "client.id", "app", "group.id", "billing",
                "group.protocol", protocol, "auto.offset.reset", "earliest",
                "enable.auto.commit", false, "request.timeout.ms", 5000));
        if (protocol.equals("cooperative")) {
            settings.put("group.protocol", "classic");
            settings.put("partition.assignment.strategy", CooperativeStickyAssignor.class.getName());
        }
        if (!protocol.equals("consumer")) {
            settings.putAll(Map.of("heartbeat.interval.ms", 100, "session.timeout.ms", 10_000));
        }
        consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic), this);
    }

    private void pollUntil(BooleanSupplier isDone) {
        while (!isDone.getAsBoolean()) {
            consumer.poll(Duration.ofMillis(20)).forEach(record -> received.add(record.value()));
        }
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        assignments++;
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {}
}
