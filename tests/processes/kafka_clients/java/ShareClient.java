// Checks each operation of a share group with Kafka's Java clients. Kafka 4.4 passes the same checks. The broker needs
// group.share.min.record.lock.duration.ms=1000.
//
//   java -cp 'libs/*' ShareClient.java HOST:PORT,… PREFIX
import static org.apache.kafka.clients.consumer.AcknowledgeType.ACCEPT;
import static org.apache.kafka.clients.consumer.AcknowledgeType.REJECT;
import static org.apache.kafka.clients.consumer.AcknowledgeType.RELEASE;
import static org.apache.kafka.clients.consumer.AcknowledgeType.RENEW;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.function.Function;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.ListGroupsOptions;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class ShareClient {
    private static final long PATIENCE_MS = 120_000;
    private static String servers;
    private static String prefix;
    private static Admin admin;

    static void require(Object actual, Object expected) {
        if (!Objects.equals(actual, expected)) throw new AssertionError("expected " + expected + ", got " + actual);
    }

    static void await(Callable<Object> actual, Object expected) throws Exception {
        long deadline = System.currentTimeMillis() + PATIENCE_MS;
        while (!expected.equals(actual.call()) && System.currentTimeMillis() < deadline) Thread.sleep(100);
        require(actual.call(), expected);
    }

    static String failureOf(KafkaFuture<?> future) throws Exception {
        try {
            future.get();
            return "none";
        } catch (ExecutionException e) {
            return e.getCause().getClass().getSimpleName();
        }
    }

    /** A topic with one partition, and a group of the same name that reads it from its start. */
    static class Queue {
        final String name;
        final TopicPartition partition;

        Queue(String suffix, String... settings) throws Exception {
            name = prefix + suffix;
            partition = new TopicPartition(name, 0);
            create();
            configure("share.auto.offset.reset", "earliest");
            for (int i = 0; i < settings.length; i += 2) configure(settings[i], settings[i + 1]);
        }

        void create() throws Exception {
            await(() -> failureOf(admin.createTopics(List.of(new NewTopic(name, 1, (short) 1))).all()).matches("none|TopicEx.*"), true);
        }

        void configure(String key, String value) throws Exception {
            var group = new ConfigResource(ConfigResource.Type.GROUP, name);
            var change = new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(Map.of(group, List.of(change))).all().get();
            await(() -> admin.describeConfigs(List.of(group)).all().get().get(group).get(key).value(), value);
        }

        KafkaProducer<String, String> producer(Map<String, Object> settings) {
            Map<String, Object> all = new HashMap<>(settings);
            all.put("bootstrap.servers", servers);
            return new KafkaProducer<>(all, new StringSerializer(), new StringSerializer());
        }

        void write(String... values) throws Exception {
            try (var producer = producer(Map.of())) {
                for (String value : values) producer.send(new ProducerRecord<>(name, value)).get();
            }
        }

        KafkaShareConsumer<String, String> join() {
            var consumer = new KafkaShareConsumer<>(
                Map.<String, Object>of("bootstrap.servers", servers, "group.id", name, "share.acknowledgement.mode", "explicit"),
                new StringDeserializer(), new StringDeserializer());
            consumer.subscribe(List.of(name));
            return consumer;
        }

        String offsets() throws Exception {
            var all = admin.listShareGroupOffsets(Map.of(name, new ListShareGroupOffsetsSpec())).all().get();
            var info = all.get(name).get(partition);
            return info == null ? "none" : "lag " + info.lag().orElse(-1L);
        }

        String state() throws Exception {
            var group = admin.describeShareGroups(List.of(name)).all().get().get(name);
            return group.groupState() + " " + group.members().size();
        }
    }

    /** Returns the next deliveries, sorted, each as its value and its count. A null verdict leaves a record locked. */
    static String take(KafkaShareConsumer<String, String> consumer, int count,
                       Function<ConsumerRecord<String, String>, AcknowledgeType> verdict) {
        List<String> taken = new ArrayList<>();
        long deadline = System.currentTimeMillis() + PATIENCE_MS;
        while (taken.size() < count && System.currentTimeMillis() < deadline) {
            for (var record : consumer.poll(Duration.ofMillis(100))) {
                taken.add(record.value() + record.deliveryCount().get());
                if (verdict != null) consumer.acknowledge(record, verdict.apply(record));
            }
            if (verdict != null) consumer.commitSync().values().forEach(error -> require(error.orElse(null), null));
        }
        taken.sort(null);
        return String.join(" ", taken);
    }

    static void verdicts() throws Exception {
        var queue = new Queue("verdicts", "share.delivery.count.limit", "3");
        queue.write("a", "b", "c");
        try (var consumer = queue.join()) {
            require(take(consumer, 5, r -> Map.of("a", ACCEPT, "b", RELEASE, "c", REJECT).get(r.value())), "a1 b1 b2 b3 c1");
            queue.write("d");
            require(take(consumer, 1, r -> RENEW), "d1");
            require(take(consumer, 1, r -> ACCEPT), "d1");
            await(queue::offsets, "lag 0");
        }
    }

    static void locks() throws Exception {
        var queue = new Queue("locks", "share.delivery.count.limit", "10", "share.record.lock.duration.ms", "60000");
        queue.write("a");
        try (var closing = queue.join()) {
            require(take(closing, 1, null), "a1");
        }
        queue.configure("share.record.lock.duration.ms", "3000");
        try (var silent = queue.join(); var other = queue.join()) {
            // A consumer fetches ahead, so the counts vary. Only an expiry gives the record to a second member.
            require(take(silent, 1, null).matches("a[2-9]"), true);
            require(take(other, 1, null).matches("a[2-9]"), true);
        }
    }

    static void isolation(String level, String expected) throws Exception {
        var queue = new Queue(level, "share.isolation.level", level);
        try (var producer = queue.producer(Map.of("transactional.id", queue.name))) {
            producer.initTransactions();
            for (String value : List.of("aborted", "committed")) {
                producer.beginTransaction();
                producer.send(new ProducerRecord<>(queue.name, value)).get();
                if (value.equals("aborted")) producer.abortTransaction();
                else producer.commitTransaction();
            }
        }
        try (var consumer = queue.join()) {
            require(take(consumer, expected.split(" ").length, r -> ACCEPT), expected);
        }
    }

    static void lostRecords() throws Exception {
        var queue = new Queue("lost");
        queue.write("a");
        try (var consumer = queue.join()) {
            require(take(consumer, 1, r -> ACCEPT), "a1");
        }
        await(queue::state, "Empty 0");
        queue.write("b", "c");
        admin.deleteRecords(Map.of(queue.partition, RecordsToDelete.beforeOffset(2))).all().get();
        try (var consumer = queue.join()) {
            require(take(consumer, 1, r -> ACCEPT), "c1");
        }
        admin.deleteTopics(List.of(queue.name)).all().get();
        queue.create();
        queue.write("new");
        try (var consumer = queue.join()) {
            require(take(consumer, 1, r -> ACCEPT), "new1");
        }
    }

    static void administration() throws Exception {
        var queue = new Queue("admin");
        queue.write("a", "b");
        Map<TopicPartition, Long> second = Map.of(queue.partition, 1L);
        try (var consumer = queue.join()) {
            require(take(consumer, 2, r -> ACCEPT), "a1 b1");
            require(queue.state(), "Stable 1");
            require(failureOf(admin.alterShareGroupOffsets(queue.name, second).all()), "GroupNotEmptyException");
            require(failureOf(admin.deleteShareGroups(List.of(queue.name)).all()), "GroupNotEmptyException");
        }
        await(queue::state, "Empty 0");
        admin.alterShareGroupOffsets(queue.name, second).all().get();
        await(queue::offsets, "lag 1");
        admin.deleteShareGroupOffsets(queue.name, Set.of(queue.name)).all().get();
        require(queue.offsets(), "none");
        Callable<Object> isListed = () -> admin.listGroups(ListGroupsOptions.forShareGroups()).all().get().stream()
            .anyMatch(group -> group.groupId().equals(queue.name));
        require(isListed.call(), true);
        admin.deleteShareGroups(List.of(queue.name)).all().get();
        require(isListed.call(), false);
    }

    interface Check {
        void run() throws Exception;
    }

    public static void main(String[] args) throws Exception {
        servers = args[0];
        prefix = args[1];
        admin = Admin.create(Map.of("bootstrap.servers", servers));
        List<Check> checks = List.of(ShareClient::verdicts, ShareClient::locks, ShareClient::lostRecords,
            ShareClient::administration, () -> isolation("read_committed", "committed1"),
            () -> isolation("read_uncommitted", "aborted1 committed1"));
        List<Callable<Void>> calls = new ArrayList<>();
        for (Check check : checks) calls.add(() -> { check.run(); return null; });
        int failures = 0;
        for (var result : Executors.newCachedThreadPool().invokeAll(calls)) {
            try {
                result.get();
            } catch (ExecutionException e) {
                e.getCause().printStackTrace();
                failures++;
            }
        }
        System.out.println((checks.size() - failures) + " of " + checks.size() + " checks pass");
        System.exit(failures);
    }
}
