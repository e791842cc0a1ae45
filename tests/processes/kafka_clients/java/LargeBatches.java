// Writes an uncompressed batch of about 800 KB to each topic. Reads the batch back after the broker has compressed it:
//
//   java -cp 'libs/*' LargeBatches.java HOST:PORT,… TOPIC…
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.Random;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class LargeBatches {
    public static void main(String[] args) throws Exception {
        Properties options = new Properties();
        options.put("bootstrap.servers", args[0]);
        Random random = new Random(1);
        StringBuilder text = new StringBuilder();
        while (text.length() < 800_000) text.append("word").append(random.nextInt(5000)).append(' ');
        String value = text.toString();
        try (var producer = new KafkaProducer<>(options, new StringSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<>(options, new StringDeserializer(), new StringDeserializer())) {
            for (int i = 1; i < args.length; i++) {
                long offset = producer.send(new ProducerRecord<>(args[i], 0, "key", value)).get().offset();
                TopicPartition partition = new TopicPartition(args[i], 0);
                consumer.assign(List.of(partition));
                consumer.seek(partition, offset);
                List<String> read = new ArrayList<>();
                consumer.poll(Duration.ofSeconds(60)).forEach(record -> read.add(record.value()));
                if (!read.equals(List.of(value))) {
                    throw new IllegalStateException(args[i] + ": the records read differ from the record written");
                }
            }
        }
        System.out.println("ok: " + (args.length - 1) + " topics");
    }
}
