#include "release/kafka_clients.h"

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "processes/kafka_clients/clients.h"
#include "processes/kafka_clients/steady_producer.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/wait.h"

namespace quorate::testing {
namespace {

constexpr absl::Duration kUpdatePatience = absl::Seconds(180);
constexpr int kRate = 200;

void Create(Cluster& cluster, const std::string& name, int16_t replication_factor) {
  NewTopic topic;
  topic.name = name;
  topic.partitions = 3;
  topic.replication_factor = replication_factor;
  const absl::Status created = cluster.Create(topic, {1, 2, 3});
  INFO(created.ToString());
  REQUIRE(created.ok());
  REQUIRE(cluster.WaitUntilKnown(name, {1, 2, 3}));
}

std::string RunJava(const std::string& program, const std::vector<std::string>& args) {
  std::vector<std::string> command = Java({absl::StrCat(CLIENTS_DIR "/java/", program, ".java")}, "error");
  command.insert(command.end(), args.begin(), args.end());
  return RunCommand(command, kUpdatePatience).text;
}

bool AllInSync(AdminClient& admin, const std::vector<std::string>& topics) {
  const auto described = admin.DescribeTopics(topics);
  return described.ok() && std::all_of(described->begin(), described->end(), [](const TopicDescription& topic) {
           return std::all_of(
               topic.partitions.begin(), topic.partitions.end(),
               [](const PartitionDescription& partition) { return partition.isr.size() == partition.replicas.size(); });
         });
}

}  // namespace

bool HaveKafkaClients() {
  return HaveSteadyProducer() &&
         Have("Kafka's Java client", {"/bin/sh", "-c", "java -version && ls " JAVA_LIBRARIES "/kafka-clients-*.jar"});
}

void CreateFirstTopics(Cluster& cluster) {
  Create(cluster, "old", 3);
  // CheckRefusal needs a partition that node 1 always leads. Each node gets one partition of this topic, and leadership
  // can't move, because each partition has only one replica.
  Create(cluster, "old-alone", 1);
}

void CheckRefusal(Cluster& cluster) {
  const std::string server = absl::StrCat("localhost:", cluster.broker_port(1));
  std::string said;
  WaitUntil(
      [&] {
        said = RunJava("OneRecord", {server, "old-alone", "1"});
        return absl::StrContains(said, "refused: ") && absl::StrContains(said, "quorate.version");
      },
      absl::Seconds(60));
  CHECK_THAT(said, matchers::Contains("refused: ") && matchers::Contains("quorate.version"));
}

void CheckService(Cluster& cluster) {
  Create(cluster, "new", 3);
  const std::vector<std::string> topics = {"old", "new"};
  CHECK_THAT(RunJava("AdminCalls", {ServersOf(cluster), "old", "new"}), matchers::Contains("ok: 2 topics"));
  SteadyProducer to_old(cluster, "old", kRate);
  SteadyProducer to_new(cluster, "new", kRate);
  const std::unique_ptr<AdminClient> admin = cluster.Admin({1, 2, 3});
  for (int id : {1, 2, 3}) {
    INFO("node " << id << " is restarted");
    to_old.AwaitMore(kRate / 2);
    to_new.AwaitMore(kRate / 2);
    REQUIRE(cluster.Stop(id).has_value());
    cluster.Start(id);
    REQUIRE(cluster.WaitUntilInService({1, 2, 3}));
    REQUIRE(WaitUntil([&] { return AllInSync(*admin, topics); }, kUpdatePatience));
  }
  to_old.AwaitMore(kRate / 2);
  to_new.AwaitMore(kRate / 2);
  to_old.Finish();
  to_new.Finish();
}

}  // namespace quorate::testing
