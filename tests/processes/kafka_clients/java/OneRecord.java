// Writes one record to a partition that BROKER leads. Prints the record's offset, or the broker's error message:
//
//   java -cp 'libs/*' OneRecord.java HOST:PORT,… TOPIC BROKER
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.PartitionInfo;
import org.apache.kafka.common.serialization.StringSerializer;

public class OneRecord {
    public static void main(String[] args) throws Exception {
        Properties options = new Properties();
        options.put("bootstrap.servers", args[0]);
        // Turn idempotence off, so that the record is sent even if the cluster can't hand out a producer id.
        options.put("enable.idempotence", "false");
        options.put("acks", "all");
        int broker = Integer.parseInt(args[2]);
        try (var producer = new KafkaProducer<>(options, new StringSerializer(), new StringSerializer())) {
            for (PartitionInfo partition : producer.partitionsFor(args[1])) {
                if (partition.leader() == null || partition.leader().id() != broker) continue;
                var record = new ProducerRecord<String, String>(args[1], partition.partition(), null, "one");
                try {
                    System.out.println("written at offset " + producer.send(record).get().offset());
                } catch (ExecutionException e) {
                    System.out.println("refused: " + e.getCause().getMessage());
                }
                return;
            }
        }
        System.out.println("broker " + broker + " leads no partition of " + args[1]);
        System.exit(1);
    }
}
