// Writes records with a default Java producer and reads each of them back, once and in order:
//
//   java -cp 'libs/*' JavaClient.java HOST:PORT,… TOPIC COUNT [KEY=VALUE of the producer]…
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.PartitionInfo;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class JavaClient {
    private static final Duration PATIENCE = Duration.ofSeconds(60);

    /** Sends `count` records. Returns a map from each partition to its values, in offset order. */
    static Map<Integer, List<String>> write(Properties common, String topic, int count) throws Exception {
        Map<Integer, List<String>> written = new HashMap<>();
        try (var producer = new KafkaProducer<>(common, new StringSerializer(), new StringSerializer())) {
            List<Future<RecordMetadata>> answers = new ArrayList<>();
            for (int i = 0; i < count; i++) {
                answers.add(producer.send(new ProducerRecord<>(topic, "key-" + i % 10, "value-" + i)));
            }
            for (int i = 0; i < count; i++) {
                written.computeIfAbsent(answers.get(i).get().partition(), p -> new ArrayList<>()).add("value-" + i);
            }
        }
        return written;
    }

    static Map<Integer, List<String>> read(Properties common, String topic, int count) {
        Map<Integer, List<String>> read = new HashMap<>();
        try (var consumer = new KafkaConsumer<>(common, new StringDeserializer(), new StringDeserializer())) {
            List<TopicPartition> partitions = new ArrayList<>();
            for (PartitionInfo info : consumer.partitionsFor(topic)) {
                partitions.add(new TopicPartition(topic, info.partition()));
            }
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
            long deadline = System.nanoTime() + PATIENCE.toNanos();
            for (int have = 0; have < count && System.nanoTime() < deadline; ) {
                for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofSeconds(1))) {
                    read.computeIfAbsent(record.partition(), p -> new ArrayList<>()).add(record.value());
                    have++;
                }
            }
        }
        return read;
    }

    public static void main(String[] args) throws Exception {
        Properties common = new Properties();
        common.put("bootstrap.servers", args[0]);
        int count = Integer.parseInt(args[2]);
        Properties forProducer = new Properties();
        forProducer.putAll(common);
        for (int i = 3; i < args.length; i++) {
            String[] setting = args[i].split("=", 2);
            forProducer.put(setting[0], setting[1]);
        }
        Map<Integer, List<String>> written = write(forProducer, args[1], count);
        Map<Integer, List<String>> read = read(common, args[1], count);
        if (!written.equals(read)) {
            System.out.println("written " + written + "\nread    " + read);
            System.exit(1);
        }
        System.out.println("ok: " + count + " records in " + written.size() + " partitions");
    }
}
