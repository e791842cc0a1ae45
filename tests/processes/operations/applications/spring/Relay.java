// Copies the topic "input" to the topic "spring" with a transactional listener container. It rolls back some
// transactions on purpose. Usage:
//
//   java -cp 'libs/*:.' relay.Relay HOST:PORT,…
package relay;

import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.EventListener;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.config.ContainerCustomizer;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.event.ConsumerStoppedEvent;
import org.springframework.kafka.listener.ConcurrentMessageListenerContainer;
import org.springframework.kafka.listener.DefaultAfterRollbackProcessor;
import org.springframework.stereotype.Component;
import org.springframework.util.backoff.FixedBackOff;

@SpringBootApplication
public class Relay {
    @Component
    static class Listener {
        private final KafkaTemplate<String, String> template;

        Listener(KafkaTemplate<String, String> template) {
            this.template = template;
        }

        @KafkaListener(topics = "input", groupId = "relay")
        void copy(ConsumerRecord<String, String> record) {
            template.send("spring", record.key(), record.value());
            if (Math.random() < 0.03) {
                template.flush();
                throw new IllegalStateException("a rollback on purpose");
            }
        }

        @EventListener
        void stopped(ConsumerStoppedEvent event) {
            if (event.getReason() != ConsumerStoppedEvent.Reason.NORMAL) Runtime.getRuntime().halt(1);
        }
    }

    // By default, Spring skips a record after ten rollbacks. If the producer is fenced, Spring also skips the remaining
    // records of that poll. This bean prevents both: Spring retries forever, and stops the container when fenced.
    @Bean
    ContainerCustomizer<Object, Object, ConcurrentMessageListenerContainer<Object, Object>> skipNothing() {
        return container -> {
            container.setAfterRollbackProcessor(
                new DefaultAfterRollbackProcessor<>(new FixedBackOff(0, FixedBackOff.UNLIMITED_ATTEMPTS)));
            container.getContainerProperties().setStopContainerWhenFenced(true);
        };
    }

    public static void main(String[] args) {
        SpringApplication application = new SpringApplication(Relay.class);
        application.setDefaultProperties(Map.of(
            "spring.kafka.bootstrap-servers", args[0],
            "spring.kafka.producer.transaction-id-prefix", "relay-",
            "spring.kafka.producer.properties.transaction.timeout.ms", "10000",
            "spring.kafka.consumer.isolation-level", "read_committed",
            "spring.kafka.consumer.auto-offset-reset", "earliest",
            "spring.kafka.consumer.properties.session.timeout.ms", "6000",
            "spring.kafka.consumer.properties.heartbeat.interval.ms", "1000",
            "logging.level.root", "warn"));
        application.run();
    }
}
