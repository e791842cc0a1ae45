// Uses Kafka's admin client to change the configuration of each topic, and to add a partition to each topic:
//
//   java -cp 'libs/*' AdminCalls.java HOST:PORT,… TOPIC…
//
// Each call may go to a different broker. As in Kafka, a broker learns of a change only after a short delay. So the
// program polls until each change is visible.
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Callable;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.common.config.ConfigResource;

public class AdminCalls {
    private static final String KEY = "retention.ms";
    private static final Duration PATIENCE = Duration.ofSeconds(30);

    static String retention(Admin admin, ConfigResource topic) throws Exception {
        return admin.describeConfigs(List.of(topic)).all().get().get(topic).get(KEY).value();
    }

    static int partitions(Admin admin, String topic) throws Exception {
        return admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions().size();
    }

    static <T> void expect(T wanted, Callable<T> asked, String what) throws Exception {
        Instant deadline = Instant.now().plus(PATIENCE);
        T answer = asked.call();
        while (!answer.equals(wanted) && Instant.now().isBefore(deadline)) {
            Thread.sleep(20);
            answer = asked.call();
        }
        if (answer.equals(wanted)) return;
        System.out.println("wrong: " + what + " is " + answer + ", not " + wanted);
        System.exit(1);
    }

    static void change(Admin admin, String name) throws Exception {
        ConfigResource topic = new ConfigResource(ConfigResource.Type.TOPIC, name);
        String wanted = String.valueOf(Long.parseLong(retention(admin, topic)) + 1);
        AlterConfigOp set = new AlterConfigOp(new ConfigEntry(KEY, wanted), AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(topic, List.of(set))).all().get();
        expect(wanted, () -> retention(admin, topic), KEY + " of " + name);

        int more = partitions(admin, name) + 1;
        admin.createPartitions(Map.of(name, NewPartitions.increaseTo(more))).all().get();
        expect(more, () -> partitions(admin, name), "the number of partitions of " + name);
    }

    public static void main(String[] args) throws Exception {
        Properties options = new Properties();
        options.put("bootstrap.servers", args[0]);
        try (Admin admin = Admin.create(options)) {
            for (int i = 1; i < args.length; i++) change(admin, args[i]);
        }
        System.out.println("ok: " + (args.length - 1) + " topics were changed");
    }
}
