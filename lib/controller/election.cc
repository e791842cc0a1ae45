#include "controller/election.h"

#include <algorithm>

#include "absl/strings/match.h"

namespace quorate::controller {
namespace {

bool Read(const ConfigMap& values, bool otherwise) {
  const auto found = values.find(kUncleanElectionKey);
  return found == values.end() ? otherwise : absl::EqualsIgnoreCase(found->second, "true");
}

}  // namespace

bool IsActive(const MetadataImage& image, NodeId broker) {
  const BrokerInfo* info = image.FindBroker(broker);
  return info != nullptr && info->active();
}

Election Elect(const PartitionInfo& current, const ReplicaList& isr, ElectionMode mode, Acceptable acceptable) {
  return Elect(current, isr, {}, kNoNode, mode, acceptable);
}

Election Elect(const PartitionInfo& current, const ReplicaList& isr, const ReplicaList& elr, NodeId best_log,
               ElectionMode mode, Acceptable acceptable, const ReplicaList& doubted) {
  auto trusted = [&](NodeId replica) {
    return acceptable(replica) && std::find(doubted.begin(), doubted.end(), replica) == doubted.end();
  };
  auto valid = [&](NodeId replica) {
    return std::find(isr.begin(), isr.end(), replica) != isr.end() && trusted(replica);
  };
  if (mode == ElectionMode::kPreferred && valid(current.replicas.front())) return {current.replicas.front()};
  if (current.leader != kNoNode && valid(current.leader)) return {current.leader};
  for (NodeId replica : current.replicas) {
    if (valid(replica)) return {replica};
  }
  for (NodeId replica : elr) {
    if (trusted(replica)) return {replica};
  }
  if (isr.empty() && elr.empty()) {
    // A sole replica has the best log without being asked, unless it is doubted.
    if (current.replicas.size() == 1 && trusted(current.replicas.front()))
      return {current.replicas.front(), false, true};
    if (mode == ElectionMode::kRecovery && acceptable(best_log)) return {best_log, false, true};
  }
  if (mode == ElectionMode::kUnclean) {
    if (best_log != kNoNode && acceptable(best_log)) return {best_log, true};
    for (NodeId replica : current.replicas) {
      if (acceptable(replica)) return {replica, true};
    }
  }
  return {};
}

UncleanElections::UncleanElections(const ControllerConfig& config, const MetadataImage& image)
    : image_(image), by_default_(Read(image.ClusterConfigs(), config.unclean_leader_election_enable)) {}

ElectionMode UncleanElections::ModeOf(const TopicId& topic) {
  if (topic != last_) {
    last_ = topic;
    last_allowed_ = Read(image_.TopicConfigs(topic), by_default_);
  }
  return last_allowed_ ? ElectionMode::kUnclean : ElectionMode::kOnline;
}

}  // namespace quorate::controller
