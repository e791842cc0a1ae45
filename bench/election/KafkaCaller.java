// Writes to Kafka's controllers through Kafka's admin client, and reports each call as callers.h describes.
//
//   java KafkaCaller.java HOST:PORT,... DEADLINE_MS      0 keeps the client's own timeouts
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.common.config.ConfigResource;

public class KafkaCaller {
  static final int PAUSE_MS = 2;

  public static void main(String[] arguments) throws InterruptedException {
    Properties options = new Properties();
    options.put("bootstrap.controllers", arguments[0]);
    if (!arguments[1].equals("0")) {
      options.put("request.timeout.ms", arguments[1]);
      options.put("default.api.timeout.ms", arguments[1]);
    }
    Admin admin = Admin.create(options);
    for (long value = 1_000_000; ; ++value) {
      long began = System.nanoTime(); // CLOCK_MONOTONIC
      for (int failures = 0; !write(admin, value); ++failures) {
        if (failures > 0) Thread.sleep(PAUSE_MS);
      }
      long now = System.nanoTime();
      System.out.println("call " + (now - began) + " " + now);
      Thread.sleep(PAUSE_MS);
    }
  }

  // A cluster-wide setting costs one metadata record, and needs no broker.
  static boolean write(Admin admin, long value) throws InterruptedException {
    var cluster = new ConfigResource(ConfigResource.Type.BROKER, "");
    var change = new AlterConfigOp(new ConfigEntry("log.retention.ms", "" + value), AlterConfigOp.OpType.SET);
    try {
      admin.incrementalAlterConfigs(Map.of(cluster, List.of(change))).all().get();
      return true;
    } catch (ExecutionException error) {
      System.out.println("failed " + error.getCause().getClass().getSimpleName() + " " + System.nanoTime());
      return false;
    }
  }
}
