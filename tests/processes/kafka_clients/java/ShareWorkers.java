// Workers of the share group "workers", each with its own consumer and thread. They take jobs from the topic "jobs"
// until the process is killed. For each poll, a worker prints "got NANOS JOB…", and "accepted NANOS JOB…" once the
// broker has confirmed that. The time is the system's monotonic clock.
//
//   java -cp 'libs/*' ShareWorkers.java HOST:PORT,… WORKERS MILLISECONDS_PER_POLL
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;

public class ShareWorkers {
    static void work(String servers, long pauseMs) {
        var consumer = new KafkaShareConsumer<>(
            Map.<String, Object>of("bootstrap.servers", servers, "group.id", "workers", "max.poll.records", 50,
                "share.acquire.mode", "record_limit"),
            new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("jobs"));
        while (true) {
            StringBuilder jobs = new StringBuilder();
            for (var record : consumer.poll(Duration.ofMillis(500))) jobs.append(' ').append(record.value());
            if (jobs.length() == 0) continue;
            System.out.println("got " + System.nanoTime() + jobs);
            LockSupport.parkNanos(pauseMs * 1_000_000);
            var results = consumer.commitSync().values();
            if (!results.isEmpty() && Collections.frequency(results, Optional.<KafkaException>empty()) == results.size()) {
                System.out.println("accepted " + System.nanoTime() + jobs);
            }
        }
    }

    public static void main(String[] args) {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        for (int i = 0; i < Integer.parseInt(args[1]); i++) new Thread(() -> work(args[0], Long.parseLong(args[2]))).start();
    }
}
