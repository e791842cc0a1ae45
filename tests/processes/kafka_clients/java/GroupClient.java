// Two Java consumers share a topic as one group. Each must get half of the partitions, and together they must read each
// record once and in order. A later member of the group must resume at their committed offsets.
//
//   java -cp 'libs/*' GroupClient.java HOST:PORT,… TOPIC GROUP classic|consumer
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class GroupClient {
    private static final int COUNT = 200;
    private static final long PATIENCE_MS = 120_000;

    private static final Map<Integer, List<String>> written = new ConcurrentHashMap<>();
    private static final Map<Integer, List<String>> read = new ConcurrentHashMap<>();
    private static final AtomicInteger count = new AtomicInteger();

    /** A group member that runs on its own thread. */
    private static class Member extends Thread {
        private final KafkaConsumer<String, String> consumer;
        private final String topic;
        volatile int partitions = 0;
        volatile boolean leave = false;

        Member(Properties properties, String topic) {
            this.consumer = new KafkaConsumer<>(properties, new StringDeserializer(), new StringDeserializer());
            this.topic = topic;
        }

        @Override
        public void run() {
            consumer.subscribe(List.of(topic));
            while (!leave) {
                for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(100))) {
                    read.computeIfAbsent(record.partition(), p -> new ArrayList<>()).add(record.value());
                    count.incrementAndGet();
                }
                partitions = consumer.assignment().size();
            }
            consumer.close();  // commits, and leaves the group
        }
    }

    static void write(Properties common, String topic) throws Exception {
        try (var producer = new KafkaProducer<>(common, new StringSerializer(), new StringSerializer())) {
            for (int i = 0; i < COUNT; i++) {
                String value = "value-" + System.nanoTime();
                int partition = producer.send(new ProducerRecord<>(topic, "key-" + i, value)).get().partition();
                written.computeIfAbsent(partition, p -> new ArrayList<>()).add(value);
            }
        }
    }

    interface Condition { boolean holds(); }

    static void await(String what, Condition condition) throws Exception {
        for (long end = System.currentTimeMillis() + PATIENCE_MS; !condition.holds(); Thread.sleep(20)) {
            if (System.currentTimeMillis() < end) continue;
            System.out.println("timed out waiting until " + what + "; read " + count.get() + " records");
            System.exit(1);
        }
    }

    public static void main(String[] args) throws Exception {
        Properties common = new Properties();
        common.put("bootstrap.servers", args[0]);
        Properties group = new Properties();
        group.putAll(common);
        group.put("group.id", args[2]);
        group.put("group.protocol", args[3]);
        group.put("auto.offset.reset", "earliest");

        write(common, args[1]);
        Member first = new Member(group, args[1]);
        first.start();
        await("the first member has read all records", () -> count.get() == COUNT && first.partitions > 0);
        int all = first.partitions;
        Member second = new Member(group, args[1]);
        second.start();
        await("each member has half the partitions", () -> first.partitions == all / 2 && second.partitions == all / 2);
        write(common, args[1]);
        await("the members have read the new records", () -> count.get() >= 2 * COUNT);
        first.leave = true;
        first.join();
        await("the second member has all partitions", () -> second.partitions == all);
        second.leave = true;
        second.join();
        if (!written.equals(read)) {
            System.out.println("written " + written + "\nread    " + read);
            System.exit(1);
        }

        try (var next = new KafkaConsumer<>(group, new StringDeserializer(), new StringDeserializer())) {
            next.subscribe(List.of(args[1]));
            await("the third member has all partitions", () -> {
                if (!next.poll(Duration.ofMillis(100)).isEmpty()) System.exit(2);  // no record should be left
                return next.assignment().size() == all;
            });
            for (TopicPartition partition : next.assignment()) {
                long position = next.position(partition);
                if (position != written.getOrDefault(partition.partition(), List.of()).size()) System.exit(3);
            }
        }
        System.out.println("ok: " + count.get() + " records in " + all + " partitions");
    }
}
