// A source connector that writes numbered records to the topic "connect". The setting `count.file` names a file that
// holds the number of records to write. After a restart, the connector resumes from its source offsets alone. Connect
// commits those offsets in the same transaction as the records.
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.source.ExactlyOnceSupport;
import org.apache.kafka.connect.source.SourceConnector;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.source.SourceTask;

public class NumberedSource extends SourceConnector {
    private Map<String, String> settings;

    @Override public String version() { return "1"; }
    @Override public ConfigDef config() { return new ConfigDef(); }
    @Override public void start(Map<String, String> settings) { this.settings = settings; }
    @Override public void stop() {}
    @Override public Class<? extends Task> taskClass() { return Numbers.class; }
    @Override public List<Map<String, String>> taskConfigs(int maxTasks) { return List.of(settings); }

    @Override
    public ExactlyOnceSupport exactlyOnceSupport(Map<String, String> settings) {
        return ExactlyOnceSupport.SUPPORTED;
    }

    public static class Numbers extends SourceTask {
        private static final Map<String, String> PARTITION = Map.of("source", "numbers");
        private Path countFile;
        private long keys;
        private long next;

        @Override public String version() { return "1"; }
        @Override public void stop() {}

        @Override
        public void start(Map<String, String> settings) {
            countFile = Path.of(settings.get("count.file"));
            keys = Long.parseLong(settings.get("keys"));
            Map<String, Object> offset = context.offsetStorageReader().offset(PARTITION);
            next = offset == null ? 0 : (Long) offset.get("next");
        }

        @Override
        public List<SourceRecord> poll() throws InterruptedException {
            List<SourceRecord> records = new ArrayList<>();
            try {
                for (long count = Long.parseLong(Files.readString(countFile)); next < count; next++) {
                    records.add(new SourceRecord(PARTITION, Map.of("next", next + 1), "connect",
                        Schema.STRING_SCHEMA, Long.toString(next % keys),
                        Schema.STRING_SCHEMA, Long.toString(next / keys + 1)));
                }
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
            if (!records.isEmpty()) return records;
            Thread.sleep(50);
            return null;
        }
    }
}
