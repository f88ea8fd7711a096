package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;

/** Spring Boot: the broker lives as long as the JVM, like Spring's cached context. */
@SpringBootTest(properties = "spring.kafka.consumer.auto-offset-reset=earliest")
class OrderListenerTest {
    static final GofkaDev GOFKA = new GofkaDev();

    @SpringBootApplication
    static class Shop {
        final BlockingQueue<String> orders = new LinkedBlockingQueue<>();

        @KafkaListener(topics = "orders", groupId = "billing")
        void receive(String order) {
            orders.add(order);
        }
    }

    @DynamicPropertySource
    static void connect(DynamicPropertyRegistry properties) {
        properties.add("spring.kafka.bootstrap-servers", GOFKA::bootstrapServers);
    }

    @Autowired
    Shop shop;
    @Autowired
    KafkaTemplate<String, String> kafka;

    @Test
    void anOrderArrivesThoughItsFirstWriteFails() throws Exception {
        int rule = GOFKA.addRule("{\"api\": \"Produce\", \"error\": \"NOT_ENOUGH_REPLICAS\"}");
        kafka.send("orders", "tea");
        assertEquals("tea", shop.orders.poll(2, TimeUnit.MINUTES));
        GOFKA.awaitHit(rule);
    }
}
