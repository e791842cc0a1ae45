// A partition's files have Kafka's format: Kafka's tools read quorate's files, and quorate imports Kafka's files.
#include <fcntl.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cluster/cluster.h"
#include "processes/kafka_clients/clients.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/wait.h"

namespace quorate::testing {
namespace {

class OneNode {
 public:
  explicit OneNode(std::string more = "") : cluster(1, 1, std::move(more)) { Start(); }

  void Start() {
    cluster.Start(1);
    REQUIRE(cluster.WaitUntilInService({1}));
  }
  void Stop() {
    const std::optional<ProcessEnd> end = cluster.Stop(1);
    REQUIRE(end.has_value());
    REQUIRE(end->exit_code == 0);
  }
  [[nodiscard]] std::string server() const { return absl::StrCat("localhost:", cluster.broker_port(1)); }
  void Create(const std::string& topic, const std::vector<std::string>& configs = {}) {
    std::vector<std::string> args = {Program(), "topics", "--bootstrap-server", server(), "--create", "--topic", topic};
    for (const std::string& config : configs) args.insert(args.end(), {"--config", config});
    const CommandOutput made = RunCommand(args);
    INFO(made.text);
    REQUIRE(made.exit_code == 0);
  }
  // Returns the sorted paths of the files with this suffix in the topic's partition 0.
  [[nodiscard]] std::vector<std::string> Files(const std::string& topic, const std::string& suffix) const {
    std::vector<std::string> files;
    for (const auto& entry : std::filesystem::directory_iterator(Directory(topic))) {
      if (entry.path().extension() == suffix) files.push_back(entry.path().string());
    }
    std::sort(files.begin(), files.end());
    return files;
  }
  [[nodiscard]] std::string Directory(const std::string& topic) const {
    return absl::StrCat(cluster.data(1), "/", topic, "-0");
  }
  [[nodiscard]] CommandOutput Import(const std::string& directory, const std::string& topic) const {
    return RunCommand({Program(), "storage", "import-partition", directory, "-c", cluster.config(1), "--topic", topic,
                       "--partition", "0"});
  }

