// Commits and aborts transactions, and fences a producer. Then inspects the transaction with the admin client. The Java
// client uses transaction.version 2, and its group uses the consumer protocol (KIP-848).
//
//   java -cp 'libs/*' TransactionClient.java HOST:PORT,… TOPIC
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class TransactionClient {
    private static final int PARTITIONS = 3;
    private static String servers;
    private static String topic;
    private static KafkaConsumer<String, String> consumer;

    static KafkaProducer<String, String> start() {
        var producer = new KafkaProducer<>(
                Map.<String, Object>of("bootstrap.servers", servers, "transactional.id", topic),
                new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        return producer;
    }

    static void write(KafkaProducer<String, String> producer, String value, long offset) {
        producer.beginTransaction();
        for (int partition = 0; partition < PARTITIONS; partition++) {
            producer.send(new ProducerRecord<>(topic, partition, null, value));
        }
        producer.sendOffsetsToTransaction(
                Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(offset)), consumer.groupMetadata());
        producer.flush();
    }

    public static void main(String[] args) throws Exception {
        servers = args[0];
        topic = args[1];
        var first = new TopicPartition(topic, 0);
        consumer = new KafkaConsumer<>(Map.<String, Object>of("bootstrap.servers", servers, "group.id", topic,
                "group.protocol", "consumer", "isolation.level", "read_committed", "enable.auto.commit", false,
                "auto.offset.reset", "earliest"), new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        long deadline = System.nanoTime() + Duration.ofSeconds(60).toNanos();
        while (consumer.assignment().size() < PARTITIONS && System.nanoTime() < deadline) {
            consumer.poll(Duration.ofMillis(50));
        }
        consumer.seekToBeginning(consumer.assignment());

        var zombie = start();
        write(zombie, "first", 1);
        zombie.commitTransaction();
        write(zombie, "aborted", 2);
        zombie.abortTransaction();
        write(zombie, "fenced", 3);
        try (var admin = Admin.create(Map.of("bootstrap.servers", servers))) {
            var open = admin.describeTransactions(List.of(topic)).description(topic).get();
            var producers = admin.describeProducers(List.of(first)).partitionResult(first).get().activeProducers();
            long start = producers.get(0).currentTransactionStartOffset().orElse(-1);
            boolean listed = admin.listTransactions().all().get().stream()
                    .anyMatch(t -> t.transactionalId().equals(topic));
            System.out.println(open.state() + " in epoch " + open.producerEpoch() + " with "
                    + open.topicPartitions().size() + " partitions from offset " + start + ", listed " + listed);
        }

        var successor = start();
        try {
            zombie.commitTransaction();
            System.exit(1);
        } catch (ProducerFencedException expected) {
            zombie.close(Duration.ZERO);
        }
        List<Long> offsets = new ArrayList<>(List.of(consumer.committed(Set.of(first)).get(first).offset()));
        write(successor, "last", 4);
        successor.commitTransaction();
        successor.close();
        offsets.add(consumer.committed(Set.of(first)).get(first).offset());
        List<String> values = new ArrayList<>();
        while (Collections.frequency(values, "last") < PARTITIONS && System.nanoTime() < deadline) {
            consumer.poll(Duration.ofSeconds(1)).forEach(record -> values.add(record.value()));
        }
        consumer.close();
        Collections.sort(values);
        System.out.println("offsets " + offsets + ", values " + String.join(" ", values));
    }
}
