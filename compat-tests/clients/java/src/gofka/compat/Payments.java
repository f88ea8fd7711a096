package gofka.compat;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes a payment for each order, in transactions. The bug: it commits its offsets outside the
 * transaction. compat-tests/dev/test_applications.py runs it.
 */
record Payments(KafkaConsumer<String, String> consumer, KafkaProducer<String, String> producer) {
    public static void main(String[] arguments) throws IOException {
        String servers = System.getenv("KAFKA_BOOTSTRAP_SERVERS");
        Map<String, Object> reading = Map.of(
                "bootstrap.servers", servers, "group.id", "app", "group.protocol", "consumer",
                "auto.offset.reset", "earliest", "enable.auto.commit", false,
                "isolation.level", "read_committed", "max.poll.records", 5);
        Map<String, Object> writing = Map.of("bootstrap.servers", servers, "transactional.id", "app");
        var decoder = new StringDeserializer();
        var encoder = new StringSerializer();
        try (var consumer = new KafkaConsumer<>(reading, decoder, decoder);
                var producer = new KafkaProducer<>(writing, encoder, encoder)) {
            producer.initTransactions();
            consumer.subscribe(List.of("orders"));
            while (System.in.available() == 0) {
                var orders = poll(consumer);
                if (!orders.isEmpty()) {
                    new Payments(consumer, producer).pay(orders, arguments[0].equals("fixed"));
                }
            }
        }
    }

    private static ConsumerRecords<String, String> poll(KafkaConsumer<String, String> consumer) {
        try {
            return consumer.poll(Duration.ofMillis(100));
        } catch (IllegalStateException revoked) {
            // The client's background thread removes the partitions of a fenced member even while
            // poll() reads their positions. Their next owner starts at the committed offset.
            System.err.println("the poll has failed: " + revoked);
            return ConsumerRecords.empty();
        }
    }

    private void pay(ConsumerRecords<String, String> orders, boolean isFixed) {
        producer.beginTransaction();
        orders.forEach(order -> producer.send(new ProducerRecord<>("results", order.value())));
        if (isFixed) {
            commitTogether(orders);
            return;
        }
        producer.commitTransaction();
        try {
            consumer.commitSync();
        } catch (CommitFailedException error) {
            System.err.println("the commit has failed: " + error);
        }
    }

    private void commitTogether(ConsumerRecords<String, String> orders) {
        try {
            producer.sendOffsetsToTransaction(orders.nextOffsets(), consumer.groupMetadata());
            producer.commitTransaction();
        } catch (CommitFailedException error) {
            producer.abortTransaction();
            for (TopicPartition partition : orders.partitions()) {
                try {
                    consumer.seek(partition, orders.records(partition).get(0).offset());
                } catch (IllegalStateException revoked) {
                    // Its next owner starts at the committed offset.
                }
            }
        }
    }
}
