// One instance with sharded state, which writes once. Its arguments are free ports.
#include <cstdint>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>

#include "quorate/cluster.h"

namespace {

class Nothing final : public quorate::StateMachine {
  absl::Status Apply(absl::Span<const quorate::CommittedRecord> /*records*/) override { return absl::OkStatus(); }
};

absl::Status Run(char** ports) {
  quorate::ClusterMemberOptions options;
  options.cluster_name = "store";
  options.members = std::string("1@127.0.0.1:") + ports[0];
  options.id = quorate::NodeId(1);
  options.storage.path = "data";
  options.address.port = static_cast<uint16_t>(std::stoi(ports[1]));
  const auto machines = [](const quorate::ReplicaInfo& /*replica*/) { return std::make_unique<Nothing>(); };
  options.topics = {{.name = "values", .partitions = 1, .state_machines = machines}};
  const auto member = quorate::ClusterMember::Open(std::move(options));
  if (!member.ok()) return member.status();
  return (*member)->Write("values", "key", "record", {.timeout = absl::Minutes(1)}).status();
}

}  // namespace

int main(int argc, char** argv) {
  const absl::Status status = argc >= 3 ? Run(argv + 1) : absl::InvalidArgumentError("usage: no_rtti PORT PORT");
  std::puts(status.ToString().c_str());
  return status.ok() ? 0 : 1;
}
