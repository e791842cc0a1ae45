// Real, unmodified Kafka clients write to three real nodes and read everything back.
//
// A case is skipped with a notice if its client isn't installed. If QUORATE_NO_SKIPS is set, as it is in CI, the case
// fails instead.
#include "processes/kafka_clients/clients.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cluster/cluster.h"
#include "support/catch.h"
#include "support/process.h"

namespace quorate::testing {
namespace {

// Most cases share these three nodes, because the cases test only what clients see. Each case has its own topics.
Cluster& ThreeNodes() {
  static Cluster* const cluster = [] {
    static Cluster made;
    for (int id = 1; id <= 3; ++id) made.Start(id);
    return &made;
  }();
  return *cluster;
}

std::string MakeTopic(const std::string& name, int32_t partitions = 1) {
  Cluster& cluster = ThreeNodes();
  REQUIRE(cluster.WaitUntilInService({1, 2, 3}));
  NewTopic topic;
  topic.name = name;
  topic.partitions = partitions;
  topic.replication_factor = 3;
  const absl::Status created = cluster.Create(topic, {1, 2, 3});
  INFO(created.ToString());
  REQUIRE(created.ok());
  REQUIRE(cluster.WaitUntilKnown(name, {1, 2, 3}));
  return name;
}

TEST_CASE("kcat writes records with each codec and reads them back in order", "[clients]") {
  if (!Have("kcat", {"/usr/bin/env", "kcat", "-V"})) return;
  const std::string topic = MakeTopic("from-kcat");
  const std::string servers = ServersOf(ThreeNodes());
  std::vector<std::string> sent;
  for (const char* codec : {"none", "gzip", "snappy", "lz4", "zstd"}) {
    std::vector<std::string> lines;
    for (int i = 0; i < 20; ++i) lines.push_back(absl::StrCat("mail ", i, " packed with ", codec));
    const std::string script = absl::StrCat("printf '%s\\n' '", absl::StrJoin(lines, "' '"), "' | kcat -P -b ", servers,
                                            " -t ", topic, " -z ", codec);
    const CommandOutput written = RunCommand({"/bin/sh", "-c", script}, kClientPatience);
    INFO(written.text);
    REQUIRE(written.exit_code == 0);
    sent.insert(sent.end(), lines.begin(), lines.end());
  }
  const CommandOutput read =
      RunCommand({"/usr/bin/env", "kcat", "-C", "-q", "-e", "-b", servers, "-t", topic}, kClientPatience);
  CHECK(read.exit_code == 0);
  CHECK(std::vector<std::string>(absl::StrSplit(read.text, '\n', absl::SkipEmpty())) == sent);
}

TEST_CASE("Python's confluent-kafka writes records and reads them back in order", "[clients]") {
  // Use Debian's own Python, because Debian's confluent-kafka package is installed only there.
  if (!Have("python3-confluent-kafka", {CLIENT_PYTHON, "-c", "import confluent_kafka"})) return;
  const std::string topic = MakeTopic("from-python");
  const CommandOutput output = RunCommand(
      {CLIENT_PYTHON, CLIENTS_DIR "/python_client.py", ServersOf(ThreeNodes()), topic, "500"}, kClientPatience);
  INFO(output.text);
  CHECK(output.exit_code == 0);
  CHECK(output.text.find("ok: 500 records") != std::string::npos);
}

TEST_CASE("Kafka's Java client writes records and reads them back in order", "[clients]") {
  if (!Have("Kafka's Java client", {"/bin/sh", "-c", "java -version && ls " JAVA_LIBRARIES "/kafka-clients-*.jar"}))
    return;
  const std::string topic = MakeTopic("from-java");
  const CommandOutput output =
      RunCommand(Java({CLIENTS_DIR "/java/JavaClient.java", ServersOf(ThreeNodes()), topic, "500"}), kClientPatience);
  INFO(output.text);
  CHECK(output.exit_code == 0);
  CHECK(output.text.find("ok: 500 records") != std::string::npos);
}

constexpr char kTransactionsOutcome[] = "offsets [1, 4], values first first first last last last";

TEST_CASE("Python's confluent-kafka commits and aborts transactions, and its old producer gets fenced", "[clients]") {
  if (!Have("python3-confluent-kafka", {CLIENT_PYTHON, "-c", "import confluent_kafka"})) return;
  const std::string topic = MakeTopic("python-transactions", 3);
  const CommandOutput output = RunCommand(
      {CLIENT_PYTHON, CLIENTS_DIR "/transaction_client.py", ServersOf(ThreeNodes()), topic}, kClientPatience);
  INFO(output.text);
  CHECK(output.text.find(kTransactionsOutcome) != std::string::npos);
}

TEST_CASE("Kafka's Java client commits, aborts and describes transactions under transaction.version 2", "[clients]") {
  if (!Have("Kafka's Java client", {"/bin/sh", "-c", "java -version && ls " JAVA_LIBRARIES "/kafka-clients-*.jar"}))
    return;
  const std::string topic = MakeTopic("java-transactions", 3);
  const CommandOutput output =
      RunCommand(Java({CLIENTS_DIR "/java/TransactionClient.java", ServersOf(ThreeNodes()), topic}), kClientPatience);
  INFO(output.text);
  CHECK(output.text.find("Ongoing in epoch 2 with 4 partitions from offset 4, listed true") != std::string::npos);
  CHECK(output.text.find(kTransactionsOutcome) != std::string::npos);
}

TEST_CASE("Kafka's Java client reads large batches that the broker compressed with each codec", "[clients]") {
  if (!Have("Kafka's Java client", {"/bin/sh", "-c", "java -version && ls " JAVA_LIBRARIES "/kafka-clients-*.jar"}))
    return;
  Cluster& cluster = ThreeNodes();
  REQUIRE(cluster.WaitUntilInService({1, 2, 3}));
  std::vector<std::string> arguments = {CLIENTS_DIR "/java/LargeBatches.java", ServersOf(cluster)};
  const std::pair<const char*, const char*> levels[] = {{"gzip", "1"},       {"gzip", "9"}, {"snappy", ""},
                                                        {"lz4", "1"},        {"lz4", "9"},  {"lz4", "17"},
                                                        {"zstd", "-131072"}, {"zstd", "22"}};
  for (const auto& [codec, level] : levels) {
    NewTopic topic{.name = absl::StrCat("large-", codec, level), .partitions = 1, .replication_factor = 3};
    topic.configs["compression.type"] = codec;
    if (*level != '\0') topic.configs[absl::StrCat("compression.", codec, ".level")] = level;
    REQUIRE(cluster.Create(topic, {1, 2, 3}).ok());
    REQUIRE(cluster.WaitUntilKnown(topic.name, {1, 2, 3}));
    arguments.push_back(topic.name);
  }
  const CommandOutput output = RunCommand(Java(arguments), kClientPatience);
  INFO(output.text);
  CHECK(output.exit_code == 0);
  CHECK(output.text.find("ok: 8 topics") != std::string::npos);
}

TEST_CASE("The first record of a partition is replicated at once, even while the followers' fetches are waiting",
          "[clients]") {
  if (!Have("kcat", {"/usr/bin/env", "kcat", "-V"})) return;
  Cluster cluster(3, 3, "replica.fetch.wait.max.ms=200000\nreplica.lag.time.max.ms=400000\n");
  for (int id = 1; id <= 3; ++id) cluster.Start(id);
  REQUIRE(cluster.WaitUntilInService({1, 2, 3}));
  // Each broker leads two of the six partitions. Call them A and B.
  // 1. A gets a record. The followers copy it, and their next fetches wait up to 200 s for more data in A.
  // 2. B gets its first record. That write must not wait for the fetches to time out.
  REQUIRE(cluster.Create(NewTopic{.name = "wide", .partitions = 6, .replication_factor = 3}, {1, 2, 3}).ok());
  REQUIRE(cluster.WaitUntilKnown("wide", {1, 2, 3}));
  for (int partition = 0; partition < 6; ++partition) {
    const std::string script = absl::StrCat("echo mail | kcat -P -X message.timeout.ms=20000 -t wide -p ", partition,
                                            " -b ", ServersOf(cluster));
    const CommandOutput written = RunCommand({"/bin/sh", "-c", script}, kClientPatience);
    INFO(written.text);
    REQUIRE(written.exit_code == 0);
  }
}

}  // namespace
}  // namespace quorate::testing