  Cluster cluster;
};

// Locks a log directory as a running Kafka broker does. Closing the returned descriptor releases the lock.
int LockAsKafka(const std::string& log_dir) {
  const int descriptor = ::open((log_dir + "/.lock").c_str(), O_CREAT | O_RDWR | O_CLOEXEC, 0600);
  struct flock lock = {};
  lock.l_type = F_WRLCK;
  REQUIRE(::fcntl(descriptor, F_SETLK, &lock) == 0);
  return descriptor;
}

// Returns kafka-dump-log's output for these files, and checks that it reports no problem.
std::string Dump(const std::vector<std::string>& files, std::vector<std::string> flags) {
  std::vector<std::string> args = Java({"org.apache.kafka.tools.DumpLogSegments"});
  args.insert(args.end(), flags.begin(), flags.end());
  args.insert(args.end(), {"--files", absl::StrJoin(files, ",")});
  const CommandOutput output = RunCommand(args, kClientPatience);
  INFO(output.text);
  CHECK(output.exit_code == 0);
  for (const char* complaint : {"ismatch", "out of order", "isvalid: false", "invalid", "not found", "Exception"}) {
    INFO(complaint);
    CHECK_FALSE(absl::StrContains(output.text, complaint));
  }
  return output.text;
}

TEST_CASE("kafka-dump-log finds no errors in quorate's segments, including compacted segments", "[clients]") {
  if (!Have("Kafka's tools", {"/bin/sh", "-c", "java -version && ls " JAVA_LIBRARIES "/kafka-tools-[0-9]*.jar"}))
    return;
  OneNode node("log.cleaner.backoff.ms=200\n");
  node.Create("orders", {"index.interval.bytes=500"});
  node.Create("table", {"cleanup.policy=compact", "segment.ms=500", "min.cleanable.dirty.ratio=0.1"});
  const auto write = [&](const std::string& topic, const std::string& codec) {
    const CommandOutput output = RunCommand(Java({CLIENTS_DIR "/java/JavaClient.java", node.server(), topic, "500",
                                                  "compression.type=" + codec, "batch.size=600"}),
                                            kClientPatience);
    INFO(output.text);
    return output.exit_code;
  };
  REQUIRE(write("orders", "none") == 0);
  REQUIRE(write("orders", "zstd") == 0);
  REQUIRE(write("table", "none") == 0);
  REQUIRE(write("table", "lz4") == 0);
  node.Stop();
  const auto size_of = [&](const std::string& topic) {
    uintmax_t bytes = 0;
    for (const std::string& file : node.Files(topic, ".log")) bytes += std::filesystem::file_size(file);
    return bytes;
  };
  REQUIRE(node.Files("table", ".log").size() > 1);
  node.Start();
  // After a restart, the broker compacts a partition only once a request has used it. GetOffsetShell sends that request
  // for "table". The topic "orders" got the same records and isn't compacted, so its size is the baseline.
  RunCommand(Java({"org.apache.kafka.tools.GetOffsetShell", "--bootstrap-server", node.server(), "--topic", "table"}),
             kClientPatience);
  REQUIRE(WaitUntil([&] { return size_of("table") < size_of("orders") * 3 / 4; }, kClientPatience));
  node.Stop();

  const auto of_both = [&](const std::string& suffix) {
    std::vector<std::string> files = node.Files("orders", suffix);
    for (const std::string& file : node.Files("table", suffix)) files.push_back(file);
    return files;
  };
  CHECK(absl::StrContains(Dump(of_both(".log"), {"--deep-iteration"}), "offset: 999 "));
  std::vector<std::string> indexes = of_both(".index");
  for (const std::string& file : of_both(".timeindex")) indexes.push_back(file);
  Dump(indexes, {"--verify-index-only"});
  CHECK(absl::StrContains(Dump(indexes, {"--index-sanity-check"}), "passed sanity check"));
}

TEST_CASE("An import copies a partition's directory completely, or not at all", "[clients]") {
  if (!Have("kcat", {"/usr/bin/env", "kcat", "-V"})) return;
  OneNode node;
  const auto shell = [&](const std::string& command) {
    const CommandOutput output = RunCommand({"/bin/sh", "-c", command}, kClientPatience);
    INFO(output.text);
    REQUIRE(output.exit_code == 0);
    return output.text;
  };
  const auto read = [&](const std::string& topic, const std::string& format) {
    return shell(absl::StrCat("kcat -C -q -e -b ", node.server(), " -t ", topic, " -f '", format, "'"));
  };
  node.Create("theirs");
  node.Create("ours");
  for (const char* topic : {"mixed", "dot", "link", "gap"}) node.Create(topic);
  node.Create("table", {"cleanup.policy=compact"});
  shell(absl::StrCat("seq 1 5000 | kcat -P -b ", node.server(), " -t theirs -z lz4"));
  const std::string sent = read("theirs", "%o %T %s\\n");
  const CommandOutput while_it_runs = node.Import(node.Directory("theirs"), "ours");
  CHECK(while_it_runs.exit_code == 1);
  CHECK(absl::StrContains(while_it_runs.text, "in use"));
  node.Stop();

  const std::string elsewhere = node.cluster.path("kafka");
  std::filesystem::create_directory(elsewhere);
  std::filesystem::copy(node.Directory("theirs"), elsewhere + "/theirs-0");
  const auto refused = [&](const std::string& directory, const std::string& topic, const std::string& why) {
    const CommandOutput output = node.Import(directory, topic);
    INFO(output.text);
    CHECK(output.exit_code == 1);
    CHECK(absl::StrContains(output.text, why));
  };
  refused(node.Directory("theirs"), "ours", "lies in this node's own data directory");
  refused(elsewhere, "ours", "is no partition's directory");
  refused(elsewhere + "/theirs-0", "nothing", "this node knows no topic nothing");
  refused(elsewhere + "/theirs-0", "theirs", "theirs-0 has records here");
  const std::string log = elsewhere + "/theirs-0/00000000000000000000.log";
  const auto flip = [&](std::streamoff at) {
    std::fstream file(log, std::ios::in | std::ios::out | std::ios::binary);
    file.seekg(at);
    const char byte = static_cast<char>(file.get() ^ 1);
    file.seekp(at);
    file.put(byte);
  };
  constexpr int kInFirstRecord = 62;  // the first batch may hold only one short record
  flip(kInFirstRecord);
  refused(elsewhere + "/theirs-0", "ours", log + " is damaged at byte 0: a batch's checksum is wrong");
  flip(kInFirstRecord);

  const CommandOutput imported = node.Import(elsewhere + "/theirs-0", "ours");
  INFO(imported.text);
  REQUIRE(imported.exit_code == 0);
  CHECK(absl::StrContains(imported.text, "into ours-0: offsets 0 to 5000."));
  using matchers::Contains;
  CHECK_THAT(imported.text, Contains("warning: Kafka's log start offset is unknown"));
  for (const char* const name : {"/log-start-offset-checkpoint", "/replication-offset-checkpoint"})
    std::ofstream(elsewhere + name) << "0\n1\non-another-disk 0 5\n";
  CHECK_THAT(node.Import(elsewhere + "/theirs-0", "mixed").text, Contains("log start offset is unknown"));
  std::ofstream(elsewhere + "/log-start-offset-checkpoint") << "0\n1\ntheirs 0 777\n";
  std::filesystem::create_directory_symlink(elsewhere + "/theirs-0", elsewhere + "/link-0");
  CHECK_THAT(node.Import(elsewhere + "/theirs-0/.", "dot").text, Contains("777 to 5000.") && !Contains("warning"));
  CHECK_THAT(node.Import(elsewhere + "/link-0", "link").text, Contains("777 to 5000.") && !Contains("warning"));
  std::ofstream(elsewhere + "/theirs-0/00000000000000005634.log") << "";
  const int lock = LockAsKafka(elsewhere);
  CHECK_THAT(node.Import(elsewhere + "/theirs-0", "gap").text,
             Contains("warning: 634 offsets are missing") && Contains("warning: a Kafka broker is running"));
  ::close(lock);
  CHECK_THAT(node.Import(elsewhere + "/theirs-0", "table").text, Contains("777 to 5634.") && !Contains("warning"));
  node.Start();
  CHECK(read("ours", "%o %T %s\\n") == sent);
  shell(absl::StrCat("echo next | kcat -P -b ", node.server(), " -t ours"));
  CHECK(read("ours -o -1", "%o %s\\n") == "5000 next\n");
  CHECK(read("theirs", "%o %T %s\\n") == sent);
}

// This script has two transactional producers, "a" and "b". It writes these offsets:
//   0     a record outside any transaction
//   1, 4  a's record and its abort marker
//   2, 3  b's record and its abort marker
//   5, 6  a's record and its commit marker
//   7, 8  a's record and its abort marker
//   9     b's record, whose transaction stays open
constexpr const char* kTransactionsToExport = R"(
import os, sys, time
from confluent_kafka import Producer
a, b, plain = (Producer({"bootstrap.servers": sys.argv[1], **more})
               for more in ({"transactional.id": "a"}, {"transactional.id": "b"}, {}))
def write(producer):
    if producer is not plain: producer.begin_transaction()
    producer.list_topics("orders")
    producer.produce("orders", "x" * 100, timestamp=int(1000 * (time.time() - 3600)))
    assert producer.flush(60) == 0
a.init_transactions(); b.init_transactions()
write(plain); write(a); write(b)
b.abort_transaction()
b = Producer({"bootstrap.servers": sys.argv[1], "transactional.id": "b", "transaction.timeout.ms": 900000})
b.init_transactions()  # It returns after the previous marker is written.
a.abort_transaction()
write(a); a.commit_transaction()
write(a); a.abort_transaction()
Producer({"bootstrap.servers": sys.argv[1], "transactional.id": "a"}).init_transactions()
write(b)
os._exit(0)
)";

TEST_CASE("An export gives Kafka the aborted and the open transactions, and the log start offset", "[clients]") {
  if (!Have("python3-confluent-kafka", {CLIENT_PYTHON, "-c", "import confluent_kafka"})) return;
  OneNode node;
  node.Create("orders");
  node.Create("unused");
  const CommandOutput written =
      RunCommand({CLIENT_PYTHON, "-c", kTransactionsToExport, node.server()}, kClientPatience);
  INFO(written.text);
  REQUIRE(written.exit_code == 0);
  const std::string json = node.cluster.path("offsets.json");
  std::ofstream(json) << R"({"partitions": [{"topic": "orders", "partition": 0, "offset": 1}]})";
  REQUIRE(RunCommand({Program(), "delete-records", "--bootstrap-server", node.server(), "--offset-json-file", json})
              .exit_code == 0);

  const std::string kafka = node.cluster.path("kafka");
  const std::string directory = kafka + "/new-orders-0";
  const auto run = [&](const std::string& to, const std::string& topic) {
    return RunCommand({Program(), "storage", "export-partition", to, "-c", node.cluster.config(1), "--topic", topic,
                       "--partition", "0"})
        .text;
  };
  const auto read = [](const std::string& path) {
    std::ifstream in(path, std::ios::binary);
    return std::string(std::istreambuf_iterator<char>(in), {});
  };
  using matchers::Contains;
  CHECK_THAT(run(directory, "orders"), Contains("in use"));
  node.cluster.Kill(1);  // Recent records are only in the journal (the write-ahead log).
  CHECK_THAT(run(directory, "orders"), Contains("is no partition's directory"));
  std::filesystem::create_directories(directory);
  std::ofstream(directory + "/partition.metadata") << "theirs";
  std::ofstream(directory + "/00000000000000000000.log") << "";
  std::ofstream(kafka + "/log-start-offset-checkpoint") << "0\n2\nnew-orders 0 0\nother 3 7\n";
  std::ofstream(directory + "/leader-epoch-checkpoint") << "0\n1\n3 0\n";
  CHECK_THAT(run(directory, "unused"), Contains("nothing to export"));
  CHECK_THAT(run(node.Directory("orders"), "orders"), Contains("is this node's own"));
  const int lock = LockAsKafka(kafka);
  CHECK_THAT(run(directory, "orders"), Contains("error: a Kafka broker is running"));
  ::close(lock);
  CHECK_THAT(run(directory + "/", "orders"),
             Contains("offsets 1 to 10. Aborted transactions: 3.") && Contains("open transactions: 1."));
  CHECK_THAT(run(directory, "orders"), Contains("has records"));
  CHECK(read(directory + "/partition.metadata") == "theirs");
  CHECK(read(directory + "/leader-epoch-checkpoint") == "0\n1\n0 1\n");
  CHECK(read(kafka + "/log-start-offset-checkpoint") == "0\n2\nnew-orders 0 1\nother 3 7\n");

  // Import the exported files into the topic "unused". The open transaction at offset 9 hangs there, because no
  // coordinator knows that it includes unused-0.
  CHECK(node.Import(directory, "unused").exit_code == 0);
  node.Start();
  const auto tool = [&](const char* name, std::vector<std::string> args) {
    args.insert(args.begin(), {Program(), name, "--bootstrap-server", node.server()});
    return RunCommand(args).text;
  };
  const auto hanging = [&](const char* broker) {
    return tool("transactions", {"find-hanging", "--broker-id", broker});
  };
  CHECK_THAT(hanging("1"), Contains("unused"));
  CHECK_THAT(tool("transactions", {"describe", "--transactional-id", "c"}), Contains("doesn't exist"));
  CHECK_THAT(hanging("2"), Contains("StartOffset") && !Contains("unused"));
  const auto run_printed = [](const std::string& text, const std::string& command) {
    const size_t begin = text.find("un quorate " + command);
    REQUIRE(begin != std::string::npos);
    const std::string line = text.substr(begin + std::string("un quorate").size());
    return RunCommand({"/bin/sh", "-c", Program() + line.substr(0, line.find_first_of(",\n"))}).text;
  };
  const std::string health = tool("health", {});
  CHECK_THAT(health, Contains("transaction_open: a transaction in unused-0"));
  CHECK(run_printed(run_printed(health, "transactions find-hanging"), "transactions abort").empty());
  CHECK_THAT(tool("health", {}), !Contains("unused-0"));

  if (!Have("Kafka's tools", {"/bin/sh", "-c", "java -version && ls " JAVA_LIBRARIES "/kafka-tools-[0-9]*.jar"}))
    return;
  // The first segment's base offset depends on timing. If record 0 reached a segment before the broker was killed, the
  // base offset is 0, even though that record is deleted. Otherwise the base offset is 1.
  const bool has_deleted = std::filesystem::exists(directory + "/00000000000000000000.log");
  const std::string first = absl::StrCat(directory, "/0000000000000000000", has_deleted ? 0 : 1);
  CHECK_THAT(Dump({first + ".log", first + ".txnindex", directory + "/00000000000000000010.snapshot"}, {}),
             Contains("firstOffset: 2 lastOffset: 3 lastStableOffset: 1") &&
                 Contains("firstOffset: 1 lastOffset: 4 lastStableOffset: 5") &&
                 Contains("firstOffset: 7 lastOffset: 8 lastStableOffset: 9") &&
                 Contains("currentTxnFirstOffset: OptionalLong[9]"));
}

TEST_CASE("An export of a partition whose records are all deleted gives Kafka its end offset", "[clients]") {
  OneNode node;
  node.Create("orders");
  node.Stop();
  const std::string kafka = node.cluster.path("kafka");
  std::filesystem::create_directories(kafka + "/old-0");
  std::ofstream(kafka + "/old-0/00000000000000002000.log") << "";
  REQUIRE(node.Import(kafka + "/old-0", "orders").exit_code == 0);
  const std::string directory = kafka + "/orders-0";
  std::filesystem::create_directories(directory);
  std::ofstream(directory + "/partition.metadata") << "theirs";
  std::ofstream(directory + "/00000000000000000000.log") << "";
  const CommandOutput output = RunCommand({Program(), "storage", "export-partition", directory, "-c",
                                           node.cluster.config(1), "--topic", "orders", "--partition", "0"});
  CHECK_THAT(output.text, matchers::Contains("offsets 2000 to 2000."));
  CHECK(std::filesystem::exists(directory + "/00000000000000002000.log"));
  CHECK_FALSE(std::filesystem::exists(directory + "/00000000000000000000.log"));
}

TEST_CASE("An import warns if Kafka's checkpoint files show that the first or last segment is missing", "[clients]") {
  OneNode node;
  node.Create("complete");
  node.Create("incomplete");
  node.Stop();
  const std::string kafka = node.cluster.path("kafka");
  std::filesystem::create_directories(kafka + "/old-0");
  std::ofstream(kafka + "/old-0/00000000000000002000.log") << "";
  const auto import = [&](const char* topic, int log_start, int high_watermark) {
    std::ofstream(kafka + "/log-start-offset-checkpoint") << "0\n1\nold 0 " << log_start << "\n";
    std::ofstream(kafka + "/replication-offset-checkpoint") << "0\n1\nold 0 " << high_watermark << "\n";
    return node.Import(kafka + "/old-0", topic).text;
  };
  using matchers::Contains;
  CHECK_THAT(import("complete", 2000, 2000), Contains("offsets 2000 to 2000.") && !Contains("warning"));
  CHECK_THAT(import("incomplete", 1900, 2500), Contains("100 offsets are missing before the first segment") &&
                                                   Contains("500 committed offsets are missing at the end"));
}

TEST_CASE("An export refuses to write into a quorate node's directory, and warns if the source node was killed",
          "[clients]") {
  Cluster cluster(2, 1);
  for (const int id : {1, 2}) cluster.Start(id);
  REQUIRE(cluster.WaitUntilInService({1, 2}));
  REQUIRE(cluster.Create("orders", {1}, 2).ok());
  REQUIRE(cluster.WaitUntilKnown("orders", {1, 2}));
  const std::string produce = absl::StrCat("echo x | ", Program(), " console-producer --topic orders ",
                                           "--bootstrap-server localhost:", cluster.broker_port(1));
  REQUIRE(RunCommand({"/bin/sh", "-c", produce}, kClientPatience).exit_code == 0);
  cluster.Kill(2);
  const auto export_to = [&](const std::string& directory) {
    std::filesystem::create_directories(directory);
    std::ofstream(directory + "/partition.metadata") << "theirs";
    return RunCommand({Program(), "storage", "export-partition", directory, "-c", cluster.config(2), "--topic",
                       "orders", "--partition", "0"})
        .text;
  };
  using matchers::Contains;
  CHECK_THAT(export_to(cluster.data(1) + "/other-0"), Contains("belongs to a quorate node"));
  CHECK_THAT(export_to(cluster.path("kafka/orders-0")),
             Contains("offsets 0 to 1.") && Contains("had other in-sync replicas when this node stopped (brokers 1)"));
}

TEST_CASE("After a graceful shutdown, an export warns only if its replica has left the ISR", "[clients]") {
  Cluster cluster(3, 1);
  for (const int id : {1, 2, 3}) cluster.Start(id);
  REQUIRE(cluster.WaitUntilInService({1, 2, 3}));
  REQUIRE(cluster.Create("orders", {1}, 3).ok());
  REQUIRE(cluster.WaitUntilKnown("orders", {1, 2, 3}));
  // Node 1 stops last, so it is the only replica that is known to have all committed records.
  for (const int id : {3, 2, 1}) REQUIRE(cluster.Stop(id).has_value());
  const auto export_from = [&](int id) {
    const auto run = [&](const char* command, const std::string& directory) {
      const CommandOutput output = RunCommand({Program(), "storage", command, directory, "-c", cluster.config(id),
                                               "--topic", "orders", "--partition", "0"});
      INFO(output.text);
      REQUIRE(output.exit_code == 0);
      return output.text;
    };
    const std::string kafka = cluster.path(absl::StrCat("kafka", id));
    for (const char* name : {"/old-0", "/orders-0"}) std::filesystem::create_directories(kafka + name);
    std::ofstream(kafka + "/old-0/00000000000000002000.log") << "";
    std::ofstream(kafka + "/orders-0/partition.metadata") << "theirs";
    run("import-partition", kafka + "/old-0");
    return run("export-partition", kafka + "/orders-0");
  };
  using matchers::Contains;
  CHECK_THAT(export_from(3), Contains("wasn't in the ISR") && Contains("These brokers had all committed records: "));
  CHECK_THAT(export_from(1), !Contains("warning"));
}

}  // namespace
}  // namespace quorate::testing
