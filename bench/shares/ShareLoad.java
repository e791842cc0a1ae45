// The client of shares.py. It reads commands from its input, and answers each with one line. One JVM serves the whole
// run, so both systems meet the same compiled client. Times are the system's monotonic clock, in nanoseconds.
//
//   fill SERVERS JOBS                               writes the jobs to the topic "jobs"
//   join SERVERS GROUP WORKERS PAUSE_MS KEY=VALUE…  starts workers; each finishes one poll's jobs, and waits
//   work JOBS                                       lets them go on; answers how many more it took to reach JOBS
//   await PARTITION…                                answers the time by which each has confirmed a new commit
//   leave                                           closes the workers
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Scanner;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Phaser;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public class ShareLoad {
    static final int PARTITIONS = 3;
    static final int JOB_BYTES = 100;
    static final Duration WAIT_MAX = Duration.ofMinutes(2);

    final List<Thread> workers = new ArrayList<>();
    final AtomicLong confirmed = new AtomicLong();
    final Map<Integer, Long> resumedAt = new ConcurrentHashMap<>();
    final Phaser gate = new Phaser(1);
    volatile long awaitedSince = Long.MAX_VALUE;
    volatile boolean leaves;

    static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    static void waitUntil(String what, BooleanSupplier holds) {
        long deadline = System.nanoTime() + WAIT_MAX.toNanos();
        while (!holds.getAsBoolean()) {
            if (System.nanoTime() > deadline) throw new IllegalStateException("timed out waiting until " + what);
            LockSupport.parkNanos(5_000_000);
        }
    }

    static void fill(String servers, int jobs) {
        byte[] job = new byte[JOB_BYTES];
        new Random(1).nextBytes(job);
        // With one request in flight, a new leader that refuses the first batch can't reorder the sequence numbers.
        var settings = Map.<String, Object>of("bootstrap.servers", servers, "max.in.flight.requests.per.connection", 1);
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            for (int i = 0; i < jobs; i++) {
                producer.send(new ProducerRecord<>("jobs", i % PARTITIONS, null, job), (written, error) -> {
                    if (error != null) fail(error);
                });
            }
        }
    }

    void finishOnePoll(KafkaShareConsumer<byte[], byte[]> consumer, long pauseMs) {
        int[] jobs = new int[PARTITIONS];
        var records = consumer.poll(Duration.ofSeconds(1));
        while (records.isEmpty() && !leaves) records = consumer.poll(Duration.ofSeconds(1));
        for (var record : records) {
            consumer.acknowledge(record, AcknowledgeType.ACCEPT);
            jobs[record.partition()]++;
        }
        LockSupport.parkNanos(pauseMs * 1_000_000);
        long began = System.nanoTime();
        consumer.commitSync().forEach((id, error) -> {
            if (error.isPresent() || jobs[id.partition()] == 0) return;
            confirmed.addAndGet(jobs[id.partition()]);
            if (began > awaitedSince) resumedAt.putIfAbsent(id.partition(), System.nanoTime());
        });
    }

    void runWorker(Map<String, Object> settings, long pauseMs) {
        var bytes = new ByteArrayDeserializer();
        try (var consumer = new KafkaShareConsumer<>(settings, bytes, bytes)) {
            consumer.subscribe(List.of("jobs"));
            finishOnePoll(consumer, pauseMs);
            gate.awaitAdvance(gate.arriveAndDeregister());
            while (!leaves) finishOnePoll(consumer, pauseMs);
        }
    }

    void join(List<String> words) {
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", words.get(0), "group.id", words.get(1),
            "share.acknowledgement.mode", "explicit"));
        for (String setting : words.subList(4, words.size())) {
            settings.put(setting.split("=")[0], setting.split("=", 2)[1]);
        }
        int count = Integer.parseInt(words.get(2));
        long pauseMs = Long.parseLong(words.get(3));
        gate.bulkRegister(count);
        for (int i = 0; i < count; i++) workers.add(new Thread(() -> runWorker(settings, pauseMs)));
        workers.forEach(Thread::start);
        waitUntil("each worker has had jobs", () -> gate.getUnarrivedParties() == 1);
    }

    long work(long jobs) {
        long before = confirmed.get();
        gate.arriveAndDeregister();
        waitUntil("the jobs are finished", () -> confirmed.get() >= jobs);
        return confirmed.get() - before;
    }

    long await(List<Integer> partitions) {
        awaitedSince = System.nanoTime();
        resumedAt.clear();
        waitUntil("partitions " + partitions + " confirm jobs", () -> resumedAt.keySet().containsAll(partitions));
        return partitions.stream().mapToLong(resumedAt::get).max().orElseThrow();
    }

    public static void main(String[] args) throws InterruptedException {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        ShareLoad load = new ShareLoad();
        for (Scanner input = new Scanner(System.in); input.hasNextLine(); ) {
            List<String> line = List.of(input.nextLine().split(" ")), words = line.subList(1, line.size());
            long answer = 0;
            switch (line.get(0)) {
                case "fill" -> fill(words.get(0), Integer.parseInt(words.get(1)));
                case "join" -> load.join(words);
                case "work" -> answer = load.work(Long.parseLong(words.get(0)));
                case "await" -> answer = load.await(words.stream().map(Integer::valueOf).toList());
                case "leave" -> {
                    load.leaves = true;
                    for (Thread worker : load.workers) worker.join();
                    load = new ShareLoad();
                }
                default -> throw new IllegalArgumentException("unknown command " + line);
            }
            System.out.println(answer);
        }
    }
}
