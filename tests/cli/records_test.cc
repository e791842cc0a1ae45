// Tests how console-producer parses a line, and how console-consumer prints a record. Also tests how both tools reject
// an invalid command line. The expected texts come from Kafka 4.4's own tools.
#include <csignal>
#include <functional>
#include <optional>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "cli/common/partition_selection.h"
#include "cli/harness.h"
#include "cli/real_cluster.h"
#include "cli/records/kafka_settings.h"
#include "cli/records/record_text.h"
#include "quorate/blocking.h"
#include "quorate/producer.h"
#include "support/catch.h"

namespace quorate::cli {
namespace {

using matchers::Contains;
using RecordProperties = std::vector<ClientProperty>;

TEST_CASE("An input line is a value, optionally preceded by headers and a key", "[cli]") {
  RecordReader reader;
  CHECK(*reader.Read("a\tb", 1)->value == "a\tb");
  CHECK_FALSE(reader.Read("a\tb", 1)->key);
  CHECK(*reader.Read("", 1)->value == "");

  REQUIRE(reader.Set({{"parse.key", "TRUE"}, {"parse.headers", "true"}, {"null.marker", "NULL"}}).ok());
  const InputRecord record = *reader.Read("h1:v1,h2:NULL,h3:a:b\tk\tv\tw", 1);
  CHECK(record.key == "k");
  CHECK(record.value == "v\tw");
  REQUIRE(record.headers.size() == 3);
  CHECK(record.headers[0].key == "h1");
  CHECK(record.headers[0].value == "v1");
  CHECK_FALSE(record.headers[1].value);
  CHECK(record.headers[2].value == "a:b");
  const InputRecord nothing = *reader.Read("NULL\tNULL\tNULL", 1);
  CHECK_FALSE(nothing.key);
  CHECK_FALSE(nothing.value);
  CHECK(nothing.headers.empty());

  CHECK(reader.Read("bad", 3).status().message() == "No headers delimiter found on line number 3: 'bad'");
  CHECK(reader.Read("h:v\tbad", 4).status().message() == "No key separator found on line number 4: 'h:v\tbad'");
  CHECK(reader.Read("h\tk\tv", 5).status().message() == "No header key separator found on line number 5: 'h'");
  REQUIRE(reader.Set({{"ignore.error", "true"}}).ok());
  CHECK(reader.Read("bad", 3)->value == "bad");
}

TEST_CASE("An invalid reader property is refused, and the error names it", "[cli]") {
  CHECK_THAT(std::string(RecordReader().Set({{"parse.keys", "true", "f, line 2"}}).message()),
             Contains("f, line 2: 'parse.keys' isn't known") && Contains("parse.key"));
  CHECK_THAT(std::string(RecordReader().Set({{"parse.key", "yes", "--property"}}).message()), Contains("'yes'"));
  CHECK_FALSE(RecordReader().Set({{"key.separator", "", ""}}).ok());
  CHECK_FALSE(RecordReader().Set({{"headers.separator", "\t", ""}}).ok());
}

OutputRecord ExampleRecord() {
  OutputRecord record;
  record.topic = "mail";
  record.partition = 1;
  record.offset = 7;
  record.time = OutputRecord::Time::kCreate;
  record.timestamp = 1797983934116;
  record.headers = {{"h1", "v1"}, {"h2", std::nullopt}};
  record.key = "k";
  record.value = "v";
  return record;
}

std::string Text(const RecordProperties& properties, const OutputRecord& record, bool json = false) {
  RecordFormat format;
  REQUIRE(format.Set(properties).ok());
  std::string text;
  const absl::Status status = json ? AppendRecordAsJson(format, record, &text) : AppendRecord(format, record, &text);
  return status.ok() ? text : std::string(status.message());
}

TEST_CASE("A record is printed as Kafka's tool prints it", "[cli]") {
  const RecordProperties all = {{"print.timestamp", "true"}, {"print.key", "true"},   {"print.offset", "true"},
                                {"print.partition", "true"}, {"print.epoch", "true"}, {"print.headers", "true"}};
  CHECK(Text({}, ExampleRecord()) == "v\n");
  CHECK(Text(all, ExampleRecord()) ==
        "CreateTime:1797983934116\tPartition:1\tOffset:7\tEpoch:NOT_PRESENT\th1:v1,h2:null\tk\tv\n");
  OutputRecord bare;
  CHECK(Text(all, bare) == "NO_TIMESTAMP\tPartition:0\tOffset:0\tEpoch:NOT_PRESENT\tNO_HEADERS\tnull\tnull\n");
  CHECK(Text({{"print.key", "true"}, {"null.literal", "NIL"}, {"key.separator", "="}}, bare) == "NIL=NIL\n");
  CHECK(Text({{"print.key", "true"}, {"print.value", "false"}, {"line.separator", ";"}}, ExampleRecord()) == "k;");
  CHECK(Text({{"print.value", "false"}}, ExampleRecord()).empty());
}

TEST_CASE("Numeric deserializers print a value as a decimal number", "[cli]") {
  OutputRecord record = ExampleRecord();
  const auto shown = [&](const std::string& type, const std::string& bytes) {
    record.value = bytes;
    return Text({{"value.deserializer", "org.apache.kafka.common.serialization." + type + "Deserializer"}}, record);
  };
  CHECK(shown("Long", std::string("\0\0\0\0\0\0\1\2", 8)) == "258\n");
  CHECK(shown("Integer", "\xff\xff\xff\xfe") == "-2\n");
  CHECK(shown("Float", std::string("\x3d\xcc\xcc\xcd", 4)) == "0.1\n");
  CHECK(shown("Double", std::string("\x40\x08\0\0\0\0\0\0", 8)) == "3.0\n");
  CHECK_THAT(shown("Long", "abc"), Contains("offset 7 of mail-1 has 3 bytes"));
  CHECK_THAT(std::string(RecordFormat().Set({{"value.deserializer", "com.example.Mine", "o"}}).message()),
             Contains("com.example.Mine") && Contains("Long"));
}

TEST_CASE("A record is printed as one line of JSON with all its fields", "[cli]") {
  OutputRecord record = ExampleRecord();
  CHECK(Text({}, record, true) ==
        R"({"topic":"mail","partition":1,"offset":7,"timestamp":1797983934116,"timestampType":"CreateTime",)"
        R"("headers":[{"key":"h1","value":"v1"},{"key":"h2","value":null}],"key":"k","value":"v"})"
        "\n");
  record.key = std::nullopt;
  record.value = "\xff\n";
  CHECK_THAT(Text({}, record, true), Contains(R"("key":null,"valueBase64":"/wo=")"));
}

TEST_CASE("The Java client's properties have the same meaning in the console tools", "[cli]") {
  const auto translated = [](const std::string& key, const std::string& value) {
    const auto settings = ToLibrdkafka({key, value, "f, line 1"});
    if (!settings.ok()) return std::string(settings.status().message());
    std::string text;
    for (const KafkaSetting& setting : *settings) text += setting.key + "=" + setting.value + ";";
    return text;
  };
  CHECK(translated("acks", "all") == "acks=all;");
  CHECK(translated("max.request.size", "2000000") == "message.max.bytes=2000000;");
  CHECK(translated("buffer.memory", "33554433") == "queue.buffering.max.kbytes=32769;");
  CHECK(translated("value.serializer", "org.apache.kafka.common.serialization.StringSerializer").empty());

  const auto secured = [](const std::string& text) {
    const auto settings = SecuritySettings(*ParseClientProperties(text, "f"));
    if (!settings.ok()) return std::string(settings.status().message());
    std::string all;
    for (const KafkaSetting& setting : *settings) all += setting.key + "=" + setting.value + ";";
    return all;
  };
  const std::string sasl = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=";
  CHECK(secured(sasl + "org.apache.kafka.common.security.plain.PlainLoginModule required username='al;ice' "
                       "password=\"\\u00e4\\ud83d\\ude00\";") ==
        "sasl.mechanism=PLAIN;sasl.username=al;ice;sasl.password=ä😀;");
  CHECK_THAT(secured(sasl + "com.sun.Krb5LoginModule required;"), Contains("PlainLoginModule"));
  CHECK_THAT(secured("security.protocol=SSL\nssl.truststore.location=/missing.jks"), Contains("/missing.jks"));
  CHECK(secured("security.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER\nssl.ca.location=/ca.pem").empty());
}

TEST_CASE("Partitions are specified in Kafka's syntax", "[cli]") {
  const auto parsed = [](const std::string& text) {
    const auto ranges = ParseTopicPartitions(text, "--topic-partitions");
    if (!ranges.ok()) return std::string(ranges.status().message());
    std::string all;
    for (const PartitionRange& range : *ranges) {
      all += range.topics + "[" + std::to_string(range.first) + "," +
             (range.end == INT32_MAX ? "" : std::to_string(range.end)) + ") ";
    }
    return all;
  };
  CHECK(parsed("a:1, b:0-3,c,d:5-,:-3") == "a[1,2) b[0,3) c[0,) d[5,) [0,3) ");
  for (const char* wrong : {"a:x", "a:1-x", "a:-", "a:1:2", ""})
    CHECK_THAT(parsed(wrong), Contains("--topic-partitions"));
  CHECK(ParsePartitions("a", "0, 3", "--partitions")->size() == 2);
  CHECK(ParsePartitions("a", "", "--partitions")->front().end == INT32_MAX);
  CHECK_THAT(std::string(ParsePartitions("a", "0,x", "--partitions").status().message()),
             Contains("--partitions expects a comma separated list of numeric partition ids, but received: 0,x"));
}

TEST_CASE("A JSON file of partitions is refused if any part of it is invalid", "[cli]") {
  const auto parsed = [](const std::string& text) {
    const auto entries = ParsePartitionFile(text, "f.json", true);
    return entries.ok() ? std::to_string(entries->size()) : std::string(entries.status().message());
  };
  CHECK(parsed(
            "\xef\xbb\xbf{\"partitions\": [{\"topic\": \"a\", \"partition\": 0, \"offset\": -1}],\r\n\"version\":1}") ==
        "1");
  CHECK_THAT(parsed("{"), Contains("f.json isn't JSON") && Contains("\"offset\": 7"));
  CHECK_THAT(parsed("[]"), Contains("no list of partitions"));
  CHECK_THAT(parsed(R"({"partitions": [], "version": 2})"), Contains("version 2"));
  CHECK_THAT(parsed(R"({"partitions": [{"topic": "a", "partition": 0}]})"), Contains("entry"));
  CHECK_THAT(parsed(R"({"partitions": [{"topic": "a", "partition": 0, "offset": 1}, {"topic": "a", "partition": 0, )"
                    R"("offset": 2}]})"),
             Contains("a-0 twice"));
}

TEST_CASE("The console tools refuse unsupported options before they send anything", "[cli]") {
  FakeCluster cluster;
  const auto error = [&](std::vector<std::string> args) {
    args.insert(args.begin() + 1, {"--bootstrap-server", "localhost:1"});
    const CommandResult result = Run(&cluster, std::move(args));
    CHECK(result.exit_code == 1);
    CHECK(result.out.empty());
    return result.err;
  };
  const std::string consumer = "kafka-console-consumer.sh", producer = "kafka-console-producer.sh";
  CHECK_THAT(error({consumer}), Contains("Exactly one of the following arguments is required: [topic], [include]"));
  CHECK_THAT(error({consumer, "--topic", "a", "--offset", "3"}), Contains("The partition is required"));
  CHECK_THAT(error({consumer, "--topic", "a", "--partition", "0", "--offset", "x"}),
             Contains("The provided offset value 'x' is incorrect"));
  CHECK_THAT(error({consumer, "--topic", "a", "--partition", "0", "--group", "g"}),
             Contains("Options group and partition cannot be specified together"));
  CHECK_THAT(error({consumer, "--topic", "a", "--property", "print.keys=true"}), Contains("'print.keys' isn't known"));
  CHECK_THAT(error({consumer, "--topic", "a", "--isolation-level", "none"}),
             Contains("--isolation-level: ") && Contains("none"));
  CHECK_THAT(error({producer}), Contains("--topic is required"));
  CHECK_THAT(error({producer, "--topic", "a", "--request-required-acks", "some"}),
             Contains("--request-required-acks: ") && Contains("some"));
  CHECK_THAT(error({producer, "--topic", "a", "--compression-codec", "rar"}), Contains("rar"));
  CHECK_THAT(error({producer, "--topic", "a", "--command-property", "acks"}), Contains("'acks' isn't KEY=VALUE"));
  CHECK_THAT(error({producer, "--topic", "a", "--command-config", "/nowhere"}), Contains("/nowhere"));
}

TEST_CASE("A JSON error gives its position, and a number out of range is refused", "[cli]") {
  const auto error = [](const std::string& text) {
    return std::string(ParsePartitionFile(text, "f.json", true).status().message());
  };
  CHECK_THAT(error("{\n  \"partitions\": [,]}"), Contains("f.json isn't JSON: line 2, column 18"));
  for (const std::string offset : {"18446744073709551615", "9223372036854775808", "1e30", "-2"}) {
    CHECK_THAT(error(R"({"partitions": [{"topic": "a", "partition": 0, "offset": )" + offset + "}]}"),
               Contains("an offset from -1 to 9223372036854775807"));
  }
  CHECK_THAT(error(R"({"partitions": [{"topic": "a", "partition": 4294967296, "offset": 1}]})"), Contains("entry"));
  CHECK_THAT(error("{\"partitions\": " + std::string(50'000, '[') + std::string(50'000, ']') + "}"), Contains("deep"));
}

TEST_CASE("console-consumer refuses the properties that it can't honour", "[cli]") {
  FakeCluster cluster;
  const auto error = [&](const std::string& property, std::vector<std::string> args = {}) {
    args.insert(args.begin(), {"kafka-console-consumer.sh", "--bootstrap-server", "localhost:1", "--topic", "a",
                               "--command-property", property});
    return Run(&cluster, std::move(args)).err;
  };
  CHECK_THAT(error("group.id=a", {"--group", "b"}), Contains("group.id is 'a', but --group is 'b'"));
  CHECK_THAT(error("group.id=a", {"--partition", "0"}), Contains("cannot be specified together"));
  CHECK_THAT(error("auto.offset.reset=latest", {"--from-beginning"}), Contains("contradicts --from-beginning"));
  CHECK_THAT(error("auto.offset.reset=none"), Contains("needs --group or --offset"));
  CHECK_THAT(error("auto.offset.reset=by_duration:P1D"), Contains("isn't allowed"));
  CHECK_THAT(error("interceptor.classes=Mine"), Contains("can't be loaded"));
  CHECK_THAT(error("groop.id=a"), Contains("error: --command-property: 'groop.id' isn't a property"));
}

TEST_CASE("A duplicate key in a JSON object is refused", "[cli]") {
  const std::string twice = R"({"partitions": [{"topic": "t", "partition": 0, "offset": 1, "offset": -1}]})";
  CHECK_THAT(std::string(ParsePartitionFile(twice, "f.json", true).status().message()),
             Contains("the key 'offset' twice"));
  const std::string apart = R"({"partitions": [{"topic": "t", "partition": 0}, {"topic": "t", "partition": 1}]})";
  CHECK(ParsePartitionFile(apart, "f.json", false).ok());
}

#ifndef __SANITIZE_THREAD__  // ThreadSanitizer doesn't know the C11 threads that librdkafka starts
struct SkippingClock final : Clock {
  Instant Now() override { return SystemClock()->Now() + skipped; }
  absl::Time WallNow() override { return SystemClock()->WallNow(); }
  absl::Duration skipped;
};

// An output that calls `on_flush` at each flush, and is closed once that returns false.
struct WatchedOutput final : std::stringbuf {
  int sync() override { return on_flush() ? 0 : -1; }
  std::function<bool()> on_flush;
};

TEST_CASE("console-consumer finds a new topic while records keep arriving", "[cli]") {
  const RealCluster cluster({.nodes = 1});
  cluster.Output("topics --create --topic mail-old --partitions 1");
  const auto producer = Producer::Create(cluster->node(1), {});
  REQUIRE(producer.ok());
  const auto send = [&](absl::string_view topic) {
    (*producer)->Send({.topic = topic, .value = topic}, [](const absl::StatusOr<RecordPosition>&) {});
    CHECK((*producer)->Flush(absl::Seconds(60)).ok());
  };
  send("mail-old");

  // Each printed record causes the next one, so the consumer is never idle.
  SkippingClock clock;
  WatchedOutput printed;
  Instant deadline = Instant::Infinite();
  printed.on_flush = [&] {
    if (deadline.is_infinite()) {
      cluster.Output("topics --create --topic mail-new --partitions 1");
      send("mail-new");
      clock.skipped = absl::Minutes(1);
      deadline = clock.Now() + absl::Seconds(20);
    }
    send("mail-old");
    return !absl::StrContains(printed.str(), "mail-new") && clock.Now() < deadline;
  };
  std::ostream out(&printed);
  std::ostringstream err;
  Context context{&out, &err, PosixFileSystem(), SystemRandom(), &clock, nullptr, nullptr};
  RunProgram({"quorate", "console-consumer", "--bootstrap-server", cluster->bootstrap_servers(), "--include", "mail-.*",
              "--from-beginning", "--timeout-ms", "120000"},
             &context);
  CAPTURE(err.str());
  CHECK(absl::StrContains(printed.str(), "mail-new"));
}

// Runs console-consumer until it has read `count` records of the topic "mail".
CommandResult ConsumeMail(const RealCluster& cluster, int count, std::vector<std::string> args) {
  args.insert(args.begin(), {"quorate", "console-consumer", "--topic", "mail", "--from-beginning", "--max-messages",
                             std::to_string(count), "--timeout-ms", "120000"});
  args.insert(args.end(), {"--bootstrap-server", cluster->bootstrap_servers()});
  std::ostringstream out, err;
  Context context{&out, &err, PosixFileSystem(), SystemRandom(), SystemClock(), nullptr, nullptr};
  const int exit_code = RunProgram(args, &context);
  return {exit_code, out.str(), err.str()};
}

TEST_CASE("console-consumer hides aborted records, and doesn't commit a record that it can't print", "[cli]") {
  const RealCluster cluster({.nodes = 1});
  cluster.Output("topics --create --topic mail --partitions 1");
  const auto aborter = Producer::Create(cluster->node(1), {.transactional_id = "t"}).value();
  REQUIRE(Await<absl::Status>([&](auto done) { aborter->BeginTransaction(std::move(done)); }).ok());
  aborter->Send({.topic = "mail", .value = "aborted"}, nullptr);
  REQUIRE(aborter->Flush(absl::Seconds(60)).ok());
  REQUIRE(Await<absl::Status>([&](auto done) { aborter->AbortTransaction(std::move(done)); }).ok());
  const auto producer = Producer::Create(cluster->node(1), {}).value();
  for (const char* value : {"four", "no number", "last"}) producer->Send({.topic = "mail", .value = value}, nullptr);
  REQUIRE(producer->Flush(absl::Seconds(60)).ok());

  CHECK(ConsumeMail(cluster, 1, {}).out == "four\n");
  CHECK(ConsumeMail(cluster, 1, {"--isolation-level", "read_uncommitted"}).out == "aborted\n");
  CHECK(ConsumeMail(cluster, 3, {"--group", "g", "--value-deserializer", "Integer"}).exit_code == 1);
  CHECK(ConsumeMail(cluster, 1, {"--group", "g"}).out == "no number\n");
}

// Runs console-producer with one line of input for the topic "mail".
CommandResult ProduceOneLine(const RealCluster& cluster, const std::vector<std::string>& properties = {}) {
  std::vector<std::string> args = {"quorate", "console-producer", "--topic", "mail", "--max-block-ms", "120000"};
  args.insert(args.end(), {"--bootstrap-server", cluster->bootstrap_servers()});
  for (const std::string& property : properties) args.insert(args.end(), {"--command-property", property});
  std::string input = "line\n";
  std::ostringstream out, err;
  Context context{&out, &err, PosixFileSystem(), SystemRandom(), SystemClock(), nullptr, nullptr};
  context.read_input = [&input](char* to, size_t size, absl::Duration) -> absl::StatusOr<std::optional<size_t>> {
    const size_t count = input.copy(to, size);
    input.erase(0, count);
    return std::optional(count);
  };
  const int exit_code = RunProgram(args, &context);
  return {exit_code, out.str(), err.str()};
}

TEST_CASE("console-producer is idempotent unless the user's settings rule that out", "[cli]") {
  const RealCluster cluster({.nodes = 1});
  cluster.Output("topics --create --topic mail --partitions 1");
  REQUIRE(cluster->FailRequests({.api = KafkaApi::kProduce, .lose_response = true}).ok());
  CHECK(ProduceOneLine(cluster).exit_code == 0);
  CHECK(cluster.Output("get-offsets --topic mail") == "mail:0:1\n");

  for (const char* conflict : {"acks=1", "retries=0", "max.in.flight.requests.per.connection=6"}) {
    CAPTURE(conflict);
    CHECK(ProduceOneLine(cluster, {conflict}).exit_code == 0);
    CHECK_THAT(ProduceOneLine(cluster, {conflict, "enable.idempotence=true"}).err, Contains("enable.idempotence"));
  }

  REQUIRE(cluster->FailRequests({.api = KafkaApi::kInitProducerId, .error = kafka_errors::kClusterAuthorizationFailed})
              .ok());
  const CommandResult refused = ProduceOneLine(cluster);
  CHECK(refused.exit_code == 1);
  CHECK_THAT(refused.err, Contains("Cluster authorization failed"));
}

TEST_CASE("console-producer stops on a signal in the middle of an endless line", "[cli]") {
  constexpr int kReadsMax = 1000;
  const RealCluster cluster({.nodes = 1});
  cluster.Output("topics --create --topic mail --partitions 1");
  SkippingClock clock;
  std::ostringstream out, err;
  Context context{&out, &err, PosixFileSystem(), SystemRandom(), &clock, nullptr, nullptr};
  int reads = 0;
  context.read_input = [&](char* to, size_t, absl::Duration) -> absl::StatusOr<std::optional<size_t>> {
    if (++reads == 1) CHECK(std::raise(SIGTERM) == 0);  // the command has blocked the signal on this thread
    clock.skipped += absl::Milliseconds(10);
    *to = 'x';
    return std::optional<size_t>(reads < kReadsMax ? 1 : 0);
  };
  const int exit_code = RunProgram({"quorate", "console-producer", "--topic", "mail", "--max-block-ms", "120000",
                                    "--bootstrap-server", cluster->bootstrap_servers()},
                                   &context);
  CHECK(exit_code == 128 + SIGTERM);
  CHECK(reads < kReadsMax);
  CHECK(cluster.Output("get-offsets --topic mail") == "mail:0:0\n");
}

TEST_CASE("console-producer says that it is waiting while it gets no producer id", "[cli]") {
  const bool input_ends = GENERATE(false, true);
  CAPTURE(input_ends);
  const RealCluster cluster({.nodes = 1});
  cluster.Output("topics --create --topic mail --partitions 1");
  const RequestFailure no_id{
      .api = KafkaApi::kInitProducerId, .error = kafka_errors::kCoordinatorLoadInProgress, .count = 1000};
  REQUIRE(cluster->FailRequests(no_id).ok());

  // The cluster recovers once the warning has appeared.
  WatchedOutput printed;
  const auto has_warned = [&] { return absl::StrContains(printed.str(), "isn't acknowledging records; waiting"); };
  printed.on_flush = [&] {
    if (has_warned()) cluster->ClearFailures();
    return true;
  };
  std::ostream err(&printed);
  err << std::unitbuf;
  std::ostringstream out;
  SkippingClock clock;
  Context context{&out, &err, PosixFileSystem(), SystemRandom(), &clock, nullptr, nullptr};
  int reads = 0;
  context.read_input = [&](char* to, size_t, absl::Duration) -> absl::StatusOr<std::optional<size_t>> {
    if (++reads == 3) {
      CHECK_FALSE(has_warned());  // the earlier pauses had no record to wait for
      *to = '\n';
      return std::optional<size_t>(1);
    }
    clock.skipped += absl::Minutes(1);
    if (reads < (input_ends ? 4 : 6)) return std::nullopt;
    CHECK((input_ends || has_warned()));
    return std::optional<size_t>(0);
  };
  const int exit_code =
      RunProgram({"quorate", "console-producer", "--topic", "mail", "--max-block-ms", "120000", "--command-property",
                  "delivery.timeout.ms=30000", "--bootstrap-server", cluster->bootstrap_servers()},
                 &context);
  CAPTURE(printed.str());
  CHECK(has_warned());
  CHECK(exit_code == 0);
}
#endif

}  // namespace
}  // namespace quorate::cli
