// Writes to Kafka's controllers through Kafka's admin client, and reports each call as callers.h describes.
//
//   java KafkaCaller.java HOST:PORT,... DEADLINE_MS      0: half a second, and a little more after each failure
//
// With bootstrap.controllers, the client of Kafka 4.4 can miss a new leader for minutes. So a new client follows each
// failed attempt, and the wait is that of Kafka's quorum.
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.common.config.ConfigResource;

public class KafkaCaller {
  static final int PAUSE_MS = 2;

  public static void main(String[] arguments) throws InterruptedException {
    Properties options = new Properties();
    options.put("bootstrap.controllers", arguments[0]);
    int deadlineMs = Integer.parseInt(arguments[1]);
    Admin admin = Admin.create(options);
    for (long value = 1_000_000; ; ++value) {
      long began = System.nanoTime(); // CLOCK_MONOTONIC
      for (int failures = 0; !write(admin, value, deadlineMs > 0 ? deadlineMs : 500 + 50 * failures); ++failures) {
        admin.close(Duration.ZERO);
        admin = Admin.create(options);
        if (failures > 0) Thread.sleep(PAUSE_MS);
      }
      long now = System.nanoTime();
      System.out.println("call " + (now - began) + " " + now);
      Thread.sleep(PAUSE_MS);
    }
  }

  // A cluster-wide setting costs one metadata record, and needs no broker.
  static boolean write(Admin admin, long value, int deadlineMs) throws InterruptedException {
    var cluster = new ConfigResource(ConfigResource.Type.BROKER, "");
    var change = new AlterConfigOp(new ConfigEntry("log.retention.ms", "" + value), AlterConfigOp.OpType.SET);
    try {
      admin.incrementalAlterConfigs(Map.of(cluster, List.of(change))).all().get(deadlineMs, TimeUnit.MILLISECONDS);
      return true;
    } catch (ExecutionException | TimeoutException error) {
      Throwable reason = error.getCause() == null ? error : error.getCause();
      System.out.println("failed " + reason.getClass().getSimpleName() + " " + System.nanoTime());
      return false;
    }
  }
}
