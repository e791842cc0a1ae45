// Runs real Kafka clients as members of consumer groups, against three real nodes.
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "cluster/cluster.h"
#include "processes/kafka_clients/clients.h"
#include "support/catch.h"
#include "support/process.h"

namespace quorate::testing {
namespace {

// All cases share these three nodes. Each case has its own topic and its own group.
Cluster& NodesForGroups() {
  static Cluster* const cluster = [] {
    static Cluster made(3, 3, "group.initial.rebalance.delay.ms=0\n");
    for (int id = 1; id <= 3; ++id) made.Start(id);
    return &made;
  }();
  return *cluster;
}

std::string MakeSharedTopic(const std::string& name) {
  REQUIRE(NodesForGroups().WaitUntilInService({1, 2, 3}));
  NewTopic topic;
  topic.name = name;
  topic.partitions = 4;
  topic.replication_factor = 3;
  const absl::Status created = NodesForGroups().Create(topic, {1, 2, 3});
  INFO(created.ToString());
  REQUIRE(created.ok());
  REQUIRE(NodesForGroups().WaitUntilKnown(name, {1, 2, 3}));
  return name;
}

TEST_CASE("kcat reads a topic as a group member, and its second run reads only the new records", "[clients]") {
  if (!Have("kcat", {"/usr/bin/env", "kcat", "-V"})) return;
  const std::string topic = MakeSharedTopic("group-kcat");
  const std::string servers = ServersOf(NodesForGroups());
  for (int round = 0; round < 2; ++round) {
    const std::string write = absl::StrCat("seq ", round * 100 + 1, " ", round * 100 + 100, " | kcat -P -b ", servers,
                                           " -t ", topic, " -X partitioner=murmur2_random");
    REQUIRE(RunCommand({"/bin/sh", "-c", write}, kClientPatience).exit_code == 0);
    const std::string read = absl::StrCat("kcat -b ", servers, " -G readers ", topic,
                                          " -c 100 -q -X auto.offset.reset=earliest 2>/dev/null | sort -n | uniq");
    const CommandOutput output = RunCommand({"/bin/sh", "-c", read}, kClientPatience);
    std::vector<std::string> expected;
    for (int i = 1; i <= 100; ++i) expected.push_back(absl::StrCat(round * 100 + i));
    CHECK(std::vector<std::string>(absl::StrSplit(output.text, '\n', absl::SkipEmpty())) == expected);
  }
}

void ShareInJava(const std::string& protocol) {
  if (!Have("Kafka's Java client", {"/bin/sh", "-c", "java -version && ls " JAVA_LIBRARIES "/kafka-clients-*.jar"}))
    return;
  const std::string topic = MakeSharedTopic(absl::StrCat("group-java-", protocol));
  const CommandOutput output = RunCommand(Java({CLIENTS_DIR "/java/GroupClient.java", ServersOf(NodesForGroups()),
                                                topic, absl::StrCat("readers-", protocol), protocol}),
                                          kClientPatience);
  INFO(output.text);
  CHECK(output.exit_code == 0);
  CHECK(output.text.find("ok: 400 records in 4 partitions") != std::string::npos);
}

TEST_CASE("two Java consumers share a topic, and a third resumes from their committed offsets", "[clients]") {
  ShareInJava("classic");
}

TEST_CASE("Java consumers share a topic and resume from committed offsets on the consumer protocol (KIP-848)",
          "[clients]") {
  ShareInJava("consumer");
}

}  // namespace
}  // namespace quorate::testing
