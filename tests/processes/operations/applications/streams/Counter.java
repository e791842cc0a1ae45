// Counts the records per key in the topic "input", and writes every new count to the topic "streams". It uses
// exactly_once_v2. Usage:
//
//   java -cp 'libs/*:.' Counter HOST:PORT,… STATE_DIRECTORY
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;

public class Counter {
    public static void main(String[] args) throws Exception {
        Properties options = new Properties();
        options.put("application.id", "counter");
        options.put("bootstrap.servers", args[0]);
        options.put("state.dir", args[1]);
        options.put("processing.guarantee", "exactly_once_v2");
        options.put("replication.factor", "3");
        options.put("statestore.cache.max.bytes", "0");  // a cache would skip intermediate counts
        options.put("session.timeout.ms", "6000");
        options.put("heartbeat.interval.ms", "1000");
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream("input", Consumed.with(Serdes.String(), Serdes.String()))
            .groupByKey()
            .count()
            .toStream()
            .mapValues(count -> Long.toString(count))
            .to("streams", Produced.with(Serdes.String(), Serdes.String()));
        KafkaStreams streams = new KafkaStreams(builder.build(), options);
        streams.setUncaughtExceptionHandler(error -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.start();
    }
}
