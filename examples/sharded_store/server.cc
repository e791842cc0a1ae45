// One instance of a sharded store (docs/manual/sharded-state.md). Those in MEMBERS are also the controllers.
#include <iostream>

#include "absl/strings/numbers.h"
#include "accounts.h"
#include "quorate/cluster_member.h"
#include "quorate/log_sinks.h"
#include "store.h"

int main(int argc, char** argv) {
  int id = 0;
  if (argc < 4 || argc > 5 || !absl::SimpleAtoi(argv[2], &id)) {
    std::cerr << "usage: sharded_store MEMBERS ID DIRECTORY [KAFKA_ADDRESS]\n";
    return 2;
  }
  quorate::ClusterMemberOptions options;
  options.cluster_name = "store";
  options.members = argv[1];
  options.id = quorate::NodeId(id);
  options.storage.path = argv[3];
  const auto make_store = [](const quorate::ReplicaInfo&) { return std::make_unique<Store>(); };
  options.topics = {{.name = "values", .partitions = 20, .replicas = 3, .state_machines = make_store}};
  for (quorate::DeclaredTopic& topic : AccountTopics()) options.topics.push_back(std::move(topic));
  options.kafka = quorate::KafkaBroker(argc == 5 ? argv[4] : "127.0.0.1:0");
  options.log_sink = quorate::StderrLogSink();
  // Only so that run.sh needn't wait for the default of five minutes.
  options.configure = [](quorate::NodeOptions& node) { node.replace_absent_replicas_after = absl::Seconds(5); };
  const auto member = quorate::ClusterMember::Open(std::move(options));
  const absl::Status status = member.ok() ? (*member)->RunUntilSignalled() : member.status();
  if (!status.ok()) std::cerr << status.message() << '\n';
  return status.ok() ? 0 : 1;
}
