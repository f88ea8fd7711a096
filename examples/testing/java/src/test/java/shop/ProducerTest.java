package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

/** Plain JUnit: each test gets a new broker. */
class ProducerTest {
    @AutoClose
    final GofkaDev gofka = new GofkaDev();

    @Test
    void aLostResponseWritesNoDuplicate() throws Exception {
        int rule = gofka.addRule("{\"api\": \"Produce\", \"lose_response\": true}");
        Map<String, Object> settings = Map.of("bootstrap.servers", gofka.bootstrapServers());
        var text = new StringSerializer();
        try (var producer = new KafkaProducer<>(settings, text, text)) {
            assertEquals(0, producer.send(new ProducerRecord<>("orders", "tea")).get().offset());
            assertEquals(1, producer.send(new ProducerRecord<>("orders", "cocoa")).get().offset());
        }
        gofka.awaitHit(rule);
    }
}
