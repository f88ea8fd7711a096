package gofka.compat;

import java.util.HashSet;
import java.util.Set;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.DltHandler;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.RetryableTopic;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.AfterRollbackProcessor;
import org.springframework.kafka.listener.DefaultAfterRollbackProcessor;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.util.backoff.FixedBackOff;

/**
 * Copies the topic "in" to "out", with a listener that fails for some numbers.
 *
 * <p>Arguments: BOOTSTRAP STATE_DIRECTORY (transactions | retries)
 */
@SpringBootConfiguration(proxyBeanMethods = false)
@EnableAutoConfiguration
@EnableScheduling
public class Copy {
    public static void main(String[] args) {
        SpringApplicationBuilder application = new SpringApplicationBuilder(Copy.class).properties(
                "logging.level.root=warn",
                "spring.kafka.bootstrap-servers=" + args[0],
                "spring.kafka.consumer.group-id=spring",
                "spring.kafka.consumer.auto-offset-reset=earliest",
                "spring.kafka.consumer.properties.session.timeout.ms=10000");

        if (args[2].equals("transactions")) {
            application.sources(InTransactions.class).properties("spring.kafka.producer.transaction-id-prefix=spring-");
        } else {
            application.sources(WithRetries.class);
        }
        application.run();
    }

    /** By default, Spring skips a record after ten rollbacks. */
    @Bean
    public static AfterRollbackProcessor<Object, Object> retryWithoutLimit() {
        return new DefaultAfterRollbackProcessor<>(new FixedBackOff(0, FixedBackOff.UNLIMITED_ATTEMPTS));
    }

    /** Exactly once: each fiftieth number is sent, and then rolled back, before it is sent again. */
    public static class InTransactions {
        private final KafkaTemplate<String, String> kafka;
        private final Set<String> rolledBack = new HashSet<>();

        public InTransactions(KafkaTemplate<String, String> kafka) {
            this.kafka = kafka;
        }

        @KafkaListener(topics = "in")
        public void copy(String number) {
            kafka.send("out", number).join();
            if (Integer.parseInt(number) % 50 == 0 && rolledBack.add(number)) {
                throw new IllegalStateException("the first attempt fails");
            }
        }
    }

    /** At least once: each tenth number needs a retry, and each fiftieth becomes a dead letter. */
    public static class WithRetries {
        private final KafkaTemplate<String, String> kafka;

        public WithRetries(KafkaTemplate<String, String> kafka) {
            this.kafka = kafka;
        }

        @RetryableTopic
        @KafkaListener(topics = "in")
        public void copy(ConsumerRecord<String, String> record) {
            int number = Integer.parseInt(record.value());
            if (number % 50 == 0 || (number % 10 == 0 && record.topic().equals("in"))) {
                throw new IllegalStateException("this attempt fails");
            }
            kafka.send("out", record.value()).join();
        }

        @DltHandler
        public void copyDeadLetter(ConsumerRecord<String, String> record) {
            kafka.send("out", record.value()).join();
        }
    }
}
